package state

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// network is an owner's store and its copies on other nodes, with deltas in
// transit.
type network struct {
	owner     *Store
	stores    []*Store // the owner's store is the first
	inTransit []message
	removed   map[Slot]uint64 // the version of the last removal
}

type message struct {
	to    int
	delta Delta
}

func newNetwork(n int) *network {
	h := &network{removed: map[Slot]uint64{}}
	for range n {
		h.stores = append(h.stores, NewStore(Config{}))
	}
	h.owner = h.stores[0]
	return h
}

func (h *network) write(t *rapid.T) {
	count := rapid.IntRange(1, 4).Draw(t, "writes")
	changes := make([]Change, count)
	for i := range changes {
		key := ""
		field := rapid.Uint32Range(1, 3).Draw(t, "field")
		if field > 1 {
			key = rapid.SampledFrom([]string{"a", "b", "c", "d", "e"}).Draw(t, "key")
		}
		ch := set(field, key, string(make([]byte, rapid.SampledFrom([]int{0, 5, 40, 900}).Draw(t, "size")))+fmt.Sprint(h.owner.LatestVersion()))
		if rapid.IntRange(0, 2).Draw(t, "removes") == 0 {
			ch = remove(field, key)
		}
		ch.Priority = Priority(rapid.IntRange(0, 3).Draw(t, "priority"))
		ch.DropAfter = rapid.Uint32Range(0, 2).Draw(t, "drop")
		changes[i] = ch
	}
	out, err := h.owner.Write(changes, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, ch := range out {
		delete(h.removed, ch.Slot)
		if ch.Deleted {
			h.removed[ch.Slot] = ch.Version
		}
	}
}

// send sends the answer to another store's request, or recent changes.
func (h *network) send(t *rapid.T) {
	from := rapid.IntRange(0, len(h.stores)-1).Draw(t, "from")
	to := rapid.IntRange(1, len(h.stores)-1).Draw(t, "to")
	room := rapid.IntRange(MinRoom, 1200).Draw(t, "room")
	if rapid.Bool().Draw(t, "without request") {
		var d Delta
		if h.stores[from].DeltaSince(rapid.Uint64Range(0, h.owner.LatestVersion()).Draw(t, "since"), room, &d) {
			h.inTransit = append(h.inTransit, message{to, d})
		}
		return
	}
	r := h.stores[to].Request()
	r.Continuing = rapid.Bool().Draw(t, "continuing")
	deltas := answer(h.stores[from], r, room)
	for _, d := range deltas[:min(len(deltas), 16)] {
		h.inTransit = append(h.inTransit, message{to, d})
	}
}

// deliver delivers some deltas in any order. Some are lost, some are repeated.
func (h *network) deliver(t *rapid.T) {
	for range min(len(h.inTransit), rapid.IntRange(1, 8).Draw(t, "delivered")) {
		i := rapid.IntRange(0, len(h.inTransit)-1).Draw(t, "which")
		f := h.inTransit[i]
		if rapid.IntRange(0, 3).Draw(t, "repeated") > 0 {
			h.inTransit = slices.Delete(h.inTransit, i, i+1)
		}
		if rapid.IntRange(0, 4).Draw(t, "lost") > 0 {
			h.stores[f.to].Apply(&f.delta, nil)
		}
	}
}

// check fails if a contiguous version covers a change that the store does not
// have.
func (h *network) check(t *rapid.T) {
	for i, c := range h.stores {
		for r := range h.owner.registers.all() {
			s := r.Slot
			if mine := c.registers.get(&s); r.Version <= c.contiguous && (mine == nil || mine.compare(&r.Change) != 0) {
				if r.Deleted && r.Version <= c.gcVersion && mine == nil {
					continue // removed, and the tombstone collected
				}
				t.Fatalf("store %d has contiguous version %d and not %+v: %+v", i, c.contiguous, r.Change, mine)
			}
		}
		for mine := range c.registers.all() {
			s := mine.Slot
			if v := h.removed[s]; v > mine.Version && v <= c.contiguous && c.contiguous >= c.gcVersion {
				t.Fatalf("store %d has contiguous version %d and still %v of version %d, removed at %d", i, c.contiguous, s, mine.Version, v)
			}
		}
		bytes, tombstones, expiring := 0, 0, 0
		for r := range c.registers.all() {
			bytes += r.cost()
			if r.Deleted {
				tombstones++
			}
			if r.DropAfter > 0 {
				expiring++
			}
		}
		if bytes != c.bytes || tombstones != int(c.tombstoneCount) || expiring != int(c.expiringCount) {
			t.Fatalf("store %d counts %d bytes, %d tombstones and %d expiring contents, has %d, %d and %d; contiguous version %d, GC version %d",
				i, c.bytes, c.tombstoneCount, c.expiringCount, bytes, tombstones, expiring, c.contiguous, c.gcVersion)
		}
	}
}

// synchronise synchronises all stores with each other.
func (h *network) synchronise(t *rapid.T) {
	for range 2 * len(h.stores) {
		for i, c := range h.stores[1:] {
			c.Revive()
			from := rapid.IntRange(0, len(h.stores)-1).Draw(t, "source")
			pull(t, h.stores[from], c, 600)
			pull(t, h.stores[i], c, 600) // the store before it, which has the owner's changes in the end
		}
	}
}

func TestStoresConverge(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		h := newNetwork(4)
		actions := map[string]func(*rapid.T){
			"write": h.write, "send": h.send, "": h.check,
			"deliver": h.deliver,
			"collect": func(t *rapid.T) {
				h.owner.CollectTombstones(rapid.Uint64Range(0, h.owner.LatestVersion()).Draw(t, "collect"))
			},
			"prune": func(t *rapid.T) {
				c := h.stores[rapid.IntRange(1, 3).Draw(t, "pruned")]
				c.Prune(time.Duration(rapid.IntRange(0, 2).Draw(t, "dead"))*time.Second, nil)
				c.Revive()
			},
		}
		t.Repeat(actions)
		h.synchronise(t)
		h.check(t)
		for i, c := range h.stores {
			if !c.Equal(h.owner) || c.Hash() != h.owner.Hash() {
				t.Fatalf("store %d has contiguous version %d of %d, GC version %d of %d", i, c.contiguous, h.owner.contiguous, c.gcVersion, h.owner.gcVersion)
			}
		}
	})
}

