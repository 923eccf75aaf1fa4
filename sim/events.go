package sim

import (
	"context"
	"iter"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/state/replica"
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

// OnEvent calls handle for each event of the node from now on, after the step that has published it. handle cannot
// wait, and is not called after a crash. OnEvent does nothing if the node does not run.
//
// Deprecated: Range over Node.Events in a function started by Node.Go. That also works on a real node.
func (n *Node) OnEvent(handle func(hearsay.Event)) {
	if p := n.process; p != nil {
		queue := p.subscribe()
		p.addHandler(func() bool {
			hasEvent := queue.hasEvent()
			if hasEvent {
				handle(queue.take())
			}
			return hasEvent
		})
	}
}

// OnChange calls handle for each change of a replica that is attached to the node, like a loop over the replica's
// Changes. OnChange does nothing if the node does not run.
//
// Deprecated: Range over the replica's Changes in a function started by Node.Go. That also works on a real node.
func OnChange[M any, F ~uint32](n *Node, r *replica.Replica[M, F], handle func(replica.Change[M, F])) {
	if p := n.process; p != nil {
		next, _ := r.Follow() // ends when the process closes the replica
		p.addHandler(func() bool {
			change, ok := next()
			if ok {
				handle(change)
			}
			return ok
		})
	}
}

func (p *process) addHandler(handleNext func() bool) {
	p.handlers = append(p.handlers, handleNext)
	p.markReady()
}
