package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// withFiles returns a cluster whose nodes have state files, after they have all joined.
func withFiles(t *testing.T, seed uint64, nodes int) *sim.Cluster {
	t.Helper()
	c, err := sim.New(sim.Options{
		Nodes: nodes, Seed: seed, SeedNodes: 1, Config: func(int) hearsay.Config { return hearsay.Config{StateFile: "state"} },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if err := c.Run(10 * time.Second); err != nil {
		t.Fatal(err)
	}
	return c
}

// Members that have left stop counting at once.
func TestStateFileForgetsMembersThatHaveLeft(t *testing.T) {
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		for _, crashAfter := range []time.Duration{time.Second, time.Minute} {
			c := withFiles(t, seed, 5)
			for _, n := range c.Nodes()[2:] {
				n.Leave()
			}
			_ = c.Run(crashAfter) // the next Run returns the same error
			c.Node("n1").Crash()
			c.Node("n0").Restart()
			c.Node("n1").Start()
			if err := c.Run(time.Minute); err != nil || c.Node("n0").View().Freshness != hearsay.FreshnessCurrent {
				t.Errorf("after a crash %v later, the view is not current: %v", crashAfter, err)
			}
		}
	})
}

// The restored file has an old generation, and none of the later members.
func TestNodeStartsFromAStaleStateFile(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		c := withFiles(t, seed, 3)
		n := c.Node("n2")
		restore := n.BackUpStateFile()
		for range 3 {
			n.Restart()
			_ = c.Run(10 * time.Second) // Until returns the same error
		}
		c.Add("n3")
		last := n.Generation()
		n.Crash()
		restore()
		n.Start()
		isBack := func() bool { return c.Agreed() && n.View().Freshness == hearsay.FreshnessCurrent }
		if err := c.Until(isBack, time.Minute); err != nil || n.Generation() <= last {
			t.Errorf("generation %v follows %v: %v", n.Generation(), last, err)
		}
	})
}

// Alone, a node has only its file to learn its generation from.
func TestRestoredStateFileHasItsOldCounter(t *testing.T) {
	c := withFiles(t, testenv.Seed(1), 1)
	n := c.Node("n0")
	restore, counters := n.BackUpStateFile(), []uint32{}
	for _, beforeStart := range []func(){func() {}, func() {}, restore} {
		n.Crash()
		beforeStart()
		n.Start()
		_ = c.Run(10 * time.Second) // the last Run returns the same error
		counters = append(counters, n.Generation().Counter())
	}
	if err := c.Run(0); err != nil || !slices.Equal(counters, []uint32{2, 3, 2}) {
		t.Errorf("the counters are %v: %v", counters, err)
	}
	if restore(); c.Run(0) == nil {
		t.Error("the file of a running node was restored")
	}
}
