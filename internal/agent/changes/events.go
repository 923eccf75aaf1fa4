package changes

import (
	"context"
	"iter"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/members"
)

// List is an event with the live members, sorted by ID. Each later Change leads on from it.
type List struct{ Members []members.Member }

// GossipEvent marks an event.
func (List) GossipEvent() {}

// Events yields the events of a node, as Node.Events does, and a Change for each change of a member. The first event is
// that of the node. With isListed, the second one is a List. A slow loop gets net changes, and loses none of them.
func Events(ctx context.Context, node *hearsay.Node, buffer int, isListed bool) iter.Seq[hearsay.Event] {
	return func(yield func(hearsay.Event) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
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
			if _, present := feed.TakeAll(); !yield(List{present}) {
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
