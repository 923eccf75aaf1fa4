package membership

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// again starts another process with the ID of a node, at another address.
func (c *cluster) again(old *testNode, takeover bool, seeds ...netip.AddrPort) *testNode {
	cfg := old.cfg
	cfg.Seed[0]++
	cfg.Endpoints = []Endpoint{{Network: "udp", Address: addressOf(77)}}
	cfg.Takeover = takeover
	return c.start(cfg, seeds...)
}

// isSupersededBy reports whether a node has stopped because of a newer process.
func (n *testNode) isSupersededBy(other *testNode) bool {
	return n.Stopped() && !n.Left() && slices.Contains(n.events, Event(Superseded{Generation: other.Generation(), Address: other.at}))
}

// isRefusedBy reports whether a node has stopped because another process was a member before.
func (n *testNode) isRefusedBy(other *testNode) bool {
	return n.Stopped() && !n.Left() && slices.Contains(n.events, Event(Superseded{Generation: other.Generation(), Address: other.at, IDInUse: true}))
}

func TestSecondProcessWithOneIDIsRefused(t *testing.T) {
	for name, test := range map[string]struct{ count, seed int }{
		"through another member":     {4, 0},
		"through the first process":  {4, 3},
		"in a cluster of one member": {1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 12, test.count, nil)
			first := c.nodes[test.count-1]
			views := first.View().Version
			second := c.again(first, false, addressOf(test.seed))
			took := c.within(5*hopTime, "the second process stops", func() bool { return second.isRefusedBy(first) })
			t.Logf("refused after %v", took)
			c.run(10*time.Second, nil)
			if second.Generation() != 0 || first.Stopped() || first.View().Version != views {
				t.Errorf("the second process has generation %v, the first one has stopped: %v", second.Generation(), first.Stopped())
			}
		})
	}
}

func TestSecondProcessWithOneIDIsRefusedDespiteLoss(t *testing.T) {
	for seed := range uint64(50) {
		c := formed(t, 1200+seed, 4, nil)
		c.loss = 0.1
		second := c.again(c.nodes[3], false, addressOf(0), addressOf(1))
		c.within(seedTime, "the second process stops", func() bool { return second.isRefusedBy(c.nodes[3]) })
	}
}

// The seed answers only once, and the first probes of the first process are lost. The second
// process must not take the ID for that reason.
func TestFirstProcessIsProbedAgainWithoutAnotherAnswerOfTheSeed(t *testing.T) {
	c := formed(t, 1250, 4, nil)
	first := c.nodes[3]
	second := c.again(first, false, addressOf(0))
	c.cut = func(from, _ netip.AddrPort) bool { return from == second.at }
	c.run(period*3/4, nil)
	c.cut = func(from, to netip.AddrPort) bool { return from == second.at && to != first.at }
	c.within(answerPatience+2*hopTime, "the second process stops", func() bool { return second.isRefusedBy(first) })
}

func TestTakeoverOfTheOnlySeedDespiteLoss(t *testing.T) {
	for seed := range uint64(50) {
		c := formed(t, 1300+seed, 4, nil)
		c.loss = 0.2
		first := c.nodes[3]
		second := c.again(first, true, first.at)
		c.within(lossyJoinTime, "one process stops", func() bool { return first.Stopped() != second.Stopped() })
		c.within(showTime, "all members agree", func() bool { return c.allSee(4, StatusUp) })
	}
}

func TestTakeoverStopsTheFirstProcess(t *testing.T) {
	for name, test := range map[string]struct{ count, seed int }{
		"through another member":     {4, 0},
		"through the first process":  {4, 3},
		"in a cluster of one member": {1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 12, test.count, nil)
			first := c.nodes[test.count-1]
			second := c.again(first, true, addressOf(test.seed))
			c.within(duplicateAnswers*period+showTime, "the first process stops", func() bool { return first.isSupersededBy(second) })
			took := c.within(showTime, "all members agree", func() bool { return c.allSee(test.count, StatusUp) })
			t.Logf("took %v", took)
		})
	}
}

