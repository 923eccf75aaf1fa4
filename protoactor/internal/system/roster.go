package system

import (
	"context"
	"iter"

	"github.com/hearsay-gossip/hearsay"
)

// Rosters is hearsay.Rosters, except that a stale view keeps no silent members. Each actor has one place, so the actors of
// a dead member in the list would run nowhere, as after a crash of one of two members.
func Rosters[M any](ctx context.Context, node hearsay.AnyNode, replica hearsay.RosterReplica[M]) (iter.Seq[*hearsay.RosterView[M]], error) {
	return hearsay.Rosters(ctx, neverStale{node}, replica)
}

type neverStale struct{ hearsay.AnyNode }

// Views yields stale views as current ones.
func (n neverStale) Views(ctx context.Context) iter.Seq[*hearsay.View] {
	return func(yield func(*hearsay.View) bool) {
		for view := range n.AnyNode.Views(ctx) {
			if view.Freshness == hearsay.FreshnessStale {
				view = new(*view)
				view.Freshness = hearsay.FreshnessCurrent
			}
			if !yield(view) {
				return
			}
		}
	}
}
