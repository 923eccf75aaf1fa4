package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// impair makes a node lose shares of the datagrams that it receives and sends.
func (c *cluster) impair(n *testNode, in, out float64) {
	c.cut = func(from, to netip.AddrPort) bool {
		return to == n.at && c.rng.Float64() < in || from == n.at && c.rng.Float64() < out
	}
}

func TestLossyMemberIsUnavailableOnce(t *testing.T) {
	testenv.Slow(t)
	for _, size := range []int{3, 5, 20} {
		for _, loss := range []struct{ in, out float64 }{{0.8, 0}, {0, 0.8}, {0.65, 0}, {0.6, 0.6}, {0.8, 0.8}, {0.95, 0}} {
			t.Run(fmt.Sprint(size, loss), func(t *testing.T) {
				c := formed(t, 5500, size, nil)
				c.run(time.Minute, nil)
				witness, lossy := c.nodes[0], c.nodes[1]
				c.impair(lossy, loss.in, loss.out)
				c.run(10*time.Minute, nil)
				if found := lossy.Condition(c.now); !found.IsLossy || found.LossPercent < 50 || countAvailable(witness.View()) != size-1 {
					t.Errorf("lossy %v, %d %%; %d available", found.IsLossy, found.LossPercent, countAvailable(witness.View()))
				}
				for _, n := range c.nodes {
					if losses := witness.lossesOf(n); losses > 1 || (losses == 1) != (n == lossy) {
						t.Errorf("%s has become unavailable %d times", n.cfg.ID, losses)
					}
				}
				c.cut = nil
				c.within((suspicion.SoundPeriods+2)*period+returnTime+repairTime, "the return", func() bool { return c.allUse(size) })
			})
		}
	}
}

func TestNobodyStepsOutForFaultsElsewhere(t *testing.T) {
	testenv.Slow(t)
	isFirst := func(count byte, at netip.AddrPort) bool { return at.Addr().As4()[3] < count }
	for name, fault := range map[string]func(c *cluster){
		"loss everywhere":       func(c *cluster) { c.loss = 0.4 },
		"heavy loss everywhere": func(c *cluster) { c.loss = 0.7 },
		"some loss":             func(c *cluster) { c.impair(c.nodes[0], 0.3, 0) },
		"loss between zones": func(c *cluster) {
			c.cut = func(from, to netip.AddrPort) bool { return isFirst(5, from) != isFirst(5, to) && c.rng.Float64() < 0.6 }
		},
		"most links blocked": func(c *cluster) {
			c.cut = func(from, to netip.AddrPort) bool { return isFirst(1, from) && !isFirst(3, to) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 5501, 12, nil)
			c.run(time.Minute, nil)
			fault(c)
			if c.run(5*time.Minute, func() bool { return slices.ContainsFunc(c.nodes, func(n *testNode) bool { return n.link.isLossy() }) }) {
				t.Error("a node blames its own link")
			}
		})
	}
}

// The node cannot tell the end of all others from the next fault of its link, but an operator can.
func TestLastingLossEverywhereCausesFewTestsOfLinks(t *testing.T) {
	testenv.Slow(t)
	const size, rests = 12, 5
	c := formed(t, 5502, size, nil)
	c.loss = 0.2
	c.run(5*time.Minute, nil)
	began, ends := c.now, map[Instant]bool{}
	c.run(rests*maxRestPeriods*period, func() bool {
		for _, n := range c.nodes {
			if n.link.endedAt > began {
				ends[n.link.endedAt] = true
			}
		}
		return false
	})
	if len(ends) < size || len(ends) > size*(rests+1) {
		t.Errorf("%d members have tested their links %d times in %v", size, len(ends), c.now.Sub(began))
	}
}

func TestLastMemberReturnsWhenItsViewIsAccepted(t *testing.T) {
	c := formed(t, 5503, 3, nil)
	c.run(time.Minute, nil)
	last := c.nodes[1]
	c.splitOff([]*testNode{last})
	c.run(20*time.Second, nil)
	c.cut = nil
	c.within(reconnectTime, "it is out", last.isOut)
	c.crash(c.nodes[0])
	c.crash(c.nodes[2])
	c.run(time.Minute, nil)
	if self, _ := last.View().LastGood().Get(last.cfg.ID); !last.isOut() || !self.Available() {
		t.Errorf("want it out, and routing to itself:\n%v", last.View())
	}
	last.AcceptView(c.now)
	c.step(last)
	c.within(returnTime+pendingTime, "it is back", func() bool { return c.allSee(1, StatusUp) && last.View().Freshness == FreshnessCurrent })
}

