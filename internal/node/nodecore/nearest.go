package nodecore

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
)

// RoundTrip is that of hearsay.Node, for the members of a view.
func (m *Machine) RoundTrip(view *membership.View, id string) (time.Duration, bool) {
	member, ok := view.Get(id)
	if !ok || !member.Status.Live() {
		return 0, false
	}
	if id == view.Self {
		return 0, true
	}
	return m.Coordinator.RoundTrip(member)
}

// Nearest is that of hearsay.Node, for the members of a view.
func (m *Machine) Nearest(view *membership.View, k int, filter func(membership.Member) bool) []membership.Member {
	type candidate struct {
		id        string
		roundTrip time.Duration
	}
	var candidates []candidate
	for member := range view.Members() {
		if filter != nil && !filter(member) {
			continue
		}
		roundTrip, isKnown := m.Coordinator.RoundTrip(member)
		switch {
		case member.ID == view.Self:
			roundTrip = -1
		case !isKnown && member.Zone != m.cfg.Zone:
			roundTrip = math.MaxInt64
		}
		candidates = append(candidates, candidate{member.ID, roundTrip})
	}
	slices.SortFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.roundTrip, b.roundTrip), cmp.Compare(a.id, b.id))
	})
	nearest := make([]membership.Member, min(max(k, 0), len(candidates)))
	for i := range nearest {
		nearest[i], _ = view.Get(candidates[i].id)
	}
	return nearest
}
