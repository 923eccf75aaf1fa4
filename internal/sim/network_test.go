package sim

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// Deaths that a split caused may be reported up to splitGrace after its end, even if
// another split has replaced it.
func TestRecentlySplitIncludesEndedSplits(t *testing.T) {
	check := func(a, b int, want bool) Fault {
		return do(func(c *Cluster) error {
			if got := c.Network().RecentlySplit(c.Nodes()[a], c.Nodes()[b]); got != want {
				t.Errorf("at %v, RecentlySplit(%d, %d) is %v", c.Now(), a, b, got)
			}
			return nil
		})
	}
	split := func(a, b int) Fault {
		return do(func(c *Cluster) error {
			c.Network().Split([]*Node{c.Nodes()[a], c.Nodes()[b]})
			return check(1, 2, true).Apply(c)
		})
	}
	_, _, err := run(t, Options{Nodes: 4, Seed: testenv.Seed(3)}, 2*time.Minute, func(c *Cluster) {
		c.At(10*time.Second, check(0, 2, false))
		c.At(20*time.Second, split(0, 1))
		c.At(25*time.Second, check(0, 2, true))
		c.At(30*time.Second, split(0, 2))
		c.At(40*time.Second, check(0, 2, true))
		c.At(30*time.Second+splitGrace+time.Second, check(0, 2, false))
		c.At(70*time.Second, do(func(c *Cluster) error { c.Network().Heal(); return nil }))
		c.At(70*time.Second, check(0, 1, true))
		c.At(70*time.Second+splitGrace+time.Second, check(0, 1, false))
	})
	if err != nil {
		t.Fatal(err)
	}
}
