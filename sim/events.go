package sim

import (
	"context"
	"iter"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/gossiper"
)

// Events returns the events of the node, as the method of hearsay.Node does. Range over them in a function started
// by Node.Go. No event is ever lost, so buffer has no effect, and there are no Lagged events.
func (n *Node) Events(ctx context.Context, buffer int) iter.Seq[hearsay.Event] {
	return func(yield func(hearsay.Event) bool) {
		p := n.process
		if p == nil {
			return
		}
		queue := p.subscribe()
		defer func() {
			p.eventQueues = slices.DeleteFunc(p.eventQueues, func(q *eventQueue) bool { return q == queue })
		}()
		for ctx.Err() == nil && (queue.hasEvent() || n.awaitInLoop(ctx, queue.hasEvent) == nil) && yield(queue.take()) {
		}
	}
}

// eventQueue has the events that wait for one subscriber.
type eventQueue struct{ events []hearsay.Event }

// subscribe returns a queue that begins with the whole view.
func (p *process) subscribe() *eventQueue {
	queue := &eventQueue{[]hearsay.Event{gossiper.FullUpdate(hearsay.TopologyUpdated{View: p.node.View()})}}
	p.eventQueues = append(p.eventQueues, queue)
	return queue
}

func (q *eventQueue) hasEvent() bool { return len(q.events) > 0 }

func (q *eventQueue) take() hearsay.Event {
	event := q.events[0]
	q.events = q.events[1:]
	return event
}

// Views returns the views of the node, as the method of hearsay.Node does. Range over them in a function started
// by Node.Go.
func (n *Node) Views(ctx context.Context) iter.Seq[*hearsay.View] {
	if n.machine == nil {
		return func(func(*hearsay.View) bool) {}
	}
	return n.machine.Views(ctx)
}
