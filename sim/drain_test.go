package sim_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// drain runs Drain, and returns its error and its duration.
func drain(t *testing.T, c *sim.Cluster, n *sim.Node, timeout time.Duration) (took time.Duration, err error) {
	t.Helper()
	began, hasReturned := c.Now(), false
	n.Go(func() { err, took, hasReturned = n.Drain(n.Context(timeout)), c.Now()-began, true })
	if failure := c.Until(func() bool { return hasReturned }, 2*timeout); failure != nil {
		t.Fatal(failure)
	}
	return took, err
}

func TestDrainWaitsForLibrariesAndThenForAllMembers(t *testing.T) {
	c := start(t, sim.Options{Nodes: 5, Seed: testenv.Seed(1), Converged: true})
	n, errSlow := c.Nodes()[0], errors.New("too slow")
	var steps []string
	n.OnDrain(func(context.Context) error { steps = append(steps, "first"); return errSlow })
	n.OnDrain(func(context.Context) error { steps = append(steps, "removed"); return nil })()
	n.OnDrain(func(context.Context) error { steps = append(steps, "second"); return nil })
	c.Nodes()[4].Pause(time.Second)
	if _, err := drain(t, c, n, time.Minute); !errors.Is(err, errSlow) || !slices.Equal(steps, []string{"first", "second"}) {
		t.Errorf("after the steps %q: %v", steps, err)
	}
	for _, other := range c.Nodes() {
		if m, _ := other.View().Get(n.ID()); m.Health != hearsay.HealthUnhealthy {
			t.Errorf("%v shows the health %v", other, m.Health)
		}
	}
}

func TestDrainEndsIfNoMemberCanAnswer(t *testing.T) {
	for _, nodes := range []int{1, 2, 5} {
		c := start(t, sim.Options{Nodes: nodes, Seed: testenv.Seed(1), Converged: true})
		c.Nodes()[0].CutOff(time.Hour)
		if _, err := drain(t, c, c.Nodes()[0], time.Millisecond); nodes > 1 && !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%d nodes, before the node knows of its isolation: %v", nodes, err)
		}
		if took, err := drain(t, c, c.Nodes()[0], time.Minute); err != nil {
			t.Errorf("%d nodes, after %v: %v", nodes, took, err)
		}
	}
}
