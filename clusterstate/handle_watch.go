package clusterstate

import (
	"cmp"
	"container/heap"
	"context"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// This file implements the methods Changes and Batches of the handles in handle.go. Writers keep no queue for watchers.
// Each loop remembers the immutable snapshot that it has last seen, sleeps until that is outdated, and yields the
// difference to the newest snapshot. Values also change by expiring, so the loop keeps a heap of expiry times as well.

// Change is the new state of a key.
type Change[K comparable, V any] struct {
	// Key is the key that has changed.
	Key K
	// Value is its new value.
	Value V
	// Removed reports whether the key was deleted or has expired. Value is then the zero value.
	Removed bool
}

// clockCheck is the longest sleep of a watch that has entries with an expiry. Timers do not notice when the cluster time
// jumps.
const clockCheck = time.Second

// watch is the state of one loop over the changes of a field. Only the loop's goroutine uses it.
type watch[K comparable, V any] struct {
	field *field[V]
	// prefix is the beginning of all watched keys, in their encoding.
	prefix string
	// decodeKey decodes a key, and returns false if it is invalid or filtered out.
	decodeKey func(string) (K, bool)
	// snapshot has the entries as of the last batch. It is empty at first, so the first batch has all values.
	snapshot *ledger.Snapshot
	// now is the time at which snapshot was read.
	now lazyClock
	// deadlines has the next expiry of each watched key.
	deadlines deadlines
}

// results yields the value of a field that is not a map, and whether it exists: at once, and after each change.
func (f *field[V]) results(ctx context.Context) iter.Seq2[V, bool] {
	return func(yield func(V, bool) bool) {
		for batch := range batchesOf(ctx, f, "", func(key string) (struct{}, bool) { return struct{}{}, key == "" }) {
			// Only the first batch can be empty, and then the field has no value.
			if len(batch) == 0 {
				batch = append(batch, Change[struct{}, V]{Removed: true})
			}
			if !yield(batch[0].Value, !batch[0].Removed) {
				return
			}
		}
	}
}

func (m *mapField[K, V]) changes(ctx context.Context, prefix string) iter.Seq[Change[K, V]] {
	return func(yield func(Change[K, V]) bool) {
		for batch := range m.batches(ctx, prefix, nil) {
			for _, change := range batch {
				if m.binding.store.endsWatch(ctx) {
					return
				}
				if !yield(change) {
					return
				}
			}
		}
	}
}

func (m *mapField[K, V]) batches(ctx context.Context, prefix string, filter func(K) bool) iter.Seq[[]Change[K, V]] {
	return batchesOf(ctx, &m.field, prefix, func(encoded string) (K, bool) {
		key, ok := decodeKey[K](encoded)
		if !ok || filter == nil {
			return key, ok
		}
		return key, filter(key)
	})
}

// batchesOf is the loop behind all watches. It yields the present values, even if there are none, and then each non-empty
// batch of changes.
func batchesOf[K comparable, V any](
	ctx context.Context, f *field[V], prefix string, decodeKey func(string) (K, bool),
) iter.Seq[[]Change[K, V]] {
	return func(yield func([]Change[K, V]) bool) {
		if f.binding.update != nil {
			panic("clusterstate: the handles of an Update cannot be watched: use the handles of the store")
		}
		store := f.binding.store
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(store.running, cancel)()
		w := watch[K, V]{field: f, prefix: prefix, decodeKey: decodeKey, snapshot: new(ledger.Snapshot)}
		for isFirst := true; !store.endsWatch(ctx); isFirst = false {
			batch := w.advance()
			if isFirst || len(batch) > 0 {
				if !yield(batch) {
					return
				}
			}
			if !w.awaitChange(ctx) {
				return
			}
		}
	}
}

func (s *Store) endsWatch(ctx context.Context) bool {
	return ctx.Err() != nil || s.running.Err() != nil || s.node.Err() != nil
}

// advance moves to the newest snapshot and the present time, and returns the keys whose values have changed, sorted.
func (w *watch[K, V]) advance() (batch []Change[K, V]) {
	f := w.field
	snapshot := f.binding.store.snapshot()
	now := f.clock()
	keys := w.changedKeys(snapshot)
	if due := w.deadlines.due(w.now.millis, now.read()); len(due) > 0 {
		keys = append(keys, due...)
		slices.Sort(keys)
		keys = slices.Compact(keys)
	}
	for _, encoded := range keys {
		key, isWatched := w.decodeKey(encoded)
		if !isWatched {
			continue
		}
		slots := snapshot.Get(f.id, encoded)
		if len(slots) > 0 {
			// A key is a substring of its entry. Use the live entry's, so that deadlines keeps no deleted entry in memory.
			encoded = slots[0].Key()
		}
		w.deadlines.set(encoded, nextExpiry(slots, now.millis))
		_, before := f.read(w.snapshot.Get(f.id, encoded), nil, &w.now)
		if value, after := f.read(slots, nil, &now); after != before {
			batch = append(batch, Change[K, V]{Key: key, Value: value, Removed: !after.isPresent})
		}
	}
	w.snapshot = snapshot
	w.now = now
	return batch
}

// changedKeys returns the sorted keys with the prefix whose entries differ in a later snapshot.
func (w *watch[K, V]) changedKeys(later *ledger.Snapshot) (keys []string) {
	if w.snapshot.Len() > 0 {
		keys = later.ChangedKeys(w.field.id, w.snapshot)
		return slices.DeleteFunc(keys, func(key string) bool { return !strings.HasPrefix(key, w.prefix) })
	}
	for slots := range later.Ascending(w.field.id, ledger.Range{Prefix: w.prefix}) {
		keys = append(keys, slots[0].Key())
	}
	return keys
}

// nextExpiry returns the first expiry among slots after now, or 0 if no entry has an expiry. If all expiries have passed,
// it returns math.MaxInt64: the key must stay in deadlines, because its value reappears if the clock goes back.
func nextExpiry(slots []ledger.Slot, now int64) (next int64) {
	for _, s := range slots {
		if at := s.Expires(); at > now {
			next = min(cmp.Or(next, at), at)
		} else if at != 0 {
			next = cmp.Or(next, math.MaxInt64)
		}
	}
	return next
}

// awaitChange waits until something may have changed, and reports whether the watch goes on.
func (w *watch[K, V]) awaitChange(ctx context.Context) bool {
	store := w.field.binding.store
	if next, ok := w.deadlines.first(); ok {
		now := w.field.clock()
		var cancel context.CancelFunc
		millis := min(max(next-now.read(), 0), clockCheck.Milliseconds())
		ctx, cancel = store.node.WithTimeout(ctx, time.Duration(millis)*time.Millisecond)
		defer cancel()
	}
	err := store.node.WaitSignal(eitherContext{ctx, store.running}, w.snapshot.Outdated())
	return err == nil || ctx.Err() != nil // the caller checks its own context
}

// eitherContext is a context whose Err also reports the cancellation of a second context, at once. The context.AfterFunc in
// batchesOf passes that cancellation on too, but in a goroutine, and a deterministic simulation must not depend on when
// that runs.
type eitherContext struct {
	context.Context
	other context.Context
}

// Err implements context.Context.
func (c eitherContext) Err() error { return cmp.Or(c.Context.Err(), c.other.Err()) }

// deadlines is a priority queue of keys by their next expiry. The zero value is empty.
type deadlines struct {
	// queue is a heap with the earliest deadline first.
	queue deadlineQueue
	byKey map[string]*deadline
}

// deadline is the next expiry of one key.
type deadline struct {
	key string
	// at is the time in milliseconds since 1970.
	at int64
	// index is the position in the heap, which deadlineQueue maintains.
	index int
}

// set replaces the time of a key. 0 removes the key.
func (d *deadlines) set(key string, at int64) {
	if old := d.byKey[key]; old != nil {
		heap.Remove(&d.queue, old.index)
		delete(d.byKey, key)
	}
	if at == 0 {
		return
	}
	if d.byKey == nil {
		d.byKey = make(map[string]*deadline)
	}
	d.byKey[key] = &deadline{key: key, at: at}
	heap.Push(&d.queue, d.byKey[key])
}

func (d *deadlines) first() (at int64, ok bool) {
	if len(d.queue) == 0 {
		return 0, false
	}
	return d.queue[0].at, true
}

// due removes and returns the keys whose deadlines have come by now. If the clock has gone back since before, it returns
// all keys, because expired values may be valid again.
func (d *deadlines) due(before, now int64) (keys []string) {
	hasGoneBack := now < before
	for len(d.queue) > 0 {
		if d.queue[0].at > now && !hasGoneBack {
			break
		}
		keys = append(keys, d.queue[0].key)
		d.set(d.queue[0].key, 0)
	}
	return keys
}

// deadlineQueue implements heap.Interface.
type deadlineQueue []*deadline

// Len implements heap.Interface.
func (q deadlineQueue) Len() int { return len(q) }

// Less implements heap.Interface.
func (q deadlineQueue) Less(i, j int) bool { return q[i].at < q[j].at }

// Swap implements heap.Interface.
func (q deadlineQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

// Push implements heap.Interface.
func (q *deadlineQueue) Push(x any) {
	x.(*deadline).index = len(*q)
	*q = append(*q, x.(*deadline))
}

// Pop implements heap.Interface.
func (q *deadlineQueue) Pop() any {
	last := len(*q) - 1
	x := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return x
}
