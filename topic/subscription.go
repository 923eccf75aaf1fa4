package topic

import "context"

// delivery is an entry in the queue of a subscription. The zero value is a notice, which says that messages may have been missed.
type delivery struct {
	// sender is the node ID of the publisher.
	sender string
	// record is the message, which the reader has yet to decode.
	record record
}

func (d delivery) isNotice() bool { return d.sender == "" }

// subscription is the bounded queue behind one call of Topic.Subscribe. The topic's inbox pushes into it without waiting, and the
// application's loop reads it with next. So a slow reader delays nobody else.
type subscription struct {
	// hub has the mutex that guards queue and bytes.
	hub   *hub
	topic string
	// queue has the unread deliveries, the oldest first. It never has two notices in a row.
	queue []delivery
	// bytes is the sum of record.cost over the queue. It is at most maxQueueBytes.
	bytes int
	// ready wakes the reader after a push. It buffers one signal.
	ready chan struct{}
}

// push queues a delivery. If the queue is full, it first replaces all entries by one notice, so that the reader catches up. The
// caller holds hub.mu.
func (s *subscription) push(d delivery) {
	// The cost of a record is its size in bytes plus a fixed overhead.
	if s.bytes+d.record.cost() > maxQueueBytes {
		s.hub.reportOverflow(s.topic)
		s.queue = nil
		s.bytes = 0
		s.push(delivery{})
	}
	if d.isNotice() && len(s.queue) > 0 && s.queue[len(s.queue)-1].isNotice() {
		return
	}
	s.queue = append(s.queue, d)
	s.bytes += d.record.cost()
	s.hub.countDelivery(d)
	select {
	case s.ready <- struct{}{}:
	default: // a signal is waiting already
	}
}

// next waits for a delivery. It returns false when ctx is done or the node has stopped.
func (s *subscription) next(ctx context.Context) (delivery, bool) {
	for ctx.Err() == nil {
		if d, ok := s.pop(); ok {
			return d, true
		}
		if err := s.hub.node.WaitSignal(ctx, s.ready); err != nil {
			break
		}
	}
	return delivery{}, false
}

// pop removes the oldest delivery without waiting. It returns false if the queue is empty, and then frees the queue's memory.
func (s *subscription) pop() (delivery, bool) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if len(s.queue) == 0 {
		s.queue = nil
		return delivery{}, false
	}
	d := s.queue[0]
	s.queue[0] = delivery{}
	s.queue = s.queue[1:]
	s.bytes -= d.record.cost()
	return d, true
}
