package dns

import (
	"context"
	"errors"
	"io"
	"iter"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// inMemory is the network of a test.
func inMemory(t *testing.T) Network {
	return Network{
		ListenPacket: func(_ context.Context, _, at string) (net.PacketConn, error) {
			return testnode.Network(t).ListenPacket(netip.MustParseAddrPort(at))
		},
		Listen: func(_ context.Context, _, at string) (net.Listener, error) {
			return testnode.Network(t).Listen(netip.MustParseAddrPort(at))
		},
	}
}

// served opens sockets, and serves them until the test ends.
func served(t *testing.T, n Network, at string, serve func(*Sockets)) *Sockets {
	t.Helper()
	s, err := Listen(t.Context(), n, netip.MustParseAddrPort(at))
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { serve(s) })
	t.Cleanup(running.Wait)
	return s
}

func connect(t *testing.T, s *Sockets) *dns.Conn {
	t.Helper()
	conn, err := testnode.Network(t).DialContext(t.Context(), "tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &dns.Conn{Conn: conn}
}

// exchange returns the summary of the answer for the addresses of a name, or the error.
func exchange(conn *dns.Conn, name string) string {
	if err := conn.WriteMsg(question(name, dns.TypeA)); err != nil {
		return err.Error()
	}
	answer, err := conn.ReadMsg()
	if err != nil {
		return err.Error()
	}
	return summary(answer)
}

func TestAnswersFollowTheCluster(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		start := func(cfg hearsay.Config, socket net.PacketConn) *hearsay.Node {
			cfg.Cluster, cfg.Seed, cfg.Transport = "test", testnode.Seed(t), udp.Config{Conn: socket, Insecure: true}
			node, err := hearsay.Start(t.Context(), cfg)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = node.Close() })
			return node
		}
		seed := testnode.Socket(t)
		a := start(hearsay.Config{NodeID: "a", Seeds: []string{seed.LocalAddr().String()}}, testnode.Socket(t))
		s := served(t, inMemory(t), "127.0.0.1:0", func(s *Sockets) { s.Serve(t.Context(), a, "c.test") })
		require := func(name, want string) {
			t.Helper()
			synctest.Wait()
			if got := exchange(connect(t, s), name); got != want {
				t.Errorf("%s: %s, want %s", name, got, want)
			}
		}
		require("web.role.c.test.", "SERVFAIL")
		b := start(hearsay.Config{NodeID: "b", Roles: []string{"web"}}, seed)
		if err := a.WaitJoined(t.Context()); err != nil {
			t.Fatal(err)
		}
		require("web.role.c.test.", "NOERROR; 127.0.0.1")
		after := func(err error) {
			t.Helper()
			if _, failed := b.WaitConverged(t.Context()); errors.Join(err, failed) != nil {
				t.Fatal(err, failed)
			}
		}
		after(b.Metadata().SetRoles([]string{"db"}))
		require("web.role.c.test.", "NXDOMAIN; SOA")
		require("db.role.c.test.", "NOERROR; 127.0.0.1")
		after(b.SetHealth(hearsay.HealthUnhealthy))
		require("db.role.c.test.", "NXDOMAIN; SOA")
		require("b.node.c.test.", "NOERROR; 127.0.0.1")
		after(b.Drain(t.Context()))
		require("b.node.c.test.", "NOERROR; 127.0.0.1")
	})
}

// lateViews is a node whose readers are scheduled late.
type lateViews struct{ hearsay.AnyNode }

func (n lateViews) Views(ctx context.Context) iter.Seq[*hearsay.View] {
	<-time.After(time.Second)
	return n.AnyNode.Views(ctx)
}

func TestReadyAgentAnswersTheFirstQuery(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, err := hearsay.Start(t.Context(), hearsay.Config{
			NodeID: "a", Cluster: "test", Seed: testnode.Seed(t), Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() })
		for range node.Views(t.Context()) {
			if hearsay.Ready(node) == nil {
				break
			}
		}
		s := served(t, inMemory(t), "127.0.0.1:0", func(s *Sockets) { s.Serve(t.Context(), lateViews{node}, "c.test") })
		if got := exchange(connect(t, s), "a.node.c.test."); got != "NOERROR; 127.0.0.1" {
			t.Error(got)
		}
	})
}

