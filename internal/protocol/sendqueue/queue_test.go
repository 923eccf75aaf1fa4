package sendqueue

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// The queue behaves like a map with the number of sends of each update.
func TestLeastSentUpdatesGoFirst(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		q := New()
		sends := map[ID]int{}
		const limit = 5
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			id := ID{Subject: rapid.Uint64Range(1, 30).Draw(t, "subject")}
			switch rapid.IntRange(0, 3).Draw(t, "kind") {
			case 0, 1:
				q.Add(id, 0, false)
				sends[id] = 0
			case 2:
				q.Drop(id)
				delete(sends, id)
			default:
				fits := rapid.IntRange(0, 8).Draw(t, "fits")
				least := 0
				q.Begin(limit, limit)
				seen := map[ID]bool{}
				for range fits {
					r := q.Take()
					if r == nil {
						break
					}
					if seen[r.ID] || r.Sends < least {
						t.Fatalf("%v is returned again or out of order", r.ID)
					}
					least = r.Sends
					if want, ok := sends[r.ID]; !ok || want != r.Sends {
						t.Fatalf("%v: sent %d times, want %d, known %v", r.ID, r.Sends, want, ok)
					}
					seen[r.ID] = true
					if r.IsSent = rapid.Bool().Draw(t, "fits"); r.IsSent {
						if sends[r.ID]++; sends[r.ID] == limit {
							delete(sends, r.ID)
						}
					}
				}
				q.End()
			}
			if q.Len() != len(sends) {
				t.Fatalf("%d updates, want %d", q.Len(), len(sends))
			}
		}
		if q.slotCount > 2*q.Len()+64 {
			t.Fatalf("%d slots for %d updates", q.slotCount, q.Len())
		}
	})
}

func TestUrgentUpdatesGoFirst(t *testing.T) {
	q := New()
	q.Add(ID{Subject: 1}, 0, false)
	q.Add(ID{Subject: 2}, 0, true)
	for range 4 {
		q.Begin(9, 9)
		r := q.Take()
		if r.ID.Subject != 2 {
			t.Fatalf("%v before the urgent one", r.ID)
		}
		r.IsSent = true
		q.End()
	}
}

func TestQueueReleasesTheMemoryOfABurst(t *testing.T) {
	q := New()
	for i := range uint64(10 * maxReusedUpdates) {
		q.Add(ID{Subject: i + 1}, 0, false)
	}
	for q.Len() > 0 {
		q.Begin(2, 2)
		for u := q.Take(); u != nil; u = q.Take() {
			u.IsSent = true
		}
		q.End()
	}
	slots := 0
	for _, level := range q.levels {
		slots = max(slots, cap(level.queue))
	}
	if len(q.free) > maxReusedUpdates || q.slotCount != 0 || slots > maxReusedUpdates {
		t.Errorf("the empty queue has memory for %d updates and %d slots", len(q.free), slots)
	}
	q.Add(ID{Subject: 1}, 0, false)
	q.Begin(2, 2)
	if u := q.Take(); u == nil || u.ID.Subject != 1 {
		t.Error("the queue does not return an update after a burst")
	}
}
