package quic_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

func TestSimultaneousDialKeepsOneConnection(t *testing.T) {
	for round := range 5 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				a, b := l.open("a", nil), l.open("b", nil)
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
		})
	}
}

func TestNodesKeepOneConnectionPerPairWithoutLoss(t *testing.T) {
	testenv.Slow(t)
	inMemory(t, func(t *testing.T, l *lab) { connectAllPairs(t, l, 10) })
}

func TestManyNodesKeepOneConnectionPerPairWithoutLoss(t *testing.T) {
	testenv.Long(t)
	inMemory(t, func(t *testing.T, l *lab) { connectAllPairs(t, l, 40) })
}

// connectAllPairs lets a number of nodes send to each other, all at once.
func connectAllPairs(t *testing.T, l *lab, count int) {
	const rounds = 3
	seed := testenv.Seed(1)
	t.Logf("seed %d", seed)
	nodes := make([]*node, count)
	for i := range nodes {
		nodes[i] = l.open(fmt.Sprintf("node-%02d", i), func(c *quic.Config) {
			c.DialTimeout, c.QueueExpiry = 30*time.Second, time.Minute
		})
	}
	start := time.Now()
	accepted := sendToAll(t, nodes, rounds, seed)
	for i, n := range nodes {
		want, heard := 0, make(map[string]int)
		for j := range nodes {
			want += accepted[j][i]
		}
		for range want {
			r := n.next()
			if r.Notice != transport.NoticeNone {
				t.Fatalf("%s received %v after envelopes from %d nodes; stats %+v", n.id, r.Notice, len(heard), n.Info().Stats)
			}
			heard[r.Identity]++
		}
		for j, from := range nodes {
			if heard[from.id] != accepted[j][i] {
				t.Errorf("%s received from %s %d envelopes, want %d", n.id, from.id, heard[from.id], accepted[j][i])
			}
		}
	}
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
// may refuse some of them if dials are slow.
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
			inMemory(t, func(t *testing.T, l *lab) {
				a := l.open("a", nil)
				config, local := l.config("b"), transport.LocalNode{NodeID: "b", Cluster: "prod"}
				b := l.openWith(config, local)
				exchange(t, a, b, 1)
				exchange(t, b, a, 2)
				config.Listen = b.addr()
				if err := quic.Crash(b.Transport); err != nil {
					t.Fatal(err)
				}
				b = l.openWith(config, local)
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
		})
	}
}

// The second process connects to b just after b has connected to the first one.
func TestTwoProcessesWithOneIDReceiveTheirEnvelopes(t *testing.T) {
	for _, id := range []string{"a", "c"} { // the smaller and the greater ID of a pair
		t.Run(id, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				b, first, second := l.open("b", nil), l.open(id, nil), l.open(id, nil)
				exchange(t, b, first, 1)
				exchange(t, second, b, 2)
				exchange(t, b, second, 3)
				exchange(t, b, first, 4)
				exchange(t, first, second, 5)
			})
		})
	}
}

func TestSilentConnectedPeerDoesNotDelayOthers(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a", nil)
		b, c := l.open("b", nil), l.open("c", nil)
		exchange(t, a, b, 1)
		exchange(t, a, c, 1)
		at := b.addr()
		if err := quic.Crash(b.Transport); err != nil {
			t.Fatal(err)
		}
		l.socketAt(at)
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
			synctest.Wait() // only the peer may fill the queue, and not a sender that has not had its turn
			if i%100 == 0 {
				exchange(t, a, c, i+2)
			}
		}
		if !full {
			t.Error("2,000 envelopes to a silent peer never filled its queue")
		}
		if slowest > 0 {
			t.Errorf("Send took %v", slowest)
		}
		if r := a.nextNotice(); r.Notice != transport.NoticeExpired || r.Source != at {
			t.Errorf("notice %v about %v, want expired", r.Notice, r.Source)
		}
		a.Forget(at)
		waitForConnections(t, a, 1)
		exchange(t, a, c, 9999)
	})
}

func TestConnectionsAndPeersAreBounded(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a", func(c *quic.Config) { c.MaxConnections = 3 })
		for i := range 8 {
			b := l.open(fmt.Sprintf("b%d", i), nil)
			exchange(t, a, b, uint32(i))
			if got := quic.Connections(a.Transport); got > 3 {
				t.Fatalf("%d connections, want 3 at most", got)
			}
		}
		// The number of unreachable addresses is bounded too.
		refused := 0
		for i := range 200 {
			target := l.silentAddress()
			if err := a.Send(transport.Outbound{Target: target, Envelope: a.envelope(uint32(i))}); errors.Is(err, transport.ErrQueueFull) {
				refused++
			} else if err != nil {
				t.Fatal(err)
			}
		}
		if got := quic.Peers(a.Transport); got > 6 || refused == 0 {
			t.Errorf("%d addresses kept and %d refused, want 6 at most", got, refused)
		}
	})
}

func TestFilteredAddressesGetNoAnswer(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		only := transport.Filter{Deny: []netip.Prefix{netip.PrefixFrom(loopback, 32)}}
		a := l.open("a", func(c *quic.Config) { c.QueueExpiry = 100 * time.Millisecond })
		b := l.open("b", func(c *quic.Config) { c.Filter = only })
		a.send(b.addr(), "", a.envelope(1))
		if r := a.nextNotice(); r.Notice != transport.NoticeExpired {
			t.Errorf("notice %v, want expired because a filtered address gets no answer", r.Notice)
		}
		testenv.Eventually(t, "a drop counted as filtered", func() bool { return b.dropCount(transport.DropFiltered) > 0 })
		err := b.Send(transport.Outbound{Target: a.addr(), Envelope: b.envelope(1)})
		if !errors.Is(err, transport.ErrNotAllowed) {
			t.Errorf("to a filtered address: %v, want ErrNotAllowed", err)
		}
	})
}

// A bubble fails if one of its goroutines remains.
func TestCloseEndsAllGoroutines(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b, c := l.open("a", nil), l.open("b", nil), l.open("c", nil)
		exchange(t, a, b, 1)
		exchange(t, b, c, 1)
		a.send(c.addr(), "c", a.sized(1, 100_000))
		c.send(a.addr(), "a", c.envelope(1))
		a.send(l.silentAddress(), "", a.envelope(2))
		a.Forget(b.addr())
		b.send(a.addr(), "", b.envelope(3))
		if err := quic.Crash(c.Transport); err != nil {
			t.Fatal(err)
		}
	})
}

func TestBothEndsDeriveIdleTimeoutFromTheirConnections(t *testing.T) {
	testenv.Slow(t)
	inMemory(t, func(t *testing.T, l *lab) {
		hub, fixed := l.open("hub", nil), l.open("fixed", func(c *quic.Config) { c.IdleTimeout = time.Minute })
		for i := range 50 {
			exchange(t, hub, l.open(fmt.Sprint("n", i), nil), 1)
		}
		for n, want := range map[*node]time.Duration{hub: 200 * time.Second, fixed: time.Minute} {
			if dialled, accepted := quic.IdleTimeouts(n.Transport); dialled != want || accepted != want {
				t.Errorf("%s dials with %v and accepts with %v, want %v", n.id, dialled, accepted, want)
			}
		}
	})
}