// A load balancer that asks twice a second must drop a killed agent within 6 s, with the default settings, if no packet is
// lost and the host reports the closed port.
func TestKilledMemberLosesItsNamesInTime(t *testing.T) {
	// The first accusation takes up to three probe intervals, and its confirmation and the next view less than one more.
	const limit = 4 * time.Second
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(0), ReportUnreachable: true})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = memory.Drive(t.Context(), network, time.Millisecond) }()
		var nodes []*hearsay.Node
		var seeds []string
		for _, id := range []string{"lb", "a", "b", "c"} {
			node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: id, Cluster: "test", Seed: testnode.Seed(t), Seeds: seeds, Transport: memory.Config{Network: network}})
			if err != nil {
				t.Fatal(err)
			}
			defer node.Close()
			nodes = append(nodes, node)
			seeds = []string{nodes[0].LocalAddr().String()}
		}
		z := newZone("c.test", "lb")
		go z.follow(t.Context(), nodes[0])
		exists := func() bool { return z.lookup("b.node.c.test.", dns.TypeA, 1).exists }
		<-time.After(20*time.Second + time.Duration(rand.New(rand.NewPCG(testenv.Seed(1), 0)).Int64N(int64(2*time.Second))))
		if !exists() {
			t.Fatal("a live member has no name")
		}
		_ = nodes[2].Close()
		killed := time.Now()
		for exists() {
			if <-time.After(50 * time.Millisecond); time.Since(killed) > limit {
				t.Fatalf("after %v:\n%v", limit, nodes[0].View())
			}
		}
		t.Logf("the name is gone after %v", time.Since(killed))
	})
}

func TestOnlyAllowedClientsGetRecordsOverUDP(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		s := served(t, inMemory(t), "10.0.0.1:53", func(s *Sockets) {
			s.IsAllowed = netip.MustParsePrefix("10.1.0.0/16").Contains
			s.serve(t.Context(), sampleZone())
		})
		for from, want := range map[string]int{"127.0.0.1:0": 1, "10.1.0.2:0": 1, "10.0.0.2:0": 0} {
			client, err := testnode.Network(t).ListenPacket(netip.MustParseAddrPort(from))
			if err != nil {
				t.Fatal(err)
			}
			packet, answer := make([]byte, 512), new(dns.Msg)
			_, _ = client.WriteTo(pack(t, question("a.node.c.test.", dns.TypeA)), s.Addr())
			n, _, _ := client.ReadFrom(packet)
			if err := answer.Unpack(packet[:n]); err != nil || len(answer.Answer) != want || answer.Truncated != (want == 0) {
				t.Errorf("from %s: %v, %v", from, answer, err)
			}
		}
	})
}

func TestSilentConnectionsKeepNoClientOut(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		s := served(t, inMemory(t), "127.0.0.1:0", func(s *Sockets) { s.serve(t.Context(), sampleZone()) })
		isClosedAfter := func(conn *dns.Conn) time.Duration {
			began := time.Now()
			_, _ = io.Copy(io.Discard, conn.Conn)
			return time.Since(began)
		}
		active, first := connect(t, s), connect(t, s)
		var last *dns.Conn
		for range 2 * maxConnections {
			if got := exchange(active, "a.node.c.test."); got != "NOERROR; 10.0.0.1" {
				t.Fatal(got)
			}
			last = connect(t, s)
			synctest.Wait()
		}
		_, _ = active.Conn.Write([]byte{0xff, 0xff})
		if a, b, c := isClosedAfter(first), isClosedAfter(active), isClosedAfter(last); a != 0 || b != 0 || c != queryTimeout {
			t.Errorf("the oldest connection is closed after %v, one with a huge query after %v, and the newest after %v", a, b, c)
		}
	})
}

func TestAnswerComesFromTheAddressOfTheQuery(t *testing.T) {
	testenv.Kernel(t)
	if runtime.GOOS != "linux" {
		testenv.NotApplicable(t, "only Linux has a second loopback address by default")
	}
	var system net.ListenConfig
	s := served(t, Network{system.ListenPacket, system.Listen}, "0.0.0.0:0", func(s *Sockets) { s.serve(t.Context(), sampleZone()) })
	conn, err := net.DialUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 2), Port: s.Addr().(*net.UDPAddr).Port})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(testenv.Deadline())
	if got := exchange(&dns.Conn{Conn: conn}, "a.node.c.test."); got != "NOERROR; 10.0.0.1" {
		t.Error(got)
	}
}
