package hearsaymemberlist

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestTransportThatBlocksForADeadHostDelaysNoOtherMember(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.dialTime = 20 * time.Second
		c.kill(c.form(times(5, Alone)...)[0])
		c.await(crashLimit, "the crash", c.isComplete)
		time.Sleep(2 * time.Minute)
		c.await(0, "one leave", func(p *program) bool { return len(p.lines("event: leave")) == 1 })
	})
}

// awareHost refuses what has no name, or the wrong one.
type awareHost struct {
	*host
	t *testing.T
}

func (h awareHost) check(to memberlist.Address) error {
	if want := fmt.Sprint("n", netip.MustParseAddrPort(to.Addr).Addr().As4()[3]); to.Name != want {
		return fmt.Errorf("%+v lacks the name %s", to, want)
	}
	return nil
}

func (h awareHost) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	if _, label, err := memberlist.RemoveLabelHeaderFromPacket(b); err != nil || label != "east" {
		h.t.Errorf("a transport that routes by label gets %q", b)
	}
	if err := h.check(to); err != nil {
		return time.Time{}, err
	}
	return h.host.WriteTo(b, to.Addr)
}

func (h awareHost) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if err := h.check(to); err != nil {
		return nil, err
	}
	return h.host.DialTimeout(to.Addr, timeout)
}

func (awareHost) WriteTo([]byte, string) (time.Time, error) {
	return time.Time{}, errors.New("no name")
}

func TestNodeAwareTransportGetsNamesAndLabels(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) {
			p.conf.Transport, p.conf.RequireNodeNames, p.conf.Label = awareHost{p.conf.Transport.(*host), c.T}, true, "east"
		}
		c.form(times(5, mode)...)
		c.awaitCensus()
		c.expectBroadcast("by name")
		time.Sleep(time.Minute)
		c.expectNone("[ERR]")
		c.expectNone("event: leave")
	})
}

var whoami = hearsay.NewMethod[wire.Empty, wire.StringValue]("test/whoami")

// serve makes a node handle whoami, a feature that the program has moved to hearsay's API.
func serve(t *testing.T, node *hearsay.Node) *hearsay.Node {
	t.Helper()
	if err := whoami.Handle(node, func(context.Context, *wire.Empty) (*wire.StringValue, error) {
		return &wire.StringValue{Value: node.ID()}, nil
	}); err != nil {
		t.Fatal(err)
	}
	return node
}

