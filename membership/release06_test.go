package membership

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/state"
)

const (
	newcomerFlag = uint32(hearsayv1.EnvelopeFlagNewcomer)
	minorityFlag = uint32(hearsayv1.EnvelopeFlagMinority)
	missesFlag   = uint32(hearsayv1.EnvelopeFlagMissesMembers)
)

// weightAfter runs the cluster, and returns the flags of ackWeight in the last envelope that a node has sent.
func (c *cluster) weightAfter(d time.Duration, n *testNode) (flags uint32) {
	c.spy = func(from *testNode, out Outbound, _ int) {
		if from == n {
			flags = out.Envelope.Flags & (newcomerFlag | minorityFlag | missesFlag)
		}
	}
	c.run(d, nil)
	return flags
}

func (c *cluster) openPlacement(n *testNode) {
	c.write(n, state.Change{Slot: state.Slot{Type: unlinked.PlacementAdvertType, Field: 1}, Value: []byte{1}})
}

func TestRestartedNodeSaysThatItMissesMembers(t *testing.T) {
	for name, test := range map[string]struct {
		hasOutlivers bool
		needed       int
	}{"after a crash": {false, 3}, "after a leave": {true, 4}} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 4717)
			members := []string{c.config(0).ID, c.config(1).ID, c.config(2).ID, c.config(3).ID}
			last := Run{Members: members}
			if test.hasOutlivers {
				last.Outlivers = members[1:]
			}
			n := c.startWithRun(0, 4, last)
			for i := 1; i < 4; i++ {
				c.startWithRun(i, 4, Run{Members: members})
				if says := c.weightAfter(time.Minute, n) == newcomerFlag|missesFlag; says != (i+1 < test.needed) {
					t.Errorf("with %d of 4 members, it says so: %v", i+1, says)
				}
			}
		})
	}
}

func TestRecordSaysWhetherTheNodeHasAPlacement(t *testing.T) {
	c := formed(t, 4718, 2, nil)
	n, table := c.nodes[0], c.nodes[1].table
	says := func(feature uint64) bool { return table.HasFeature(table.Lookup(n.key), feature) }
	c.write(n, field(1, "", "other state"))
	c.run(period, nil)
	if says(records.FeaturePlacement) || !says(records.FeatureNoPlacement) {
		t.Error("the record announces a placement before there is one")
	}
	c.openPlacement(n)
	c.within(period, "the record announces the placement", func() bool {
		return says(records.FeaturePlacement) && !says(records.FeatureNoPlacement)
	})
}

func TestNodeIsNewForAMomentAfterItsFirstPlacement(t *testing.T) {
	c := formed(t, 4719, 2, nil)
	n := c.nodes[0]
	if flags := c.weightAfter(2*period, n); flags != 0 {
		t.Errorf("without a placement, it says %b", flags)
	}
	c.openPlacement(n)
	if flags := c.weightAfter((catchUpPeriods-1)*period, n); flags != newcomerFlag {
		t.Errorf("at first, it says %b", flags)
	}
	if flags := c.weightAfter(3*period, n); flags != 0 {
		t.Errorf("later, it says %b", flags)
	}
}

func TestNodeThatJoinsAMinorityStaysNew(t *testing.T) {
	c := formed(t, 4720, 5, nil)
	for _, n := range c.nodes {
		c.openPlacement(n)
	}
	c.run(time.Minute, nil)
	c.cut = splitOff(addressOf(0), addressOf(1))
	if flags := c.weightAfter(time.Minute, c.nodes[0]); flags != minorityFlag {
		t.Errorf("the smaller side says %b", flags)
	}
	if flags := c.weightAfter(2*period, c.nodes[2]); flags != 0 {
		t.Errorf("the larger side says %b", flags)
	}
	c.cut = splitOff(addressOf(0), addressOf(1), addressOf(5))
	n := c.start(c.config(5), addressOf(0))
	c.openPlacement(n)
	if flags := c.weightAfter(5*time.Minute, n); flags != newcomerFlag {
		t.Errorf("the new member says %b", flags)
	}
}

func TestNodeIsNewAfterASlowJoin(t *testing.T) {
	c := formed(t, 4721, 2, nil)
	c.cut = splitOff(addressOf(2))
	n := c.start(c.config(2), addressOf(0))
	c.openPlacement(n)
	c.run(2*catchUpPeriods*period, nil)
	c.cut = nil
	c.within(seedTime, "it has joined", func() bool { return n.stage == stageUp })
	if flags := c.weightAfter(2*period, n); flags != newcomerFlag {
		t.Errorf("it says %b", flags)
	}
}
