package placement

import (
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
)

// If a cluster has two unrelated groups, each has its own placement. A member of the other one gets no lock from this one, and has
// other data, so it counts as not having opened the placement.

// isOfOtherGroup reports whether a member and this one have announced unrelated groups.
func (s *Shards) isOfOtherGroup(m hearsay.Member) bool {
	own := s.ownLineage()
	if own == 0 || m.ID == s.self {
		return false
	}
	other := s.quorum.service.LineageOf(m.ID, uint64(m.Generation))
	return other != 0 && other != own
}

func (s *Shards) ownLineage() uint64 {
	if s.quorum == nil {
		return 0
	}
	return s.quorum.service.LineageOf(s.self, 0)
}

// entryCursor tells for which members entryOf may have another result.
type entryCursor struct {
	cursor  replicas.Cursor
	lineage uint64
}

// advance is replicas.Cursor.Advance for the inputs of entryOf, and for further replicas.
func (c *entryCursor) advance(s *Shards, view *hearsay.View, sources ...any) []string {
	sources = append(sources, s.replica)
	if s.quorum != nil {
		sources = append(sources, s.quorum.service.Adverts())
	}
	ids := c.cursor.Advance(view, sources...)
	lineage := s.ownLineage()
	if lineage == c.lineage {
		return ids
	}
	c.lineage = lineage
	for m := range view.Members() {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