// derivedKeys follows the manual.
func derivedKeys(t *testing.T) *udp.Keyring {
	keys, err := udp.NewKeyring(sha256.Sum256(append([]byte("hearsay-memberlist"), secret...)))
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// dropAndReturn replaces the nodes one by one with those without memberlist, and then with the bridge again. All nodes
// must answer a call after each restart.
func dropAndReturn(t *testing.T, start func(i int, hasBridge bool) (node *hearsay.Node, stop func())) {
	ctx := testenv.Context(t)
	nodes, stops := make([]*hearsay.Node, 3), make([]func(), 3)
	for step, hasBridge := range []bool{true, false, true} {
		for i := range nodes {
			if step > 0 {
				stops[i]()
			}
			nodes[i], stops[i] = start(i, hasBridge)
			seed := nodes[(i+2)%3]
			if serve(t, nodes[i]); seed == nil {
				continue
			} else if err := nodes[i].Join(ctx, seed.LocalAddr().String()); err != nil {
				t.Fatal(err)
			} else if step == 0 && i < 2 {
				continue
			}
			var ids []string
			for _, node := range nodes {
				ids = append(ids, node.ID())
			}
			for _, node := range nodes {
				err := node.WaitMembers(ctx, 3, func(m hearsay.Member) bool { return slices.Contains(ids, m.ID) })
				if answers, callErr := whoami.CallEach(ctx, node, ids, nil); err != nil || callErr != nil || answers[i].Response.Value != ids[i] {
					t.Fatalf("step %d, node %d: %v, %v", step, i, err, callErr)
				}
			}
		}
	}
	for _, stop := range stops {
		stop()
	}
}

func TestProgramWithItsOwnTransportDropsMemberlistNodeByNode(t *testing.T) {
	simulate(t, func(c *cluster) {
		dropAndReturn(c.T, func(i int, hasBridge bool) (*hearsay.Node, func()) {
			if name := fmt.Sprint("n", i+1); hasBridge {
				p := c.create(name, i+1, Alone)
				return p.bridge().Node(), func() { _ = p.Leave(0); c.kill(p) }
			}
			conn, err := NewPacketConn(&memberlist.Config{Transport: c.listen(addressAt(i + 1))})
			if err != nil {
				c.Fatal(err)
			}
			node, err := hearsay.Start(c.Context(), hearsay.Config{
				NodeID: fmt.Sprint("n", i+1), Cluster: "memberlist/", Transport: udp.Config{Conn: conn, Keys: derivedKeys(c.T)},
			})
			if err != nil {
				c.Fatal(err)
			}
			for _, p := range c.running {
				if n, err := p.Join([]string{addressAt(i + 1)}); n != 0 || err == nil {
					c.Errorf("a Join of the original gives %d, %v", n, err)
				}
			}
			return node, func() { _ = node.Leave(c.Context()) }
		})
	})
}

func TestPacketConnKeepsNoPacketOfTheOriginal(t *testing.T) {
	simulate(t, func(c *cluster) {
		opened, err := NewPacketConn(&memberlist.Config{Transport: c.listen(addressAt(2))})
		if err != nil {
			c.Fatal(err)
		}
		defer opened.Close()
		if err := c.create("n1", 1, Alone).bridge().SendToAddress(memberlist.Address{Addr: addressAt(2)}, []byte("stray")); err != nil {
			c.Fatal(err)
		}
		if time.Sleep(time.Second); len(opened.(*conn).port.packets) > 0 {
			c.Error("the packet still waits")
		}
	})
}

// onLoopback starts a program on the default transport. Its timers decide nothing.
func onLoopback(t *testing.T, name string, mode Mode) *program {
	t.Helper()
	p := newProgram(name, mode)
	p.conf.BindAddr, p.conf.BindPort, p.conf.SuspicionMult, p.conf.TCPTimeout = "127.0.0.1", 0, 100, testenv.Hung
	if err := p.create(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Shutdown() })
	return p
}

func TestKnockIsRefusedOnlyAfterTheEndOfAProgram(t *testing.T) {
	testenv.Kernel(t)
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "Windows reports a refusal too late")
	}
	port, other := onLoopback(t, "n1", Both).bridge().port, onLoopback(t, "n2", plain)
	at := fromOriginal(other.LocalNode())
	if port.knock(at, testenv.Hung) != portOpen {
		t.Fatal("a running program has refused")
	}
	if err := other.Shutdown(); err != nil {
		t.Fatal(err)
	}
	if port.knock(at, testenv.Hung) != portClosed {
		t.Error("the port is not closed after the end")
	}
}

func TestProgramOnTheDefaultTransportDropsMemberlistNodeByNode(t *testing.T) {
	testenv.Kernel(t)
	dropAndReturn(t, func(i int, hasBridge bool) (*hearsay.Node, func()) {
		if hasBridge {
			p := onLoopback(t, fmt.Sprint("n", i+1), Alone)
			return p.bridge().Node(), func() { _ = p.Leave(0); _ = p.Shutdown() }
		}
		node, err := hearsay.Start(t.Context(), hearsay.Config{
			NodeID: fmt.Sprint("n", i+1), Cluster: "memberlist/", PauseTolerance: 100 * time.Second,
			Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Keys: derivedKeys(t)},
		})
		if err != nil {
			t.Fatal(err)
		}
		return node, func() { _ = node.Leave(t.Context()) }
	})
}

