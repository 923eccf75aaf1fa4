package membership

import (
	"net/netip"
	"testing"
	"time"
)

// After a minute without an answer, the Joins of a node are about ten periods apart.
func TestNodeThatHasWaitedForLongJoinsASurvivor(t *testing.T) {
	for _, size := range []int{2, 3, 8} {
		c, last := survivor(t, size)
		c.cut = func(from, to netip.AddrPort) bool { return true }
		n := c.start(c.config(size), last.at)
		c.run(time.Minute, nil)
		c.cut = nil
		c.within(seedTime+period/2, "both are Up", func() bool { return c.allSee(2, StatusUp) })
		for _, dead := range c.nodes[1:size] {
			if m, _ := n.View().Get(dead.cfg.ID); m.Status.Live() {
				t.Errorf("%d nodes: the new member shows %s %v", size, m.ID, m.Status)
			}
		}
	}
}
