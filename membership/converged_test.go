package membership

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/state"
)

// View.Hash omits health, and the view of one member has just been refreshed.
func TestConvergedMeansThatAllViewsShowHealth(t *testing.T) {
	c := formed(t, 62, 8, nil)
	c.run(period, nil)
	n := c.nodes[0]
	c.nodes[1].views.refreshAt = c.now.Add(gossipInterval)
	if err := n.WriteState(c.now, []state.Change{healthChange(HealthDegraded)}); err != nil {
		t.Fatal(err)
	}
	c.step(n)
	c.run(spreadTime, nil)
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
