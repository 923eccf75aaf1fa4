package placement

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
)

// By mistake, a cluster can have two unrelated quorums, or groups. A member of the other group gets no locks from this
// member's group, and has other data. So each group has its own placement, in which the members of the other group count
// as not having opened it.
//
// Groups are told apart by their lineage: an ID that a group gets at its founding, and keeps through recoveries.

// isOfOtherGroup reports whether m and this member have both published a lineage, and the two differ.
func (s *Shards) isOfOtherGroup(m hearsay.Member) bool {
	own := s.ownLineage()
	if own == 0 || m.ID == s.self {
		return false
	}
	other := s.lease.service.LineageOf(m.ID, uint64(m.Generation))
	return other != 0 && other != own
}

// ownLineage returns the lineage that this member has published, or 0.
func (s *Shards) ownLineage() uint64 {
	if s.lease == nil {
		return 0
	}
	return s.lease.service.LineageOf(s.self, 0) // the generation is ignored for the node itself
}

// keepOneGroup deletes entries from the states of members, until each placement has only those of one group. It prefers the
// lineage own, and then the oldest. An entry without a quorum is part of every table. Both maps are by member ID.
func keepOneGroup(states map[string]*hearsayv1.PlacementState, lineages map[string]unlinked.Lineage, own unlinked.Lineage) {
	isPreferred := func(a, b unlinked.Lineage) bool {
		if a.ID == own.ID || b.ID == own.ID {
			return a.ID == own.ID
		}
		return cmp.Or(cmp.Compare(a.FoundedAt, b.FoundedAt), cmp.Compare(a.ID, b.ID)) < 0
	}
	isInGroup := func(id string, p *hearsayv1.PlacementSettings) bool {
		return lineages[id].ID != 0 && usesQuorum(p)
	}
	chosen := map[string]unlinked.Lineage{}
	for id, state := range states { // the order does not matter
		for name, p := range state.Placements {
			best, hasBest := chosen[name]
			isBest := !hasBest || isPreferred(lineages[id], best)
			if isInGroup(id, p) && isBest {
				chosen[name] = lineages[id]
			}
		}
	}
	for id, state := range states {
		maps.DeleteFunc(state.Placements, func(name string, p *hearsayv1.PlacementSettings) bool {
			return isInGroup(id, p) && lineages[id].ID != chosen[name].ID
		})
	}
}

// entryCursor tells for which members Shards.entryOf may have a new result, so that a reader need not visit all members
// after each change. Each reader has its own cursor.
type entryCursor struct {
	// cursor tracks the changes of the view and of member state.
	cursor replicas.Cursor
	// lineage is this member's lineage at the last call of advance. If it changes, any member may have changed sides.
	lineage uint64
}

// advance returns the sorted IDs of the members whose entry may have changed since the last call. It includes the members
// that have changed in sources, which are further replicas of member state.
func (c *entryCursor) advance(s *Shards, view *hearsay.View, sources ...any) []string {
	sources = append(sources, s.replica)
	if s.lease != nil {
		sources = append(sources, s.lease.service.Adverts())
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
