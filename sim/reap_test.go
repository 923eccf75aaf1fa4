package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// startReaping returns a settled cluster whose nodes have state files, and reap after a time.
func startReaping(t *testing.T, nodes int, after time.Duration) *sim.Cluster {
	t.Helper()
	config := func(int) hearsay.Config { return hearsay.Config{ReapAfter: after, StateFile: "node.state"} }
	c := start(t, sim.Options{Nodes: nodes, Seed: testenv.Seed(1), Config: config})
	run(t, c, time.Minute)
	return c
}

func countGone(n *sim.Node) int { return len(slices.Collect(n.View().Gone())) }

func expectGone(t *testing.T, want int, nodes ...*sim.Node) {
	t.Helper()
	for _, n := range nodes {
		if got := countGone(n); got != want {
			t.Fatalf("%d members are listed as gone, want %d: %v", got, want, n.View())
		}
	}
}

func awaitAll(t *testing.T, c *sim.Cluster) {
	t.Helper()
	until(t, c, func() bool { return c.Agreed() && c.Nodes()[0].View().Len() == len(c.Nodes()) }, 2*time.Minute)
}

func TestReapedMemberIsUnlistedUntilItReturns(t *testing.T) {
	times := []time.Duration{time.Minute, 3 * time.Minute, 0, 0}
	c := start(t, sim.Options{Nodes: 4, Seed: testenv.Seed(1), Config: func(i int) hearsay.Config { return hearsay.Config{ReapAfter: times[i]} }})
	early, late, never, lost := c.Node("n0"), c.Node("n1"), c.Node("n2"), c.Node("n3")
	for range 2 { // each death has its own time
		run(t, c, time.Minute)
		lost.Crash()
		run(t, c, time.Minute)
		expectGone(t, 1, early, late, never)
		run(t, c, time.Minute)
		expectGone(t, 0, early)
		expectGone(t, 1, late, never)
		run(t, c, 2*time.Minute)
		expectGone(t, 0, early, late)
		expectGone(t, 1, never)
		if m, _ := early.View().Get("n3"); m.Status != hearsay.StatusDead || !m.Reaped || !c.Agreed() {
			t.Errorf("the member is %+v; agreed: %v", m, c.Agreed())
		}
		if findings, err := early.Findings(); len(findings) > 0 || err != nil {
			t.Errorf("findings: %v, %v", findings, err)
		}
		lost.Start()
		awaitAll(t, c)
	}
}

func TestReapedMemberDoesNotReappearAfterRestarts(t *testing.T) {
	c := startReaping(t, 4, time.Minute)
	rest := c.Nodes()[:3]
	c.Node("n3").Crash()
	run(t, c, 2*time.Minute)
	c.Always("n3 is not listed", func() error {
		for _, n := range c.Nodes() {
			if m, ok := n.View().Get("n3"); ok && n.Running() && !m.Reaped {
				return fmt.Errorf("%v", n.View())
			}
		}
		return nil
	})
	for range 2 { // the second time with files from processes that have never listed it
		for _, n := range rest {
			n.Restart()
		}
		run(t, c, time.Minute)
	}
	added := c.Add("n4")
	added.Start()
	run(t, c, time.Minute)
	if m, _ := added.View().Get("n3"); !m.Reaped {
		t.Errorf("the cluster no longer knows of the death: %+v", m)
	}
	added.CutOff(time.Minute)
	run(t, c, time.Minute)
}

// The first deaths look like crashes, and are older than ReapAfter before the rest learns that it is the smaller side.
func TestSmallerSideOfAGrowingPartitionReapsNobody(t *testing.T) {
	testenv.Slow(t)
	c := startReaping(t, 12, time.Second)
	rest, lost := c.Nodes()[:4], c.Nodes()[4:]
	for _, n := range lost {
		n.CutOff(time.Hour)
		run(t, c, 3*time.Second)
	}
	run(t, c, 5*time.Minute)
	expectGone(t, len(lost), rest...)
}

// The partitions outlast the time for which deaths count, and the retention of removed members.
func TestOnlyTheLargerSideOfAPartitionReaps(t *testing.T) {
	testenv.Long(t)
	for _, sizes := range [][2]int{{1, 1}, {2, 1}, {3, 2}, {6, 6}} {
		t.Run(fmt.Sprint(sizes), func(t *testing.T) {
			c := startReaping(t, sizes[0]+sizes[1], time.Second)
			winners, losers := c.Nodes()[:sizes[0]], c.Nodes()[sizes[0]:]
			run(t, c, time.Minute)
			c.Split(winners, losers)
			run(t, c, 65*time.Minute)
			expectGone(t, len(winners), losers...)
			if len(winners) == len(losers) {
				expectGone(t, len(losers), winners...)
			} else {
				expectGone(t, 0, winners...)
				if losers[0].View().Freshness == hearsay.FreshnessCurrent {
					t.Error("the minority has a current view")
				}
			}
			c.Heal()
			awaitAll(t, c)
		})
	}
}

func TestReapedMembersStillCountForTheMajority(t *testing.T) {
	testenv.Slow(t)
	c := startReaping(t, 5, time.Second)
	nodes := c.Nodes()
	var lost hearsay.MajorityLost
	onEvent(nodes[0], func(e hearsay.Event) {
		if latest, ok := e.(hearsay.MajorityLost); ok {
			lost = latest
		}
	})
	c.Split(nodes[:3], nodes[3:])
	run(t, c, time.Minute)
	expectGone(t, 0, nodes[:3]...)
	c.Split(nodes[:2], nodes[2:])
	run(t, c, 15*time.Minute)
	if lost.Live != 2 || lost.Known != 5 || lost.Recovered {
		t.Errorf("two of five members are left, and the last event is %+v", lost)
	}
}

func TestRestartedMinorityListsTheMembersThatItWaitsFor(t *testing.T) {
	testenv.Slow(t)
	c := startReaping(t, 5, time.Minute)
	minority := c.Nodes()[3:]
	c.Split(c.Nodes()[:3], minority)
	run(t, c, 5*time.Minute)
	for _, n := range minority {
		n.Restart()
	}
	run(t, c, 15*time.Minute)
	expectGone(t, 3, minority...)
	if minority[0].View().Freshness == hearsay.FreshnessCurrent {
		t.Error("the minority has a current view")
	}
	c.Heal()
	awaitAll(t, c)
}

func TestNodeWithAPendingViewReapsNobody(t *testing.T) {
	c := startReaping(t, 4, 5*time.Minute)
	c.Node("n3").Crash()
	run(t, c, 2*time.Minute)
	c.Node("n2").Crash()
	c.Node("n1").Crash()
	c.Node("n0").Restart()
	run(t, c, 10*time.Minute)
	expectGone(t, 1, c.Node("n0"))
}
