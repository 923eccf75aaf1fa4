package placement

import (
	"slices"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// LastGoodTable returns the table for routing requests that do not use the node's transport. It equals
// [Shards.Table] unless the view is stale and the node does not take over. In that case unreachable members remain
// owners, as in hearsay.View.LastGood, and every call recomputes the table. It says nothing about leases.
//
// With Config.Quorum, a node takes over while it reaches most voters. Without it, only the lower ID of two members does.
func (s *Shards) LastGoodTable() *Table {
	s.update(ifChanged) // the caller may have seen a current view that the placement has not read yet
	current := s.current.Load()
	view, isOld := routingView(s.node, s.takesOver)
	if !isOld || current.isLast {
		return current.Table
	}
	s.updating.Lock() // the filter runs in one goroutine at a time
	defer s.updating.Unlock()
	return tableIn(view, s.node, s.config, func(m hearsay.Member) *hearsayv1.PlacementState {
		state, _ := s.replica.Of(m.ID)
		return state
	})
}

// tableIn computes the table for view from scratch. view may be an earlier one, with members that the node now considers
// dead. The filter gets the last metadata that such members have published.
func tableIn(view *hearsay.View, node hearsay.AnyNode, config Config, stateOf stateOf) *Table {
	if accept := config.Filter.Accept; accept != nil {
		config.Filter.Accept = func(c Candidate) bool {
			if last, ok := node.Metadata().Of(c.ID); ok {
				c.Metadata = last
			}
			return accept(c)
		}
	}
	self, _ := node.View().Get(view.Self)
	stateOfOwner := func(m hearsay.Member) *hearsayv1.PlacementState {
		if m.ID == self.ID && self.Status == hearsay.StatusDead {
			return nil // the node knows that others have taken its shards
		}
		return stateOf(m)
	}
	// This Shards never runs. It has only the fields that readAll uses.
	s := &Shards{node: node, config: config}
	return newTable(config.Shards, config.Copies, s.readAll(view, stateOfOwner), nil)
}

// routingView returns the view whose members probably own the shards. That is the node's present view, unless the node is
// cut off: then it is View.LastGood, and isOld is true. The present view of a node that takes over from silent members counts
// even if it is stale.
func routingView(node hearsay.AnyNode, takesOver func(stale *hearsay.View) bool) (view *hearsay.View, isOld bool) {
	view = node.View()
	if view.Freshness != hearsay.FreshnessStale || takesOver(view) {
		return view, false
	}
	return view.LastGood(), true
}

func (s *Shards) takesOver(stale *hearsay.View) bool {
	if s.lease != nil {
		return s.lease.isValid()
	}
	return winsTie(stale)
}

// winsTie reports whether the node is the first of two members. Either has a stale view without the other, although neither is
// a minority. In a larger cluster, the view of the larger side, or of an exact half, stays current.
func winsTie(stale *hearsay.View) bool {
	good := stale.LastGood()
	if good.Len() != 2 {
		return false
	}
	return slices.Collect(good.Members())[0].ID == stale.Self
}
