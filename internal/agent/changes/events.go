package changes

import (
	"context"
	"iter"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/members"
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
// While the view is pending, a loop with isListed gets nothing. Any other gets the events of the node at once, and each
// member as joined when that wait ends.
func Events(ctx context.Context, node *hearsay.Node, buffer int, isListed bool) iter.Seq[hearsay.Event] {
	return func(yield func(hearsay.Event) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		if !isListed && node.View().Freshness == hearsay.FreshnessPending {
			yieldFromPending(ctx, node, buffer, yield)
			return
		}
		feed, err := Follow(ctx, node, members.Filter{})
		if err != nil { // ctx or the node has ended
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
		yieldBoth(events, feed, yield)
	}
}

// yieldFromPending is Events for a node that has no roster yet.
func yieldFromPending(ctx context.Context, node *hearsay.Node, buffer int, yield func(hearsay.Event) bool) {
	events := forward(ctx, node.Events(ctx, buffer))
	for event := range events {
		if !yield(event) {
			return
		}
		if update, ok := event.(hearsay.TopologyUpdated); !ok || update.View.Freshness == hearsay.FreshnessPending {
			continue
		}
		feed, err := Follow(ctx, node, members.Filter{})
		if err != nil {
			continue // ctx or the node has ended, and the last events follow
		}
		_, present := feed.TakeAll()
		for _, m := range present.Members {
			if !yield(Change{Kinds: []string{Joined}, Member: m}) {
				return
			}
		}
		yieldBoth(events, feed, yield)
		return
	}
}

// yieldBoth yields events and the changes of a feed, until the events end.
func yieldBoth(events <-chan hearsay.Event, feed *Feed, yield func(hearsay.Event) bool) {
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
