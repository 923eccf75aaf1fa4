package membership

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/state"
)

// startWithRun starts node i of a cluster with size members, as a driver does whose state file has last.
func (c *cluster) startWithRun(i, size int, last Run) *testNode {
	cfg := c.config(i)
	cfg.Seed[0] = c.rng.Uint64()
	coordinator, err := New(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	coordinator.RememberRun(c.now, last)
	if len(last.Members) > 0 {
		var others []netip.AddrPort
		for other := range size {
			if other != i {
				others = append(others, addressOf(other))
			}
		}
		coordinator.Rejoin(c.now, others)
	}
	return c.begin(cfg, coordinator, addressOf(0))
}

// formedWithRuns returns a cluster whose members save their Run, and their IDs.
func formedWithRuns(t *testing.T, seed uint64, size int) (c *cluster, ids []string) {
	c = newCluster(t, seed)
	for i := range size {
		ids = append(ids, c.startWithRun(i, size, Run{}).cfg.ID)
	}
	c.within(restTime, "all are Up", func() bool { return c.allSee(size, StatusUp) })
	return c, ids
}

// leaveInTurn stops all members, and returns their last Runs.
func (c *cluster) leaveInTurn() (runs []Run) {
	for _, n := range slices.Clone(c.nodes) {
		if err := n.Leave(c.now); err != nil {
			c.t.Fatal(err)
		}
		c.run(2*time.Second, nil)
		runs = append(runs, *n.Run())
	}
	return runs
}

func TestRunHasTheMembersThatOutliveALeave(t *testing.T) {
	c, ids := formedWithRuns(t, 4714, 3)
	for i, run := range c.leaveInTurn() {
		if !slices.Equal(run.Members, ids[i:]) || !slices.Equal(run.Outlivers, ids[i+1:]) {
			t.Errorf("%s has saved %+v", ids[i], run)
		}
	}
}

func TestDeadMemberLingersInTheRun(t *testing.T) {
	c, ids := formedWithRuns(t, 4715, 3)
	n := c.nodes[0]
	c.crash(c.nodes[2])
	c.run(lingerPeriods*period, nil)
	if n.View().Len() != 2 || !slices.Equal(n.Run().Members, ids) {
		t.Errorf("just after a death, the Run is %+v", n.Run())
	}
	c.run(lingerPeriods*period, nil)
	if !slices.Equal(n.Run().Members, ids[:2]) {
		t.Errorf("long after a death, the Run is %+v", n.Run())
	}
}

func TestRunOutlastsARestartAmongTooFewMembers(t *testing.T) {
	c := newCluster(t, 4716)
	last := Run{Members: []string{c.config(0).ID, c.config(1).ID, c.config(2).ID, c.config(3).ID}}
	n := c.startWithRun(0, 4, last)
	c.startWithRun(1, 4, last)
	c.run(2*lingerPeriods*period, nil)
	if n.View().Len() != 2 || !n.MissesLastRun() || !slices.Equal(n.Run().Members, last.Members) {
		t.Fatalf("with half of the members, the Run is %+v", n.Run())
	}
	c.startWithRun(2, 4, last)
	c.within(seedTime, "the Run has the present members", func() bool { return slices.Equal(n.Run().Members, last.Members[:3]) })
}

func TestRunHasUnmetMembersWhileAQuorumMayBeFounded(t *testing.T) {
	c := newCluster(t, 4717)
	absent := []string{c.config(3).ID}
	var nodes []*testNode
	for i := range 3 {
		nodes = append(nodes, c.startWithRun(i, 3, Run{Members: []string{c.config(0).ID, c.config(1).ID, c.config(2).ID}, Unmet: absent}))
	}
	seeker, finder, bystander := nodes[0], nodes[1], nodes[2]
	private.Of(seeker.Coordinator).AwaitUnmet()
	private.Of(finder.Coordinator).AwaitUnmet()
	c.run(lingerPeriods*period, nil)
	if !slices.Equal(bystander.Run().Unmet, absent) {
		t.Errorf("a node that may still start a quorum has saved %+v", bystander.Run())
	}
	private.Of(finder.Coordinator).NoteClusterFound()
	c.run(recentPeriods*period, nil)
	if !slices.Equal(seeker.Run().Unmet, absent) || finder.Run().Unmet != nil || bystander.Run().Unmet != nil {
		t.Errorf("only the first should name %v: %+v, %+v, %+v", absent, seeker.Run(), finder.Run(), bystander.Run())
	}
}

func TestBystanderThatMayRunAQuorumIsNoLongerSaved(t *testing.T) {
	c := newCluster(t, 4718)
	members := []string{c.config(0).ID, c.config(1).ID, c.config(2).ID, c.config(3).ID}
	n := c.startWithRun(0, 4, Run{Members: members, Outlivers: members[3:], Bystanders: members[1:]}) // it keeps waiting for the last
	private.Of(n.Coordinator).AwaitUnmet()
	voter, stranger := c.startWithRun(1, 4, Run{}), c.startWithRun(2, 4, Run{})
	c.writeBytes(stranger, 10)
	c.run(lingerPeriods*period, nil)
	want := func(ids []string) {
		t.Helper()
		if got := n.Run().Bystanders; !slices.Equal(got, ids) {
			t.Fatalf("the bystanders are %v, want %v", got, ids)
		}
	}
	want(members[1:])

	if err := voter.WriteState(c.now, []state.Change{unlinked.StoredGroupChange(1)}); err != nil {
		t.Fatal(err)
	}
	c.run(period, nil)
	want(members[2:])

	c.crash(stranger)
	announced := n.table.LookupID(members[2]).Record()
	announced.StateVersion++
	c.hearsay(n, voter, announced)
	c.run(period, nil)
	want(members[3:])
}