// An attacker with the cluster's key claims to be a newer process of a member, and answers its
// first probes.
func TestForgedSuccessorDoesNotStopMember(t *testing.T) {
	c := formed(t, 14, 4, nil)
	victim, liar := c.nodes[2], c.nodes[1]
	cfg := victim.cfg
	cfg.Endpoints = []Endpoint{{Network: "udp", Address: addressOf(77)}}
	part := ownerPartOf(&cfg, hearsayv1.NodeStatusUp)
	rec := victim.table.Self().Record()
	newer := records.NewGeneration(victim.Generation().Counter()+1, 5)
	rec.Generation, rec.Owner = uint64(newer), part.AppendTo(nil)
	send := func(from netip.AddrPort, env *hearsayv1.Envelope) {
		victim.Handle(c.now, Inbound{Source: from, Network: "udp", Version: 1, Envelope: env})
	}
	answers := 0
	c.spy = func(from *testNode, out Outbound, _ int) {
		if from == victim && out.Target == addressOf(77) && out.Envelope.Probe == victim.key && answers < 2 {
			answers++
			victim.inbox = append(victim.inbox, packet{from: out.Target, network: "udp", bytes: (&hearsayv1.Envelope{
				Sender: victim.key, Generation: newer.Nonce(), Ack: out.Envelope.Sequence,
			}).AppendTo(nil)})
		}
	}
	send(liar.at, &hearsayv1.Envelope{Sender: liar.key, Generation: liar.nonce, Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{rec}}})
	c.run(10*time.Second, nil)
	if answers != 2 || victim.Stopped() {
		t.Errorf("after %d forged answers the member has stopped: %v", answers, victim.Stopped())
	}
	c.within(showTime, "all are Up", func() bool { return c.allSee(4, StatusUp) })
}

// The cluster has not detected the crash of the first process. If its host is gone, too, no
// answer comes, and the second process waits for one period. A closed port is reported.
func TestNodeRestartsAtAnotherAddress(t *testing.T) {
	for name, test := range map[string]struct {
		notice Notice
		limit  time.Duration
	}{
		"silent host":                     {NoticeNone, period + joinTime},
		"closed port":                     {NoticeUnreachable, exchangeTime},
		"another node at the old address": {NoticeWrongIdentity, exchangeTime},
		"no connection":                   {NoticeBackoff, period + joinTime},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 13, 4, nil)
			old := c.nodes[3]
			c.crash(old)
			c.spy = func(from *testNode, out Outbound, _ int) {
				if out.Target == old.at && test.notice != NoticeNone {
					from.notices = append(from.notices, Inbound{Source: old.at, Network: "udp", Notice: test.notice})
				}
			}
			fresh := c.again(old, false, addressOf(0))
			took := c.within(test.limit, "joined", fresh.Joined)
			t.Logf("joined after %v", took)
			c.within(joinTime, "all members agree", func() bool { return c.allSee(4, StatusUp) })
		})
	}
}

// withLoneProcess calls test for 200 seeds with a cluster of count members, and a process that has started alone
// with the ID of the last one. Each of the two has the greater generation in about half of the runs, and has
// written state.
func withLoneProcess(t *testing.T, count int, takeover bool, test func(c *cluster, first, second *testNode)) {
	for seed := range uint64(200) {
		c := formed(t, 5000+seed, count, nil)
		first := c.nodes[count-1]
		c.write(first, field(1, "", "first"))
		second := c.again(first, takeover)
		c.write(second, field(1, "", "second"))
		c.run(period, nil)
		if !second.shows(second) || second.View().Len() != 1 {
			t.Fatal("the second process is no cluster of its own")
		}
		test(c, first, second)
	}
}

// requestJoin makes a node join the clusters of others.
func (c *cluster) requestJoin(n *testNode, addresses ...netip.AddrPort) *JoinRequest {
	r := n.RequestJoin(c.now, addresses)
	c.step(n)
	return r
}

// allHold reports whether all nodes show the generation of a node, and have a value as its state.
func (c *cluster) allHold(n *testNode, want string) bool {
	return !slices.ContainsFunc(c.up(), func(other *testNode) bool {
		m, _ := other.View().Get(n.cfg.ID)
		return m.Status != StatusUp || m.Generation != n.Generation() || value(other, n.cfg.ID, 1, "") != want
	})
}

