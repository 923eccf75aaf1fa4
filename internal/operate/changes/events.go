package changes

import (
	"context"
	"iter"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// List is an event with the live members, sorted by ID. Each later Change leads on from it.
type List struct {
	Members []members.Member
	// Freshness is stale if these are the last good members.
	Freshness hearsay.Freshness
}

// GossipEvent marks an event.
func (List) GossipEvent() {}

// Events yields the events of a node, as Node.Events does, and a Change for each change of a member. The first event is
// that of the node. With isListed, the second one is a List. A slow loop gets net changes, and loses none of them.
//
// A List claims to be complete, so a loop with isListed gets nothing while the view is pending. Any other begins at once.
func Events(ctx context.Context, node *hearsay.Node, buffer int, isListed bool) iter.Seq[hearsay.Event] {
	return func(yield func(hearsay.Event) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var followed hearsay.AnyNode = node
		if !isListed {
			followed = neverPending{node}
		}
		feed, err := follow(ctx, &Feed{node: followed, net: Net{reportsUnreachable: true}})
		if err != nil { // ctx or the node has stopped
			node.Events(ctx, buffer)(yield)
			return
		}
		events := forward(ctx, node.Events(ctx, buffer))
		if first, ok := <-events; !ok || !yield(first) {
			return
		}
		if isListed {
			if _, present := feed.TakeAll(); !yield(present) {
				return
			}
		}
		for {
			select {
			case event, ok := <-events:
				if !ok || !yield(event) {
					return
				}
			case <-feed.Ready():
				for _, c := range feed.Take() {
					if !yield(c) {
						return
					}
				}
			}
		}
	}
}

// neverPending is a node that has rosters from its start, for a reader that takes only their changes.
type neverPending struct{ hearsay.AnyNode }

// Views yields each pending view as a current one.
func (n neverPending) Views(ctx context.Context) iter.Seq[*hearsay.View] {
	return func(yield func(*hearsay.View) bool) {
		for view := range n.AnyNode.Views(ctx) {
			if view.Freshness == hearsay.FreshnessPending {
				view = new(*view)
				view.Freshness = hearsay.FreshnessCurrent
			}
			if !yield(view) {
				return
			}
		}
	}
}

// forward returns a channel with the events of an iterator that ends with ctx.
func forward(ctx context.Context, events iter.Seq[hearsay.Event]) <-chan hearsay.Event {
	c := make(chan hearsay.Event)
	go func() {
		defer close(c)
		for event := range events {
			select {
			case c <- event:
			case <-ctx.Done():
				return
			}
		}
	}()
	return c
}