// TestDeltasMergeInAnyOrder checks the condition for convergence: merging is
// commutative, associative and idempotent. This holds for any contents without
// a GC version.
func TestDeltasMergeInAnyOrder(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		deltas := make([]Delta, rapid.IntRange(1, 6).Draw(t, "deltas"))
		for i := range deltas {
			for range rapid.IntRange(0, 5).Draw(t, "changes") {
				ch := set(rapid.Uint32Range(1, 2).Draw(t, "field"), "", rapid.StringN(0, 2, 2).Draw(t, "value"))
				ch.Version = rapid.Uint64Range(1, 5).Draw(t, "version")
				if ch.Deleted = rapid.Bool().Draw(t, "deleted"); ch.Deleted {
					ch.Value = nil
				}
				deltas[i].Changes = append(deltas[i].Changes, ch)
			}
			deltas[i].From = rapid.Uint64Range(0, 6).Draw(t, "from")
			deltas[i].To = rapid.Uint64Range(0, 6).Draw(t, "to")
		}
		once, other := NewStore(Config{}), NewStore(Config{})
		for _, d := range deltas {
			once.Apply(&d, nil)
		}
		shuffled := rapid.Permutation(deltas).Draw(t, "order")
		for _, d := range append(shuffled, deltas[:len(deltas)/2]...) {
			other.Apply(&d, nil)
		}
		if !once.Equal(other) {
			t.Fatalf("in order: %+v, contiguous version %d; shuffled: %+v, contiguous version %d",
				slices.Collect(once.All()), once.contiguous, slices.Collect(other.All()), other.contiguous)
		}
	})
}

func TestDeltasFitTheirRoom(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		c := NewStore(Config{})
		for range rapid.IntRange(1, 20).Draw(t, "slots") {
			ch := set(rapid.Uint32Range(1, 40).Draw(t, "field"), rapid.StringN(0, 20, MaxKeyBytes).Draw(t, "key"),
				string(make([]byte, rapid.IntRange(0, 3000).Draw(t, "size"))))
			ch.Type = rapid.Uint32Range(1, 2).Draw(t, "type")
			write(t, c, ch)
		}
		room := rapid.IntRange(MinRoom, 2000).Draw(t, "room")
		other := NewStore(Config{})
		for _, d := range answer(c, Request{}, room) {
			if n := d.Size(); n > room {
				t.Fatalf("a delta takes %d bytes of %d", n, room)
			}
			other.Apply(&d, nil)
		}
		if !c.Equal(other) {
			t.Fatalf("contiguous version %d of %d", other.contiguous, c.contiguous)
		}
	})
}