func TestLoneProcessWithAUsedIDIsRefused(t *testing.T) {
	testenv.Slow(t)
	through := func(members ...int) func(*cluster, *testNode) {
		return func(c *cluster, n *testNode) {
			var addresses []netip.AddrPort
			for _, i := range members {
				addresses = append(addresses, addressOf(i))
			}
			c.requestJoin(n, addresses...)
		}
	}
	for name, test := range map[string]struct {
		count int
		loss  float64
		join  func(*cluster, *testNode)
		limit time.Duration
	}{
		"through another member":     {3, 0, through(0), 5 * hopTime},
		"through the first process":  {3, 0, through(2), 5 * hopTime},
		"through all":                {3, 0, through(0, 1, 2, 99), 5 * hopTime},
		"in a cluster of one member": {1, 0, through(0), 5 * hopTime},
		"despite loss":               {3, 0.1, through(0, 1), seedTime},
		"through a new seed": {3, 0, func(c *cluster, n *testNode) {
			n.SetSeeds(c.now, []netip.AddrPort{addressOf(0)})
			c.step(n)
		}, 5 * hopTime},
	} {
		t.Run(name, func(t *testing.T) {
			withLoneProcess(t, test.count, false, func(c *cluster, first, second *testNode) {
				generation := first.Generation()
				c.loss = test.loss
				test.join(c, second)
				c.within(test.limit, "the second process stops", func() bool { return second.isRefusedBy(first) })
				c.loss = 0
				c.run(2*pauseTolerance, nil)
				if first.Stopped() || first.Generation() != generation {
					t.Fatalf("the first process has stopped: %v, and has generation %v after %v", first.Stopped(), first.Generation(), generation)
				}
				if test.loss == 0 && !c.allHold(first, "first") {
					t.Fatal("a member has the record or the state of the second process")
				}
			})
		})
	}
}

// Answers to earlier Joins arrive while the second process waits for the answer of the first.
func TestLoneProcessIsRefusedOverASlowLink(t *testing.T) {
	testenv.Slow(t)
	withLoneProcess(t, 3, false, func(c *cluster, first, second *testNode) {
		c.latency = gossipInterval / 2
		c.cut = func(from, to netip.AddrPort) bool { return from == second.at && to == first.at }
		c.requestJoin(second, addressOf(0))
		c.run(period/2, nil)
		c.cut = nil
		c.within(period, "the second process stops", func() bool { return second.isRefusedBy(first) })
		if c.run(2*pauseTolerance, first.Stopped) || c.nodes[0].table.Lookup(first.key).Generation() != first.Generation() {
			t.Fatal("the record of the second process has spread")
		}
	})
}

func TestLoneProcessReplacesItsCrashedPredecessor(t *testing.T) {
	testenv.Slow(t)
	withLoneProcess(t, 3, false, func(c *cluster, first, second *testNode) {
		c.crash(first)
		r := c.requestJoin(second, addressOf(0))
		c.within(period+joinTime, "all members show the restart", func() bool { return c.allSee(3, StatusUp) })
		c.within(fetchTime, "all have the new state", func() bool { return r.Done() && c.allHold(second, "second") })
	})
}

func TestLoneProcessTakesOver(t *testing.T) {
	testenv.Slow(t)
	for name, test := range map[string]struct{ count, seed int }{
		"through another member":     {3, 0},
		"through the first process":  {3, 2},
		"in a cluster of one member": {1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withLoneProcess(t, test.count, true, func(c *cluster, first, second *testNode) {
				r := c.requestJoin(second, addressOf(test.seed))
				// Members send updates only to the new address, so the first process may need anti-entropy.
				c.within(repairTime+duplicateAnswers*period, "the first process stops", func() bool { return first.isSupersededBy(second) })
				c.within(repairTime, "the join is done", func() bool { return r.Done() && c.allSee(test.count, StatusUp) && c.allHold(second, "second") })
			})
		})
	}
}

// Neither process was a member before the other one, so either may keep the ID.
func TestOneOfTwoLoneProcessesThatJoinEachOtherRemains(t *testing.T) {
	withLoneProcess(t, 1, false, func(c *cluster, first, second *testNode) {
		c.requestJoin(first, second.at)
		c.run(time.Duration(c.rng.Int64N(int64(3*hopTime))), nil)
		c.requestJoin(second, first.at)
		c.within(period+duplicateAnswers*period, "one process stops", func() bool { return first.Stopped() || second.Stopped() })
		if c.run(2*pauseTolerance, func() bool { return first.Stopped() && second.Stopped() }) {
			t.Fatal("both processes have stopped")
		}
	})
}

// A lone process that a member joins is a cluster that meets another one.
func TestGreaterGenerationRemainsIfAClusterJoinsALoneProcess(t *testing.T) {
	testenv.Slow(t)
	withLoneProcess(t, 3, false, func(c *cluster, first, second *testNode) {
		if c.requestJoin(c.nodes[0], second.at); first.Generation() > second.Generation() {
			first, second = second, first
		}
		c.within(repairTime+duplicateAnswers*period, "the smaller generation stops", func() bool { return first.isSupersededBy(second) })
		if c.run(2*pauseTolerance, second.Stopped) {
			t.Fatal("both processes have stopped")
		}
	})
}
