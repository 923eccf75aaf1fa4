package tcp

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

func TestSimultaneousDialsLeaveOneConnectionAndLoseNothing(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		const size, each = 8, 20
		var nodes []*node
		for i := range size {
			nodes = append(nodes, l.open(fmt.Sprint("n", i)))
		}
		for _, from := range nodes {
			for _, to := range nodes {
				go func() {
					for i := uint32(0); i < each && from != to; i++ {
						if err := from.Send(from.probe(to, i)); err != nil {
							t.Error(err)
						}
						time.Sleep(10 * time.Millisecond)
					}
				}()
			}
		}
		for _, n := range nodes {
			if got := n.collect(time.Second); len(got.sequences) != (size-1)*each || n.Connections() != size-1 {
				t.Errorf("%s has %d envelopes and %d connections", n.local.NodeID, len(got.sequences), n.Connections())
			}
		}
	})
}

func TestForgottenFlowIsReplacedAfterOneEnvelope(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a")
		b, front := l.openBehindProxy("b")
		a.reach(b)
		front.all()[0].isForgotten.Store(true)
		a.send(a.probe(b, 2))
		time.Sleep(time.Second)
		a.reach(b)
		a.expectConnections(1, 2)
	})
}

func TestEnvelopesWithoutAnAnswerKeepTheirConnection(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a"), l.open("b")
		for range 10 {
			a.reach(b)
			ack := a.probe(b, 2)
			ack.Class = transport.ClassAnswer
			a.send(ack)
			b.expect(2)
			time.Sleep(time.Minute)
		}
		a.expectConnections(1, 1)
		time.Sleep(mesh.DefaultIdleTimeout)
		a.expectConnections(0, 1)
		b.expectConnections(0, 1)
		a.reach(b)
	})
}

// NoticeExpired would void the probes that find the crash.
func TestDeadBackendCausesNoNotice(t *testing.T) {
	for name, mode := range map[string]proxyMode{"the proxy closes": closing, "the proxy holds": holding} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				a := l.open("a")
				b, front := l.openBehindProxy("b")
				a.reach(b)
				front.set(mode)
				front.all()[0].reset()
				for range 200 {
					a.expect()
					if err := a.Send(a.probe(b, 2)); !errors.Is(err, transport.ErrBackoff) {
						l.check(err)
					}
				}
				a.expectConnections(0, 1)
				front.set(forwarding)
				b.collect(mesh.DefaultDialTimeout + mesh.DefaultBackoffMax)
				a.reach(b)
			})
		})
	}
}

func TestPeerThatStopsReadingDelaysNoOther(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a"), l.open("b")
		deaf := l.open("deaf", advertises(netip.AddrPort{}))
		deaf.address = addrPort(deaf.socketTo(a.address).raw.LocalAddr())
		var err error
		for range 100 {
			err = a.Send(a.call(deaf, 2, 250_000))
		}
		if !errors.Is(err, transport.ErrQueueFull) {
			t.Errorf("after 25 MB, Send returns %v", err)
		}
		a.reach(b)
		time.Sleep(2 * stallTimeout)
		a.expectProblem(notReading)
		if a.expectConnections(1, 2); a.Info().Stats.Queued != 0 {
			t.Error("envelopes still wait")
		}
	})
}

func TestRemovedAuthorityEndsAllSockets(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a"), l.open("b")
		a.send(a.call(b, 1, 100_000))
		b.expect(1)
		next := l.open("b", func(s *setup) { s.ca = newAuthority(t) }).config
		l.check(errors.Join(os.Rename(next.CAFile, b.config.CAFile), os.Rename(next.CertFile, b.config.CertFile), os.Rename(next.KeyFile, b.config.KeyFile)))
		for range mesh.DefaultReloadInterval / time.Second {
			a.send(a.call(b, 1, 100))
			b.collect(time.Second)
		}
		a.expectConnections(0, 1)
		a.send(a.call(b, 2, 100_000))
		b.expect()
		a.expectProblem(certs.RefusedPeer)
	})
}

