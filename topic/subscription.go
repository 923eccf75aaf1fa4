package topic

import "context"

// delivery is a message for a subscription. The zero value is a notice.
type delivery struct {
	sender string
	record record
}

func (d delivery) isNotice() bool { return d.sender == "" }

// subscription is the queue of one loop over messages.
type subscription struct {
	hub   *hub
	topic string
	queue []delivery
	bytes int
	// ready has a signal when the queue has become non-empty.
	ready chan struct{}
}

// push queues a delivery. A notice replaces all of a full queue, so that the reader catches up. The caller holds the
// hub's mutex.
func (s *subscription) push(d delivery) {
	if s.bytes+d.record.cost() > maxQueueBytes {
		s.hub.reportOverflow(s.topic)
		s.queue, s.bytes = nil, 0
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
	default:
	}
}

// next waits for a delivery. It returns false when ctx is done or the node has stopped.
func (s *subscription) next(ctx context.Context) (delivery, bool) {
	for ctx.Err() == nil {
		if d, ok := s.pop(); ok {
			return d, true
		}
		if s.hub.node.WaitSignal(ctx, s.ready) != nil {
			break
		}
	}
	return delivery{}, false
}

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
