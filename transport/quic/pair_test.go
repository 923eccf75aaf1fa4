package quic_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

func TestSimultaneousDialKeepsOneConnection(t *testing.T) {
	for round := range 5 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			ca := newAuthority(t, "prod")
			a, b := ca.open("a", nil), ca.open("b", nil)
			const messages = 20
			a.send(b.addr(), "b", a.envelope(0))
			b.send(a.addr(), "a", b.envelope(0))
			for i := range uint32(messages) {
				got := [2]uint32{b.nextEnvelope().envelope.Sequence, a.nextEnvelope().envelope.Sequence}
				if got != [2]uint32{i, i} {
					t.Fatalf("received %v, want %d on both sides", got, i)
				}
				a.send(b.addr(), "b", a.envelope(i+1))
				b.send(a.addr(), "a", b.envelope(i+1))
			}
			waitForConnections(t, a, 1)
			waitForConnections(t, b, 1)
			if quic.OutgoingConnections(a.Transport)+quic.OutgoingConnections(b.Transport) != 1 {
				t.Errorf("%d outgoing connections on both ends, want 1", quic.OutgoingConnections(a.Transport)+quic.OutgoingConnections(b.Transport))
			}
		})
	}
}

func TestManyNodesKeepOneConnectionPerPairWithoutLoss(t *testing.T) {
	count, rounds := 40, 3
	if raceEnabled || testing.Short() {
		count = 10
	}
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	ca := newAuthority(t, "prod")
	nodes := make([]*node, count)
	for i := range nodes {
		nodes[i] = ca.open(fmt.Sprintf("node-%02d", i), func(c *quic.Config) {
			c.DialTimeout, c.QueueExpiry = 30*time.Second, time.Minute
		})
	}
	start := time.Now()
	accepted := sendToAll(t, nodes, rounds, seed)
	var listening sync.WaitGroup
	for i, n := range nodes {
		listening.Go(func() {
			want, heard := 0, make(map[string]int)
			for j := range nodes {
				want += accepted[j][i]
			}
			for range want {
				r, ok := n.nextWithin(3 * testTimeout)
				if !ok || r.Notice != transport.NoticeNone {
					t.Errorf("%s received %v after envelopes from %d nodes; stats %+v", n.id, r.Notice, len(heard), n.Info().Stats)
					return
				}
				heard[r.Identity]++
			}
			for j, from := range nodes {
				if heard[from.id] != accepted[j][i] {
					t.Errorf("%s received from %s %d envelopes, want %d", n.id, from.id, heard[from.id], accepted[j][i])
				}
			}
		})
	}
	listening.Wait()
	arrived, dialled, pairs := time.Since(start), 0, 0
	for i, n := range nodes {
		peers := 0
		for j := range nodes {
			if accepted[i][j]+accepted[j][i] > 0 {
				peers++
			}
		}
		waitForConnections(t, n, peers)
		pairs += peers
	}
	t.Logf("%d nodes: all envelopes arrived after %v, one connection per pair after %v", count, arrived, time.Since(start))
	for _, n := range nodes {
		dialled += quic.OutgoingConnections(n.Transport)
	}
	if want := pairs / 2; dialled != want {
		t.Errorf("%d outgoing connections, want %d: one per pair", dialled, want)
	}
}

// sendToAll sends envelopes from every node to every other one, in several rounds.
// The result contains the number of accepted envelopes by sender and receiver. Send
// may refuse some of them if the machine is slow.
func sendToAll(t *testing.T, nodes []*node, rounds int, seed uint64) (accepted [][]int) {
	accepted = make([][]int, len(nodes))
	var sending sync.WaitGroup
	for i, n := range nodes {
		accepted[i] = make([]int, len(nodes))
		sending.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(i)))
			for round := range rounds {
				for _, j := range random.Perm(len(nodes)) {
					if j == i {
						continue
					}
					err := n.Send(transport.Outbound{Target: nodes[j].addr(), ExpectedID: nodes[j].id, Envelope: n.envelope(uint32(round))})
					switch {
					case err == nil:
						accepted[i][j]++
					case !errors.Is(err, transport.ErrQueueFull):
						t.Errorf("%s: %v", n.id, err)
					}
				}
			}
		})
	}
	sending.Wait()
	return accepted
}

func TestRestartedPeerIsReachableWithinSeconds(t *testing.T) {
	for _, first := range []string{"the other peer", "the restarted peer"} {
		t.Run(first+" sends first", func(t *testing.T) {
			ca := newAuthority(t, "prod")
			a := ca.open("a", nil)
			config, local := ca.config("b"), transport.LocalNode{NodeID: "b", Cluster: "prod"}
			b := openNode(t, config, local)
			exchange(t, a, b, 1)
			exchange(t, b, a, 2)
			config.Listen = b.addr()
			if err := quic.Crash(b.Transport); err != nil {
				t.Fatal(err)
			}
			b = openNode(t, config, local)
			start := time.Now()
			if first == "the other peer" {
				sendUntilReceived(t, a, b)
				sendUntilReceived(t, b, a)
			} else {
				sendUntilReceived(t, b, a)
				sendUntilReceived(t, a, b)
			}
			// The idle timeout would take minutes.
			if took := time.Since(start); took > 5*time.Second {
				t.Errorf("peer reachable after %v", took)
			} else {
				t.Logf("peer reachable after %v", took)
			}
			waitForConnections(t, a, 1)
			waitForConnections(t, b, 1)
		})
	}
}

