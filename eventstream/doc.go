// Package eventstream passes events from publishers that must never block to
// subscribers that may be slow.
//
//	stream := eventstream.New(eventstream.Config[string]{})
//	go func() {
//		for event := range stream.Subscribe(ctx, 64) {
//			fmt.Println(event)
//		}
//	}()
//	stream.Publish("hello")
//
// # Order and loss
//
// Each subscriber has its own ring buffer. It receives all events in the order
// of publishing as long as it is fast enough. When its buffer is full, it loses
// the oldest event; other subscribers are not affected. A subscriber that never
// reads costs the memory of its buffer.
//
// # State and changes
//
// Some events are changes of a state, for example "member c has left". They are
// useless to a subscriber that does not know the state before. A Config can
// solve this. Its function Retain selects the events that carry the state. Its
// function Full converts a retained event into an event that describes the
// whole state.
//
// The stream then begins every subscription with a full event, and sends
// another one after every gap. The following loop is therefore correct, however
// late it begins and however slow it is:
//
//	for event := range stream.Subscribe(ctx, 64) {
//		switch e := event.(type) {
//		case Update:
//			if e.Full {
//				clear(table)
//			}
//			apply(table, e)
//		case Lagged:
//			log.Warn("events missed", "count", e.Missed)
//		}
//	}
//
// # Concurrency
//
// All methods are safe for concurrent use. The body of a loop and the functions
// of a Config may call them too. A stream has no goroutine, and no lock is held
// while it calls a function of the user. Publish allocates nothing, apart from
// what these functions allocate.
package eventstream
