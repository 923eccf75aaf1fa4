package sim

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/membership"
	"pgregory.net/rapid"
)

func TestAgendaEqualsLinearSearch(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		nodes := rapid.IntRange(1, 20).Draw(t, "nodes")
		var a agenda[int]
		entries := make([]entry[int], nodes)
		for i := range entries {
			entries[i] = entry[int]{order: uint64(i), value: i}
		}
		reference := map[int]membership.Instant{}
		for range rapid.IntRange(0, 200).Draw(t, "steps") {
			if len(reference) > 0 && rapid.Bool().Draw(t, "pop") {
				want := -1
				for node, due := range reference {
					if want < 0 || due < reference[want] || due == reference[want] && node < want {
						want = node
					}
				}
				if next := a.next(); next != reference[want] {
					t.Fatalf("next is %d, want %d", next, reference[want])
				}
				if got := a.pop(); got != want {
					t.Fatalf("popped %d, want %d", got, want)
				}
				delete(reference, want)
				continue
			}
			node := rapid.IntRange(0, nodes-1).Draw(t, "node")
			due := membership.Instant(rapid.Int64Range(0, 10).Draw(t, "due"))
			if rapid.IntRange(0, 4).Draw(t, "never") == 0 {
				due = membership.Never
			}
			a.set(&entries[node], due)
			if delete(reference, node); due != membership.Never {
				reference[node] = due
			}
		}
		if len(reference) == 0 && a.next() != membership.Never {
			t.Fatalf("the next instant of an empty agenda is %d", a.next())
		}
	})
}

func TestTimelineKeepsOrderOfOneInstant(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		type faultAt struct {
			at   membership.Instant
			name string
		}
		var line timeline
		count := rapid.IntRange(0, 50).Draw(t, "faults")
		for i := range count {
			line.add(membership.Instant(rapid.Int64Range(0, 5).Draw(t, "at")), Fault{Name: string(rune('A' + i))})
		}
		last := faultAt{at: -1}
		for range count {
			at := line.next()
			got := faultAt{at, line.pop().Name}
			if got.at < last.at || got.at == last.at && got.name < last.name {
				t.Fatalf("%v comes after %v", got, last)
			}
			last = got
		}
		if line.next() != membership.Never {
			t.Fatal("the timeline is not empty at the end")
		}
	})
}

func TestClockReachesDeadlinesOnTime(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		now := membership.Instant(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "start"))
		c := newClock(now)
		for range rapid.IntRange(0, 5).Draw(t, "changes") {
			now = now.Add(time.Duration(rapid.Int64Range(0, int64(time.Minute)).Draw(t, "wait")))
			before := c.local(now)
			if rapid.Bool().Draw(t, "jump") {
				by := time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "by"))
				c.jump(now, by)
				if got := c.local(now); got != before.Add(by) {
					t.Fatalf("after a jump of %v the clock reads %d, want %d", by, got, before.Add(by))
				}
			} else {
				c.setRate(now, rapid.Float64Range(0.5, 2).Draw(t, "rate"))
				if got := c.local(now); got != before {
					t.Fatalf("a new rate moved the clock from %d to %d", before, got)
				}
			}
		}
		deadline := c.local(now).Add(time.Duration(rapid.Int64Range(1, int64(time.Minute)).Draw(t, "deadline")))
		due := c.virtual(deadline)
		if due <= now {
			t.Fatalf("the deadline %d is due at %d, not after %d", deadline, due, now)
		}
		if got := c.local(due); got < deadline {
			t.Fatalf("at %d the clock reads %d, before the deadline %d", due, got, deadline)
		}
	})
}