// Whatever proxies do, an envelope arrives at most once and only at its node, and all pairs recover.
func TestRandomFaults(t *testing.T) {
	testenv.Slow(t)
	for seed := range uint64(8) {
		inMemory(t, func(t *testing.T, l *lab) { playFaults(t, l, rand.New(rand.NewPCG(testenv.Seed(seed), 0))) })
	}
}

func playFaults(t *testing.T, l *lab, random *rand.Rand) {
	var nodes [3]*node
	var proxies [3]*proxy
	for i := range nodes {
		nodes[i], proxies[i] = l.openBehindProxy(fmt.Sprint("n", i))
	}
	var sequence uint32
	pending := make(map[uint32]*node)
	round := func(pause time.Duration) {
		for i, from := range nodes {
			for _, to := range []*node{nodes[(i+1)%3], nodes[(i+2)%3]} {
				sequence += 2
				pending[sequence], pending[sequence+1] = to, to
				_, _ = from.Send(from.probe(to, sequence)), from.Send(from.call(to, sequence+1, random.IntN(40_000)))
			}
		}
		for _, n := range nodes {
			got := n.collect(pause)
			if slices.Contains(got.notices, transport.NoticeWrongIdentity) || slices.Contains(got.notices, transport.NoticeRefused) {
				t.Fatalf("the notices are %v", got.notices)
			}
			for _, arrived := range got.sequences {
				if pending[arrived] != n {
					t.Fatalf("envelope %d has arrived twice, or at the wrong node", arrived)
				}
				delete(pending, arrived)
			}
		}
	}
	for range 40 {
		p := proxies[random.IntN(3)]
		switch flows, fault := p.all(), random.IntN(4); {
		case fault == 0 || len(flows) == 0:
			p.set(proxyMode(random.IntN(3)))
		case fault == 1:
			flows[max(0, len(flows)-1-random.IntN(3))].reset()
		case fault == 2:
			flows[max(0, len(flows)-1-random.IntN(3))].isForgotten.Store(true)
		default:
			nodes[random.IntN(3)].Forget(p.address)
		}
		round(time.Millisecond << random.IntN(12))
	}
	for _, p := range proxies {
		p.set(forwarding)
	}
	for range 15 {
		round(time.Second)
	}
	clear(pending)
	if round(moment); len(pending) > 0 {
		t.Errorf("%d envelopes are lost 45 s after the last fault", len(pending))
	}
	for _, n := range nodes {
		if free := n.memory.Free(); free != frameMemory {
			t.Errorf("frames keep %d bytes", frameMemory-free)
		}
	}
}

func TestDialOutlastsLostPacketsAndLongLinks(t *testing.T) {
	for name, delays := range map[string][2]time.Duration{"lost": {time.Hour, 0}, "long": {2 * reconnectInterval, 2 * reconnectInterval}} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				var attempts atomic.Int32
				a := l.open("a", func(s *setup) {
					s.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
						select {
						case <-time.After(delays[min(attempts.Add(1)/3, 1)]):
						case <-ctx.Done():
						}
						return l.memnet.DialContext(ctx, network, address)
					}
				})
				b := l.open("b")
				a.send(a.probe(b, 1))
				time.Sleep(2 * reconnectInterval)
				b.expect(1)
			})
		})
	}
}

func TestLargeAnswersWaitForASecondOnASlowLink(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a")
		b, front := l.openBehindProxy("b")
		a.reach(b)
		front.perKiB.Store(int64(50 * time.Millisecond))
		out := a.probe(b, 1)
		out.Envelope.Token = make([]byte, 200_000)
		for range 2 {
			a.send(out)
			time.Sleep(600 * time.Millisecond)
		}
		if err := a.Send(out); !errors.Is(err, transport.ErrQueueFull) {
			t.Errorf("behind an answer that has waited for a second, Send returns %v", err)
		}
	})
}

func TestNodeThatHasStartedWaitsForNoEarlierDial(t *testing.T) {
	for name, mode := range map[string]proxyMode{"the proxy closes": closing, "the proxy holds": holding} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				a := l.open("a")
				b, front := l.openBehindProxy("b")
				front.set(mode)
				a.send(a.probe(b, 2))
				a.collect(time.Second + time.Millisecond)
				front.set(forwarding)
				b.reach(a)
				a.reach(b)
			})
		})
	}
}
