package topic

import (
	"context"
	"sync/atomic"
)

// Publisher publishes to one topic from one node. [Topic.Publisher] returns it. It is safe for concurrent use.
type Publisher[T any] struct {
	// topic encodes the values, and gives errors its name.
	topic Topic[T]
	// outbox numbers, queues and sends the messages. All publishers of the topic on this node share it.
	outbox *outbox
	// flushed is the number of the last message that Flush has reported as delivered or lost. It starts at the last message from
	// before this publisher, so that Flush reports no older loss.
	flushed atomic.Uint64
}

// Publish queues a copy of a value for all subscribers, and never waits. nil is the empty value. If the queue is
// full, its oldest messages are dropped, and the subscribers that lack them get a notice.
//
// The error matches hearsay.ErrTooLarge for more than [MaxBytes], and hearsay.ErrClosed once the node leaves or has
// stopped. Publish also refuses a value that subscribers could not decode, such as one with a string that is not UTF-8.
// After an error, nothing is published, and nobody gets a notice.
func (p *Publisher[T]) Publish(value *T) error {
	if value == nil {
		value = new(T)
	}
	record, err := p.topic.codec.encode(value)
	if err == nil {
		err = p.outbox.publish(record)
	}
	if err != nil {
		return p.topic.failure("publish", err)
	}
	return nil
}

// Flush waits until the node has joined and found the subscribers, and each live one has queued the messages that
// were published before the call. A node that leaves flushes by itself.
//
// It returns an error if ctx is done or the node stops first, if the node has lost contact with its cluster, or if a
// message since the previous Flush was given up. Other subscribers may still have received it.
func (p *Publisher[T]) Flush(ctx context.Context) error {
	since := p.flushed.Load()
	head, err := p.outbox.flush(ctx)
	if err == nil {
		p.flushed.Store(head)
		err = p.outcome(since)
	}
	if err != nil {
		return p.topic.failure("flush", err)
	}
	return nil
}

// outcome returns an error if a subscriber may lack a message with a number above since.
func (p *Publisher[T]) outcome(since uint64) error {
	h := p.outbox.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	return p.outbox.lossAfter(since)
}
