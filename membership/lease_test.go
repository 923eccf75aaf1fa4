package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// Each answer to a poll can have the verdict against the node, which ends the poll.
func TestVerdictsCauseOnePollPerGossipInterval(t *testing.T) {
	c := formed(t, 1, 6, nil)
	n := c.nodes[1]
	n.WatchContact()
	c.run(5*time.Second, nil)
	probes := 0
	c.spy = func(_ *testNode, out Outbound, _ int) {
		if out.Envelope.Probe != 0 {
			probes++
		}
	}
	verdict := n.table.Self().Record()
	verdict.Verdict = hearsayv1.VerdictDead
	for range 20 {
		c.hearsay(n, c.nodes[2], verdict)
	}
	if probes < 5 || probes > 5+askedMembers {
		t.Errorf("%d probes for 5 members", probes)
	}
}

func TestRestartedNodesNeedAMajorityOfTheirLastRun(t *testing.T) {
	c := newCluster(t, 4714)
	restart := func(i, lastRun int) *testNode {
		coordinator, err := New(c.config(i))
		if err != nil {
			t.Fatal(err)
		}
		var others []netip.AddrPort
		for other := range lastRun {
			if other != i {
				others = append(others, addressOf(other))
			}
		}
		coordinator.WatchContact()
		coordinator.Rejoin(c.now, others)
		return c.begin(c.config(i), coordinator)
	}
	hasMajority := func(n *testNode) func() bool {
		return func() bool { return n.Lease().At(c.now, c.wall()).Majority }
	}
	first := restart(0, 4)
	if c.run(time.Minute, hasMajority(first)) || c.run(time.Minute, hasMajority(restart(1, 4))) {
		t.Fatal("half of the members have the majority")
	}
	restart(2, 4)
	c.within(period+joinTime, "three of four have the majority", hasMajority(first))
	c.run(10*time.Second, nil)
	c.within(joinTime, "a cluster that has shrunk meanwhile vouches for a node", hasMajority(restart(3, 20)))
}

// leased returns a cluster in which each of n members has the majority, and is not provisional.
func leased(t *testing.T, seed uint64, n int) *cluster {
	return formed(t, seed, n, nil).withLeases()
}

// withLeases turns the lease of each node on, and runs until all have the majority.
func (c *cluster) withLeases() *cluster {
	for _, node := range c.nodes {
		node.WatchContact()
	}
	c.run((catchUpPeriods+lagPeriods+1)*period, nil)
	if !slices.Equal(c.withMajority(), c.nodes) {
		c.t.Fatal("a member has no majority")
	}
	return c
}

func (c *cluster) contact(n *testNode) Contact { return n.Lease().At(c.now, c.wall()) }

func (c *cluster) withMajority() []*testNode {
	return slices.DeleteFunc(c.up(), func(n *testNode) bool { return !c.contact(n).Majority })
}

// After a split into equal halves, the event reports nothing on either side, so its deaths expire. Those of
// the lease must not.
func TestLeaseForgetsNoDeathInTheMinority(t *testing.T) {
	c := leased(t, 4715, 4)
	larger, smaller := slices.Clone(c.nodes[:2]), slices.Clone(c.nodes[2:])
	c.isolate(smaller...)
	c.run(massDetectTime, nil)
	isWrong := func() bool { return c.contact(smaller[0]).Majority || c.contact(smaller[1]).Majority }
	for i := range 3 { // each new view lets deaths expire
		if c.run(recentPeriods*period/2, isWrong) {
			t.Fatal("the half without the smallest ID has the majority")
		}
		if err := smaller[0].SetZone(c.now, fmt.Sprint("zone", i)); err != nil {
			t.Fatal(err)
		}
	}
	if c.run(time.Minute, isWrong) || !slices.Equal(c.withMajority(), larger) || !c.contact(smaller[0]).Live {
		t.Errorf("%d members have the majority; a member of the other half has %+v", len(c.withMajority()), c.contact(smaller[0]))
	}
	for _, n := range c.nodes {
		if lost := eventsOf[MajorityLost](n); len(lost) > 0 {
			t.Errorf("%s: %+v", n.cfg.ID, lost)
		}
	}
	c.cut = nil
	c.within(healTime+catchUpPeriods*period, "all have the majority", func() bool { return len(c.withMajority()) == 4 })
	if got, other := c.contact(smaller[0]).Lapses, c.contact(smaller[1]).Lapses; got == 0 || other == 0 {
		t.Errorf("%d and %d lapses", got, other)
	}
}

// A member that is cut off or paused has lost the majority before another one shows it as dead.
func TestLeaseExpiresBeforeTheDeathIsShown(t *testing.T) {
	for seed := range uint64(20) {
		c := leased(t, 4800+seed, 5)
		n, began := c.nodes[seed%5], c.now
		if c.isolate(n); seed%2 == 0 {
			c.pause(n, Never)
		}
		c.run(leasePeriods*period, nil)
		if c.contact(n).Majority || slices.ContainsFunc(c.nodes, func(other *testNode) bool { return other.deathsShown(n.cfg.ID) > 0 }) {
			t.Fatalf("%v after the cut: %+v, or the death is shown", c.now.Sub(began), c.contact(n))
		}
	}
}

// Of a, b and c, the last was provisional when a split cut a off. Each side has got a new member since.
func TestSilentProvisionalMemberCountsInAPoll(t *testing.T) {
	c := formed(t, 4716, 4, nil)
	view, id := c.nodes[0].View(), func(i int) string { return c.nodes[i].cfg.ID }
	v := voterSet{provisional: map[string]bool{id(2): true, id(3): true}}
	if v.isWon(view, 2, func(voter string) bool { return voter == id(0) || voter == id(3) }) {
		t.Error("one of three members wins with a provisional member, although the other two can win, too")
	}
	v.provisional[id(0)], v.provisional[id(1)] = true, true
	if !v.isWon(view, 3, func(voter string) bool { return voter != id(0) }) {
		t.Error("three of four provisional members do not win")
	}
}
