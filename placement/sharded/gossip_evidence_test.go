package sharded

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// A member has had a lapse, and knows of no accusation. Those that knew of one may have restarted.
func TestLapseCountsIfMostMembersHaveRestarted(t *testing.T) {
	for restarts, want := range []bool{false, false, true} {
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 1})
		n, s := c.Node("n2"), deathEvidence{}
		s.follow(&topology{now: n.Now(), self: n.ID(), view: n.View(), isInContact: true})
		for _, other := range c.Nodes()[:restarts] {
			other.Restart()
		}
		c.run(10 * time.Second)
		if lapses, got := s.follow(&topology{now: n.Now(), self: n.ID(), view: n.View(), isInContact: true, lapses: 1}); got != want || lapses != 0 {
			t.Errorf("after %d restarts of 4 members, it may have died: %v", restarts, got)
		}
	}
}
