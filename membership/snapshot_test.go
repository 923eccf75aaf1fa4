package membership

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/suspicion"
)

// An imported node has heard the members of the snapshot. So all nodes agree on the six that
// confirm a suspicion, and only later members may be invented.
func TestImportedNodeHasHeardAllMembers(t *testing.T) {
	const n = 40
	c := newCluster(t, 1)
	s := snapshotOf(t, c, n, 0, 0)
	for i := range n {
		c.imported(c.config(i), s)
	}
	for _, suspect := range c.nodes {
		confirmers := 0
		for _, other := range c.nodes {
			if other != suspect && suspicion.IsConfirmer(other.table, other.table.LookupID(suspect.cfg.ID)) {
				confirmers++
			}
		}
		if confirmers != 6 {
			t.Errorf("%d nodes confirm suspicions of %s, want 6", confirmers, suspect.cfg.ID)
		}
	}
	first := c.nodes[0]
	c.hearsay(first, c.nodes[1], recordOf("invented", 1))
	if e := first.table.LookupID("invented"); e == nil || !first.table.IsDoubted(e) {
		t.Error("a member that was never heard is not in doubt")
	}
}