func TestLossyMemberReturnsIfItIsNeeded(t *testing.T) {
	c := formed(t, 5502, 5, nil)
	c.run(time.Minute, nil)
	witness, lossy := c.nodes[0], c.nodes[1]
	c.impair(lossy, 0.65, 0)
	c.within(10*time.Minute, "it steps out", lossy.isOut)
	c.crash(c.nodes[2])
	c.crash(c.nodes[3])
	if c.run(time.Minute, func() bool { return !lossy.isOut() }) {
		t.Fatal("it has returned before any library needs it")
	}
	lossy.hints.NoteReturnNeeded()
	c.run(5*time.Minute, nil)
	returns := eventsOf[Returned](lossy)
	if countAvailable(witness.View()) != 3 || len(returns) != 1 || returns[0].Reason != AbsencePacketLoss {
		t.Errorf("returns %v\n%v", returns, witness.View())
	}
}

func TestLossyMemberWithQuickReturnOnlyReportsIt(t *testing.T) {
	c := formed(t, 5503, 5, func(cfg *Config) { cfg.QuickReturn = true })
	lossy := c.nodes[1]
	c.impair(lossy, 0.65, 0)
	c.within(10*time.Minute, "the finding", func() bool { return lossy.Connectivity().IsLossy })
	if c.run(time.Minute, nil); countAvailable(c.nodes[0].View()) != 5 {
		t.Error(c.nodes[0].View())
	}
}

func TestMemberThatLosesLessThanHalfReturns(t *testing.T) {
	for name, fault := range map[string]struct {
		loss   float64
		length time.Duration
	}{"after an outage": {1, 8 * time.Second}, "after heavy loss": {0.8, 2 * time.Minute}} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 5504, 8, nil)
			c.run(time.Minute, nil)
			c.impair(c.nodes[1], fault.loss, 0)
			c.run(fault.length, nil)
			c.impair(c.nodes[1], 0.2, 0.2)
			c.run(2*suspicion.ReviewPeriods*period+returnTime+repairTime, nil)
			if witness := c.nodes[0]; countAvailable(witness.View()) != 8 || witness.lossesOf(c.nodes[1]) != 1 {
				t.Errorf("%d losses\n%v", witness.lossesOf(c.nodes[1]), witness.View())
			}
		})
	}
}

func TestRefutationOfAMemberThatStaysOutIsNoJointReturn(t *testing.T) {
	s := newDetectorBench(t, 8)
	s.periods(1, answered)
	s.change(4, func(rec *hearsayv1.NodeRecord) {
		refute(rec)
		rec.Version, rec.Owner = 2, ownerAt(2, hearsayv1.NodeStatusReturning).AppendTo(nil)
	})
	if !s.own.isJointReturn() {
		t.Error("a member that has just gone out does not count")
	}
	s.periods(returnedPeriods, answered)
	if s.refute(4); s.own.isJointReturn() {
		t.Error("it counts again")
	}
}

func TestOnlySeveralLateRepliesExcuseALink(t *testing.T) {
	c := formed(t, 5505, 5, nil)
	n := c.nodes[1]
	c.impair(n, 0.8, 0)
	c.within(10*time.Minute, "the test", func() bool { return n.link.state == linkDoubtful })
	for sequence := uint32(1); sequence <= 4; sequence++ {
		if n.link.state != linkDoubtful {
			t.Fatalf("%d late replies have ended the test", sequence-1)
		}
		n.link.requests[sequence] = linkRequest{helper: c.nodes[0].key, sentAt: n.afterPeriods(-lateReplyPeriods - 1)}
		reply := &hearsayv1.ProbeReply{Sequence: sequence, Result: hearsayv1.ProbeResultAck}
		n.link.handleProbeReply(&sender{envelope: &hearsayv1.Envelope{Sender: c.nodes[0].key, ProbeReply: reply}})
	}
	if n.link.state != linkSound {
		t.Error("the test goes on")
	}
}