// The second process connects to b just after b has connected to the first one.
func TestTwoProcessesWithOneIDReceiveTheirEnvelopes(t *testing.T) {
	for _, id := range []string{"a", "c"} { // the smaller and the greater ID of a pair
		t.Run(id, func(t *testing.T) {
			ca := newAuthority(t, "prod")
			b, first, second := ca.open("b", nil), ca.open(id, nil), ca.open(id, nil)
			exchange(t, b, first, 1)
			exchange(t, second, b, 2)
			exchange(t, b, second, 3)
			exchange(t, b, first, 4)
			exchange(t, first, second, 5)
		})
	}
}

func TestSilentConnectedPeerDoesNotDelayOthers(t *testing.T) {
	ca := newAuthority(t, "prod")
	a := ca.open("a", func(c *quic.Config) { c.QueueExpiry = quic.DefaultQueueExpiry })
	b, c := ca.open("b", nil), ca.open("c", nil)
	exchange(t, a, b, 1)
	exchange(t, a, c, 1)
	at := b.addr()
	if err := quic.Crash(b.Transport); err != nil {
		t.Fatal(err)
	}
	occupyPort(t, at)
	var full bool
	var slowest time.Duration
	for i := range uint32(2000) {
		start := time.Now()
		err := a.Send(transport.Outbound{Target: at, ExpectedID: "b", Envelope: a.sized(i, 900)})
		slowest = max(slowest, time.Since(start))
		if err != nil && !errors.Is(err, transport.ErrQueueFull) {
			t.Fatal(err)
		}
		full = full || err != nil
		if i%100 == 0 {
			exchange(t, a, c, i+2)
		}
	}
	if !full {
		t.Error("2,000 envelopes to a silent peer never filled its queue")
	}
	if slowest > time.Second {
		t.Errorf("Send took %v", slowest)
	}
	t.Logf("slowest Send %v", slowest)
	r := a.nextNotice()
	for r.Notice == transport.NoticeUnreachable { // a late ack has found the port before occupyPort
		r = a.nextNotice()
	}
	if r.Notice != transport.NoticeExpired || r.Source != at {
		t.Errorf("notice %v about %v, want expired", r.Notice, r.Source)
	}
	a.Forget(at)
	waitForConnections(t, a, 1)
	exchange(t, a, c, 9999)
}

// occupyPort binds the port of a crashed node and never answers.
func occupyPort(t *testing.T, at netip.AddrPort) {
	t.Helper()
	conn, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(at))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
}

func TestConnectionsAndPeersAreBounded(t *testing.T) {
	ca := newAuthority(t, "prod")
	a := ca.open("a", func(c *quic.Config) { c.MaxConnections = 3 })
	for i := range 8 {
		b := ca.open(fmt.Sprintf("b%d", i), nil)
		exchange(t, a, b, uint32(i))
		if got := quic.Connections(a.Transport); got > 3 {
			t.Fatalf("%d connections, want 3 at most", got)
		}
	}
	// The number of unreachable addresses is bounded too.
	refused := 0
	for i := range 200 {
		target := silentAddress(t)
		if err := a.Send(transport.Outbound{Target: target, Envelope: a.envelope(uint32(i))}); errors.Is(err, transport.ErrQueueFull) {
			refused++
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if got := quic.Peers(a.Transport); got > 6 || refused == 0 {
		t.Errorf("%d addresses kept and %d refused, want 6 at most", got, refused)
	}
}

func TestFilteredAddressesGetNoAnswer(t *testing.T) {
	ca := newAuthority(t, "prod")
	only := transport.Filter{Deny: []netip.Prefix{netip.PrefixFrom(loopback, 32)}}
	a := ca.open("a", func(c *quic.Config) { c.QueueExpiry = 100 * time.Millisecond })
	b := ca.open("b", func(c *quic.Config) { c.Filter = only })
	a.send(b.addr(), "", a.envelope(1))
	if r := a.nextNotice(); r.Notice != transport.NoticeExpired {
		t.Errorf("notice %v, want expired because a filtered address gets no answer", r.Notice)
	}
	waitFor(t, "a drop counted as filtered", func() bool { return b.dropCount(transport.DropFiltered) > 0 })
	err := b.Send(transport.Outbound{Target: a.addr(), Envelope: b.envelope(1)})
	if !errors.Is(err, transport.ErrNotAllowed) {
		t.Errorf("to a filtered address: %v, want ErrNotAllowed", err)
	}
}

func TestCloseEndsAllGoroutines(t *testing.T) {
	before := runtime.NumGoroutine()
	t.Run("", func(t *testing.T) {
		ca := newAuthority(t, "prod")
		a, b, c := ca.open("a", nil), ca.open("b", nil), ca.open("c", nil)
		exchange(t, a, b, 1)
		exchange(t, b, c, 1)
		a.send(c.addr(), "c", a.sized(1, 100_000))
		c.send(a.addr(), "a", c.envelope(1))
		a.send(silentAddress(t), "", a.envelope(2))
		a.Forget(b.addr())
		b.send(a.addr(), "", b.envelope(3))
		if err := quic.Crash(c.Transport); err != nil {
			t.Fatal(err)
		}
	})
	waitFor(t, "goroutines to end", func() bool { return runtime.NumGoroutine() <= before })
}
