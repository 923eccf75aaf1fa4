package eventstream_test

import (
	"iter"
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/eventstream"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// A subscriber must receive each event in order, or have it reported as missed.
// It must receive no change of an unknown state, and must end with the latest
// state.
func TestSlowSubscriberEndsWithLatestState(t *testing.T) {
	type entry struct {
		number uint64 // of the event
		state  uint64 // version of the state, or 0 if the event carries none
		full   bool
		missed uint64
	}
	property.Check(t, func(t *rapid.T) {
		s := eventstream.New(eventstream.Config[entry]{
			Retain: func(e entry) bool { return e.state > 0 },
			Full:   func(e entry) entry { e.full = true; return e },
			Lagged: func(missed uint64) entry { return entry{missed: missed} },
		})
		var published, state uint64
		publish := func(isState bool) {
			published++
			e := entry{number: published}
			if isState {
				state++
				e.state = state
			}
			s.Publish(e)
		}
		publish(true)
		buffer := rapid.IntRange(1, 6).Draw(t, "buffer")
		next, stop := iter.Pull(s.Subscribe(t.Context(), buffer))
		defer stop()

		var seen, known, pending uint64 // pending events were missed after seen
		read := func() bool {
			e, ok := next()
			switch {
			case !ok:
				return false
			case e.missed > 0:
				// There may be two in a row, if more events were lost
				// meanwhile.
				pending, known = pending+e.missed, 0
				return true
			case e.full && e.number <= seen+pending:
				// The retained event is repeated after a gap.
			case e.number != seen+pending+1:
				t.Fatalf("event %d follows %d with %d missed", e.number, seen, pending)
			default:
				seen, pending = e.number, 0
			}
			if e.state > 0 {
				if !e.full && e.state != known+1 {
					t.Fatalf("received the change to state %d, but knows state %d", e.state, known)
				}
				known = e.state
			}
			return true
		}
		read() // subscribes
		for range rapid.IntRange(0, 60).Draw(t, "steps") {
			if seen < published && rapid.Bool().Draw(t, "read") {
				read()
			} else {
				publish(rapid.Bool().Draw(t, "is a state"))
			}
		}
		s.Close()
		for read() {
		}
		if seen+pending != published || known != state {
			t.Fatalf("ends with event %d + %d of %d and state %d of %d", seen, pending, published, known, state)
		}
	})
}