func TestNoGoroutineOrPortRemainsAfterShutdown(t *testing.T) {
	testenv.Kernel(t)
	var all []*program
	pprof.Do(t.Context(), pprof.Labels("test", "shutdown"), func(context.Context) {
		for i, mode := range []Mode{Both, Alone, Both} {
			all = append(all, onLoopback(t, fmt.Sprint("n", i), mode))
			if _, err := all[i].Join([]string{fmt.Sprint("127.0.0.1:", all[0].conf.BindPort)}); err != nil {
				t.Fatal(err)
			}
		}
	})
	remain := func() bool {
		var stacks strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
		return strings.Contains(stacks.String(), `"test":"shutdown"`)
	}
	testenv.Eventually(t, "the cluster", func() bool { return all[0].NumMembers() == 3 && all[1].NumMembers() == 3 && remain() })

	taken := newProgram("n9", Both)
	taken.conf.BindAddr, taken.conf.BindPort = "127.0.0.1", all[0].conf.BindPort
	if err := taken.create(); err == nil || !strings.Contains(err.Error(), "could not set up network transport: failed to start TCP listener") {
		t.Errorf("a port that is in use gives %v", err)
	}
	for _, p := range all {
		if err := p.Shutdown(); err != nil {
			t.Error(err)
		}
		if _, err := p.bridge().port.WriteTo([]byte{0}, p.LocalNode().Address()); !errors.Is(err, net.ErrClosed) {
			t.Errorf("a write after Shutdown gives %v", err)
		}
	}
	testenv.Eventually(t, "the end of all goroutines", func() bool { return !remain() })
}

func TestMembersOfBothAddressFamiliesFormOneCluster(t *testing.T) {
	testenv.Kernel(t)
	probe, err := net.ListenPacket("udp", "[::1]:0")
	if err != nil {
		testenv.Unavailable(t, "this host has no IPv6: %v", err)
	}
	probe.Close()
	var all []*program
	for i, advertised := range []string{"127.0.0.1", "::1", "127.0.0.1"} {
		p := newProgram(fmt.Sprint("n", i), Alone)
		p.conf.BindAddr, p.conf.BindPort, p.conf.AdvertiseAddr, p.conf.SuspicionMult, p.conf.TCPTimeout = "::", 0, advertised, 100, testenv.Hung
		if err := p.create(); err != nil {
			t.Fatal(err)
		}
		defer p.Shutdown()
		all = append(all, p)
		if _, err := p.Join([]string{all[max(i-1, 0)].LocalNode().Address()}); err != nil {
			t.Fatal(err)
		}
	}
	testenv.Eventually(t, "one cluster", func() bool { return all[0].NumMembers() == 3 && all[1].NumMembers() == 3 && all[2].NumMembers() == 3 })
}

// tcpOnPortOf is a TCP transport on the port that memberlist has chosen.
type tcpOnPortOf struct{ conf *memberlist.Config }

func (o tcpOnPortOf) Open(node transport.LocalNode) (transport.Transport, error) {
	return tcp.Config{Listen: netip.AddrPortFrom(netip.MustParseAddr(o.conf.BindAddr), uint16(o.conf.BindPort)), Insecure: true}.Open(node)
}

func TestTCPTransportOnThePortOfMemberlistIsRefused(t *testing.T) {
	testenv.Kernel(t)
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "Windows has its own error numbers")
	}
	p := newProgram("n1", Both)
	p.conf.BindAddr, p.conf.BindPort = "127.0.0.1", 0
	p.options.Config.AdditionalTransports = []transport.Opener{tcpOnPortOf{p.conf}}
	if err := p.create(); err == nil || !strings.Contains(err.Error(), fmt.Sprint("memberlist has port ", p.conf.BindPort)) {
		t.Errorf("got %v", err)
	}
}

func TestAdvertisedPortZeroIsRefused(t *testing.T) {
	simulate(t, func(c *cluster) {
		p, h := newProgram("n1", Both), c.listen("192.0.2.1:0")
		p.conf.Transport = h
		if err := p.create(); err == nil || !strings.Contains(err.Error(), "AdvertisePort is 0") || !isClosed(h.closed) {
			c.Errorf("got %v; the transport is closed: %v", err, isClosed(h.closed))
		}
	})
}
