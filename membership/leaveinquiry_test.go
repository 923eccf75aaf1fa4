package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestLeaveBehindASplitIsKnownAfterIt(t *testing.T) {
	for _, test := range []struct{ size, side int }{{6, 3}, {8, 6}, {12, 4}, {24, 4}} {
		t.Run(fmt.Sprint(test.side, " of ", test.size), func(t *testing.T) {
			c := formed(t, 5800, test.size, nil)
			leaver, crashed := c.nodes[1], c.nodes[2]
			c.splitOff(c.nodes[:test.side])
			c.run(time.Minute, nil)
			c.leaveAll([]*testNode{leaver})
			c.run(5*period, nil)
			c.crash(leaver)
			c.crash(crashed)
			c.run(time.Minute, nil)
			c.cut = nil
			c.within(time.Minute, "the end of the split", func() bool { return c.allUse(test.size - 2) })
			c.within(3*period, "the leave is known", func() bool { return c.everywhere(leaver.cfg.ID, StatusRemoved) })
			if !c.everywhere(crashed.cfg.ID, StatusDead) {
				t.Error("the member that has crashed is not dead everywhere")
			}
		})
	}
}

func TestFewMembersAskOneThatReturns(t *testing.T) {
	c := formed(t, 5803, 16, nil)
	crashed, paused := c.nodes[1], c.nodes[2]
	c.crash(crashed)
	c.run(20*period, nil)
	c.pause(paused, c.now.Add(20*period))
	askers := map[*testNode]bool{}
	c.spy = func(n *testNode, out Outbound, _ int) {
		if r := out.Envelope.SyncRequest; r != nil && out.Target == paused.at && slices.Contains(r.Keys, crashed.key) {
			askers[n] = true
		}
	}
	if c.run(40*period, nil); len(askers) != deadSenders {
		t.Errorf("%d members have asked, want %d", len(askers), deadSenders)
	}
}
