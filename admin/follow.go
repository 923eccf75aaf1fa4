package admin

import (
	"context"
	"errors"
	"iter"

	"github.com/hearsay-gossip/hearsay"
)

// Events returns an iterator over the events of the node, like Node.Events. The
// first event is a full TopologyUpdated, and another one follows each Lagged.
// Each TopologyUpdated has the complete View. A MemberChanged reports each change
// of a member with its roles and labels.
//
// The loop stops when ctx is done. If the node has stopped, the last event is Ended. An
// error comes with a zero Event and ends the loop.
func (c *Client) Events(ctx context.Context) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		err := readEvents(readLines[Event](ctx, c, "/v1/events", nil), func(e Event) bool { return yield(e, nil) })
		if err != nil && ctx.Err() == nil {
			yield(Event{}, err)
		}
	}
}

// readEvents calls yield with each event of a stream. It completes the views.
func readEvents(lines iter.Seq2[Event, error], yield func(Event) bool) error {
	var views hearsay.ViewBuilder
	for e, err := range lines {
		if err != nil {
			return err
		}
		if update, ok := e.Event.(hearsay.TopologyUpdated); ok {
			update.View = views.Apply(update)
			if update.View == nil {
				return errors.New("admin: the stream does not begin with a full topology update")
			}
			e.Event = update
		}
		if !yield(e) {
			return nil
		}
		if _, isEnd := e.Event.(Ended); isEnd {
			return nil
		}
	}
	return ErrDisconnected
}
