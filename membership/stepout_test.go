package membership

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/state"
)

// The health of the member changes all the time, so that its next view is never due at once.
func TestMemberThatStepsOutShowsItFirst(t *testing.T) {
	c := formed(t, 63, 5, nil)
	n, health := c.nodes[0], HealthHealthy
	c.isolate(n)
	c.run(isolationTime+detectTime, nil)
	c.cut = nil
	c.within(splitReturnTime, "the member steps out", func() bool {
		if n.table.Self().OwnStatus() == StatusDead {
			return true
		}
		if !n.backlog.hasChange {
			health = HealthHealthy + HealthDegraded - health
			if err := n.WriteState(c.now, []state.Change{healthChange(health)}); err != nil {
				t.Fatal(err)
			}
			c.step(n)
		}
		return false
	})
	if self, _ := n.View().Get(n.cfg.ID); self.Status != StatusDead {
		t.Errorf("the member shows itself as %v", self.Status)
	}
}
