package sharded

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Two members restart with their disks, one after the other. Neither knows the last requests for a key.
func TestLaterRestartProlongsTheDoubtAboutAKey(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, shards: 1, wrap: disks{}.wrap})
	c.must("PUT", c.Node("n0"), "a", "x")
	var known applied
	for _, n := range c.Nodes()[:2] {
		n.Restart()
		known.merge(c.services[n.ID()].all[0].applied.encode(0), n.Now())
		c.run(10 * time.Second)
	}
	now := c.Node("n0").Now()
	if known.expire(now.Add(-15 * time.Second)); len(known.times) != 1 || known.times[wire.Key("a")] == 0 {
		t.Errorf("10 s after the second restart, the requests are %v", known.times)
	}
	if known.expire(now); len(known.times) > 0 {
		t.Errorf("in the end, they are %v", known.times)
	}
}
