package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestDisturbCausesEachFaultAndEndsThemAll(t *testing.T) {
	testenv.Slow(t)
	names := []string{"pause", "sleep", "crash", "cut off", "cut off one way", "split off"}
	faults := []func(*sim.Node, time.Duration){
		(*sim.Node).Pause, (*sim.Node).Sleep, (*sim.Node).CrashFor, (*sim.Node).CutOff, (*sim.Node).CutOffOneWay, (*sim.Node).SplitOff,
	}
	counts := make([]int, len(faults))
	counted := make([]func(*sim.Node, time.Duration), len(faults))
	for i, fault := range faults {
		counted[i] = func(n *sim.Node, d time.Duration) {
			counts[i]++
			fault(n, d)
		}
	}
	c := newCluster(t, sim.Options{Nodes: 5, Seed: testenv.Seed(1)})
	isQuiet := func() bool {
		return c.Agreed() && !slices.ContainsFunc(c.Nodes(), func(n *sim.Node) bool { return !n.Running() || n.Paused() })
	}
	if err := c.Until(isQuiet, time.Minute); err != nil {
		t.Fatal(err)
	}
	c.Disturb(10*time.Minute, counted...)
	disturbed := 0
	for range 60 {
		if err := c.Run(10 * time.Second); err != nil {
			t.Fatal(err)
		}
		if !isQuiet() {
			disturbed++
		}
	}
	if disturbed < 30 {
		t.Errorf("the cluster was disturbed at %d of 60 times, want at least 30", disturbed)
	}
	for i, count := range counts {
		if count == 0 {
			t.Errorf("no fault of the kind %q", names[i])
		}
	}
	if err := c.Until(isQuiet, 5*time.Minute); err != nil {
		t.Error(err)
	}
}

func TestDisturbWithoutFaultsIsAnError(t *testing.T) {
	c := newCluster(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	c.Disturb(time.Minute)
	if err := c.Run(time.Second); err == nil {
		t.Error("Run returned no error")
	}
}
