package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestLeaveBehindASplitIsKnownAfterIt(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct{ size, side int }{{6, 3}, {8, 6}, {12, 4}, {24, 4}, {40, 20}} {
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

func TestManyLeavesBehindASplitAreKnownAfterIt(t *testing.T) {
	const size, gone = 6, 120 // half have left; their records fill several answers
	c := formed(t, 5801, size, nil)
	side := c.nodes[:size/2]
	c.splitOff(side)
	c.run(time.Minute, nil)
	ids := make([]string, gone)
	for i := range ids {
		ids[i] = fmt.Sprintf("member-%050d", i)
		for _, n := range c.nodes {
			rec := recordOf(ids[i], 0)
			if rec.Verdict, rec.GoneSeconds = hearsayv1.VerdictDead, 1; slices.Contains(side, n) && i%2 == 0 {
				rec.Verdict, rec.GoneSeconds = hearsayv1.VerdictRemoved, 0
			}
			if _, _, err := n.table.Merge(c.now, &rec); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.cut = nil
	c.within(time.Minute, "the end of the split", func() bool { return c.allUse(size) })
	c.within(gone/10*period, "all leaves are known", func() bool {
		for i, id := range ids {
			if !c.everywhere(id, []Status{StatusRemoved, StatusDead}[i%2]) {
				return false
			}
		}
		return true
	})
}

func TestProcessThatHasStartedBehindASplitTellsOfLeaves(t *testing.T) {
	testenv.Slow(t)
	const size = 40 // most learn of the process from others
	for name, started := range map[string][]int{"restarted": {1, 2}, "new": {size, size + 1}} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 5802, size, nil)
			former, leaver := slices.Clone(c.nodes[1:3]), c.nodes[3]
			side := []netip.AddrPort{former[0].at, former[1].at, leaver.at, addressOf(started[0]), addressOf(started[1])}
			c.cut = func(from, to netip.AddrPort) bool { return slices.Contains(side, from) != slices.Contains(side, to) }
			c.run(time.Minute, nil)
			for i, index := range started {
				c.crash(former[i])
				c.start(c.config(index), leaver.at, c.nodes[0].at)
			}
			c.run(time.Minute, nil)
			c.leaveAll([]*testNode{leaver})
			c.run(5*period, nil)
			c.crash(leaver)
			c.run(time.Minute, nil) // the gossip about it ends
			c.cut = nil
			c.within(time.Minute, "the end of the split", func() bool { return c.allUse(size - 1) })
			c.within(3*period, "the leave is known", func() bool { return c.everywhere(leaver.cfg.ID, StatusRemoved) })
		})
	}
}

func TestMemberThatMissesTheRemovalOfADeadOneHearsItAgain(t *testing.T) {
	c := formed(t, 5804, 12, nil)
	crashed, deaf := c.nodes[1], c.nodes[2]
	c.crash(crashed)
	c.run(time.Minute, nil)
	removal := c.nodes[0].table.Lookup(crashed.key).Record()
	removal.Verdict = hearsayv1.VerdictRemoved
	c.cut = func(_, to netip.AddrPort) bool { return to == deaf.at }
	c.hearsay(c.nodes[0], c.nodes[3], removal)
	c.run(period*3/4, nil)
	c.cut = nil
	c.within(3*period, "the removal is known", func() bool { return c.everywhere(crashed.cfg.ID, StatusRemoved) })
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
