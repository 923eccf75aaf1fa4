package membership

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/state"
)

// View.Hash omits health. The second change finds views that have just been refreshed, and wait for a
// gossip interval.
func TestConvergedMeansThatAllViewsShowHealth(t *testing.T) {
	c := formed(t, 62, 8, nil)
	n := c.nodes[0]
	report := func(n *testNode, health Health) {
		if err := n.WriteState(c.now, []state.Change{healthChange(health)}); err != nil {
			t.Fatal(err)
		}
		c.step(n)
	}
	c.run(period, nil)
	report(c.nodes[1], HealthHealthy)
	c.run(spreadTime, nil)
	report(n, HealthDegraded)
	n.events = nil
	n.AwaitConverged(c.now, true)
	c.step(n)
	c.within(showTime+2*gossipInterval, "the event", func() bool { return len(n.converged()) > 0 })
	for _, other := range c.nodes {
		if m, _ := other.View().Get(n.cfg.ID); m.Health != HealthDegraded {
			t.Errorf("%s shows %v", other.cfg.ID, m.Health)
		}
	}
}
