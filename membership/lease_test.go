package membership

import (
	"net/netip"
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
