package hearsaymemberlist

import (
	"context"
	"iter"

	"github.com/hearsay-gossip/hearsay"
)

// undoubting is a node that calls each of its views current. Its rosters then come at once, and keep no silent members, as
// the programs of memberlist expect.
type undoubting struct{ hearsay.AnyNode }

// Views implements hearsay.AnyNode.
func (n undoubting) Views(ctx context.Context) iter.Seq[*hearsay.View] {
	return func(yield func(*hearsay.View) bool) {
		for view := range n.AnyNode.Views(ctx) {
			current := *view
			current.Freshness = hearsay.FreshnessCurrent
			if !yield(&current) {
				return
			}
		}
	}
}
