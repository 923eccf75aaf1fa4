package eventstream

import (
	"context"
	"iter"
	"sync"
)

const (
	// DefaultBuffer is the buffer size of a subscriber, in events, if the
	// requested size is less than 1.
	DefaultBuffer = 256
	// maxBuffer is the greatest buffer size of a subscriber, in events.
	maxBuffer = 1 << 20
)

// Config contains optional functions of a stream. With the zero Config, a
// subscription begins with the next event, and missed events are not reported.
//
// The functions run on the goroutines that publish and subscribe. They may use
// the stream, which holds no lock during the call.
type Config[E any] struct {
	// Retain reports whether an event carries the state. The stream retains the
	// last such event and begins each subscription with it. Without Retain, no
	// event is retained.
	Retain func(E) bool
	// Full converts a retained event into an event that describes the whole
	// state, so that the subscriber needs no earlier event. It is called for
	// the first event of a subscription, and for the first event with state
	// after a gap. It runs on the subscriber's goroutine. Without Full, these
	// events are delivered unchanged.
	Full func(E) E
	// Reduce returns what Full needs of a retained event. The stream retains that
	// instead, so that a long list of changes does not stay in memory. Without
	// Reduce, it retains the event itself.
	Reduce func(E) E
	// Lagged returns the event that reports a number of missed events, at least
	// 1. Without Lagged, missed events are not reported.
	Lagged func(missed uint64) E
}

// Stream passes events from any number of publishers to any number of
// subscribers. Its methods are safe for concurrent use.
type Stream[E any] struct {
	cfg Config[E]

	mu          sync.Mutex
	subscribers []*subscriber[E]
	retained    E
	hasRetained bool
	isClosed    bool
	missed      uint64
}

// New returns an open stream without subscribers.
func New[E any](cfg Config[E]) *Stream[E] { return &Stream[E]{cfg: cfg} }

// Publish passes the events to all current subscribers, in order. It never
// blocks on a subscriber and allocates nothing. Its time is proportional to the
// number of subscribers. A subscriber with a full buffer loses its oldest
// event. After Close, Publish does nothing.
func (s *Stream[E]) Publish(events ...E) {
	for _, e := range events {
		s.publish(e)
	}
}

func (s *Stream[E]) publish(e E) {
	retain := s.cfg.Retain != nil && s.cfg.Retain(e)
	retained := e
	if retain && s.cfg.Reduce != nil {
		retained = s.cfg.Reduce(e)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return
	}
	if retain {
		s.retained, s.hasRetained = retained, true
	}
	for _, sub := range s.subscribers {
		if !sub.push(e) {
			s.missed++
		}
	}
}

// Subscribe returns a sequence of the events that are published after the
// caller begins to range over it. Each range is a separate subscription. If
// there is a retained event, the subscription begins with it, converted by
// Config.Full. No event is missing or repeated after it.
//
// buffer is the number of events that can wait while the body of the loop runs:
// up to 1,048,576, or DefaultBuffer if it is less than 1. When the buffer is
// full, the oldest events are lost. The loop then receives, in this order:
//
//  1. the event of Config.Lagged;
//  2. the remaining events, the first one with state converted by Config.Full;
//  3. the retained event, converted, if no remaining event has state.
//
// The loop exits at once when ctx is done. After Close it exits when it has received all
// earlier events. No goroutine and no memory remain.
func (s *Stream[E]) Subscribe(ctx context.Context, buffer int) iter.Seq[E] {
	if buffer < 1 {
		buffer = DefaultBuffer
	}
	buffer = min(buffer, maxBuffer)
	return func(yield func(E) bool) {
		sub := s.add(buffer)
		if sub == nil {
			return
		}
		defer s.remove(sub)
		for ctx.Err() == nil {
			switch e, progress := s.next(sub); progress {
			case delivered:
				if !yield(e) {
					return
				}
			case idle:
				select {
				case <-sub.signal:
				case <-ctx.Done():
				}
			case ended:
				return
			}
		}
	}
}

// Close closes all subscriptions after they have received the published events.
// It does not wait for them. Further calls do nothing.
func (s *Stream[E]) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isClosed = true
	for _, sub := range s.subscribers {
		sub.wake()
	}
}

// Stats are the counters of a stream.
type Stats struct {
	// Subscribers is the current number of subscriptions.
	Subscribers int
	// Missed counts the events that subscribers have lost since New. An event
	// that two subscribers have lost counts twice.
	Missed uint64
}

// Stats returns the stream's counters. It also works after Close.
func (s *Stream[E]) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Stats{Subscribers: len(s.subscribers), Missed: s.missed}
}
