package tcp

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

func TestAddressBehindAProxyCountsOnceItWasReached(t *testing.T) {
	for name, peer := range map[string]string{"smaller ID": "z", "larger ID": "a"} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				n, _ := l.openBehindProxy("n")
				seed, _ := l.openBehindProxy(peer)
				answer := seed.probe(n, 2)
				if answer.Target = n.reach(seed); answer.Target == n.address {
					t.Fatal("an address counts that nobody has tried")
				}
				seed.send(answer)
				n.expect(2)
				seed.expectConnections(1, 1)

				if seed.reach(n) != seed.address || n.reach(seed) != n.address {
					t.Error("the sources are not the advertised addresses")
				}
				time.Sleep(5 * time.Second)
				seed.expectConnections(1, 2)

				next, _ := l.openBehindProxy("next")
				if n.reach(next) != n.address || next.reach(n) != next.address {
					t.Error("the sources at the next peer are not the advertised addresses")
				}
				next.expectConnections(1, 1)
			})
		})
	}
}

func TestIncomingConnectionHidesNoWrongAddress(t *testing.T) {
	for name, isDirect := range map[string]bool{"that of the socket": true, "another one": false} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				seed, _ := l.openBehindProxy("seed", func(s *setup) {
					s.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, errClosedPort }
				})
				n := l.open("n")
				if wrong := netip.AddrPortFrom(loopback, 1); !isDirect {
					n = l.open("n", advertises(wrong))
					n.address = wrong
				}
				n.reach(seed)
				seed.send(seed.probe(n, 2))
				n.expect()
				if got := seed.collect(moment).notices; !slices.Equal(got, []transport.Notice{transport.NoticeUnreachable}) {
					t.Errorf("the notices are %v", got)
				}
			})
		})
	}
}

// A seed may have a second address, such as that of a load balancer.
func TestAnswersComeFromTheDialledAddress(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		n := l.open("n")
		seed, _ := l.openBehindProxy("seed")
		seed.reach(n)
		n.reach(seed)
		for _, target := range []netip.AddrPort{seed.bound, seed.address, seed.bound} {
			question, answer := n.probe(seed, 2), seed.probe(n, 3)
			question.Target = target
			n.send(question)
			answer.Target = seed.expect(2)
			if seed.send(answer); n.expect(3) != target {
				t.Errorf("the answer to a question at %v comes from elsewhere", target)
			}
		}
	})
}

// openLiar opens a member that says that it was reached at an address.
func (l *lab) openLiar(address netip.AddrPort) *node {
	liar := l.open("liar", advertises(address))
	liar.address, liar.reachedAt = address, address
	return liar
}

func TestClaimDisplacesNoConnection(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, owner := l.open("a"), l.open("owner")
		owner.reach(a)
		liar := l.openLiar(owner.address)
		if liar.reach(a) == owner.address {
			t.Error("the liar has got the address")
		}
		a.reach(owner)
		a.expect()
		owner.expectConnections(1, 1)
	})
}

func TestEarlierClaimGetsNothingOfTheOwner(t *testing.T) {
	for name, isJoin := range map[string]bool{"probe": false, "join": true} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				a, owner := l.open("a"), l.open("owner")
				liar := l.openLiar(owner.address)
				if liar.reach(a) != owner.address {
					t.Fatal("a free address was not granted")
				}
				out := a.probe(owner, 2)
				if isJoin {
					out.ExpectedID, out.Class = "", transport.ClassJoin
				}
				a.send(out)
				owner.expect(2)
				liar.expect()
				a.expect()
				if liar.reach(a) == owner.address {
					t.Error("the liar has kept the address")
				}
			})
		})
	}
}

func TestAnswerToALiarIsNoEvidenceAgainstTheOwner(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, owner := l.open("a"), l.open("owner")
		liar := l.openLiar(owner.address)
		liar.reach(a)
		l.check(liar.Close())
		for range 3 {
			a.expect()
			a.send(a.probe(liar, 2))
		}
		a.expect()
		a.reach(owner)
	})
}

func TestNextNodeAtAClaimedAddressIsReported(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, old := l.open("a"), l.open("old")
		old.reach(a)
		l.check(old.Close())
		l.open("next", func(s *setup) { s.Listen = old.address })
		a.expect()
		var notices []transport.Notice
		for range 2 {
			a.send(a.probe(old, 2))
			notices = a.collect(time.Second).notices
		}
		if !slices.Contains(notices, transport.NoticeWrongIdentity) {
			t.Errorf("the second probe has caused the notices %v", notices)
		}
	})
}

func TestOneMemberCannotTakeAllConnections(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b, greedy := l.open("a", func(s *setup) { s.MaxConnections = 5 }), l.open("b"), l.open("greedy", advertises(netip.AddrPort{}))
		b.reach(a)
		for range 20 {
			greedy.socketTo(a.address)
		}
		a.expectConnections(5, 21)
		b.expectConnections(1, 1)
	})
}

func TestBulkSocketNeedsTheIdentityOfItsConnection(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a")
		b := l.open("b")
		main, err := b.dialSocket(t.Context(), a.address, b.newHello(0, 1))
		l.check(err)
		for _, n := range []*node{l.open("other"), b} {
			if _, err := n.dialSocket(t.Context(), a.address, n.newHello(flagBulk, main.answer.Session)); (err == nil) != (n == b) {
				t.Errorf("%s gets %v", n.local.NodeID, err)
			}
		}
	})
}

func TestPeerThatAcceptsNoConnectionsIsReportedUnlessItIsGone(t *testing.T) {
	for name, mode := range map[string]proxyMode{"the proxy closes": closing, "the proxy holds": holding} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				b, front := l.openBehindProxy("b")
				l.open("first").reach(b)
				front.set(mode)
				a := l.open("a")
				cutOff, link := l.openBehindProxy("c")
				b.reach(a)
				b.reach(cutOff)
				link.all()[0].isForgotten.Store(true)
				time.Sleep(20 * time.Second)
				a.expectProblem(cannotBeDialled)
				others := cutOff.Info().Problems
				front.set(forwarding)
				time.Sleep(10 * time.Second)
				if others = append(others, a.Info().Problems...); len(others) > 0 {
					t.Errorf("without an answer, or after the repair: %+v", others)
				}
				time.Sleep(time.Minute)
				if got := len(front.all()); got != 3 {
					t.Errorf("%d connections have reached b, want one of each peer", got)
				}
			})
		})
	}
}
