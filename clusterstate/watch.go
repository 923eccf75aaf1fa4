package clusterstate

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// Change is the new state of a key.
type Change[K comparable, V any] struct {
	Key   K
	Value V
	// Removed reports whether the key was deleted or has expired. Value is then the zero value.
	Removed bool
}

// clockCheck is the longest time for which a watch of entries with an expiry does not read the wall clock. Timers do not
// notice when that clock jumps.
const clockCheck = time.Second

// watch finds the changes of a field, as the difference between two instants.
type watch[K comparable, V any] struct {
	field *field[V]
	// decodeKey reports whether a key is watched.
	decodeKey func(string) (K, bool)
	// snapshot and now are the instant that the watcher knows.
	snapshot  *ledger.Snapshot
	now       clock
	deadlines deadlines
}

// results yields the value of a field that is no map, first and after each change.
func (f *field[V]) results(ctx context.Context) iter.Seq2[V, bool] {
	return func(yield func(V, bool) bool) {
		for batch := range batchesOf(ctx, f, func(key string) (struct{}, bool) { return struct{}{}, key == "" }) {
			if len(batch) == 0 {
				batch = append(batch, Change[struct{}, V]{Removed: true})
			}
			if !yield(batch[0].Value, !batch[0].Removed) {
				return
			}
		}
	}
}

func (m *keyed[K, V]) changes(ctx context.Context) iter.Seq[Change[K, V]] {
	return func(yield func(Change[K, V]) bool) {
		for batch := range m.batches(ctx, nil) {
			for _, change := range batch {
				if m.binding.store.endsWatch(ctx) || !yield(change) {
					return
				}
			}
		}
	}
}

func (m *keyed[K, V]) batches(ctx context.Context, filter func(K) bool) iter.Seq[[]Change[K, V]] {
	return batchesOf(ctx, &m.field, func(encoded string) (K, bool) {
		key, ok := decodeKey[K](encoded)
		return key, ok && (filter == nil || filter(key))
	})
}

func batchesOf[K comparable, V any](ctx context.Context, f *field[V], decodeKey func(string) (K, bool)) iter.Seq[[]Change[K, V]] {
	return func(yield func([]Change[K, V]) bool) {
		if f.binding.update != nil {
			panic("clusterstate: the handles of an Update cannot be watched: use the handles of the store")
		}
		store := f.binding.store
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(store.running, cancel)()
		w := watch[K, V]{field: f, decodeKey: decodeKey, snapshot: new(ledger.Snapshot)}
		for isFirst := true; !store.endsWatch(ctx); isFirst = false {
			if batch := w.advance(); (isFirst || len(batch) > 0) && !yield(batch) || !w.wait(ctx) {
				return
			}
		}
	}
}

func (s *Store) endsWatch(ctx context.Context) bool {
	return ctx.Err() != nil || s.running.Err() != nil || s.node.Err() != nil
}

// advance moves to the present instant, and returns the changes.
func (w *watch[K, V]) advance() (batch []Change[K, V]) {
	f := w.field
	snapshot, now := f.binding.store.snapshot(), f.clock()
	keys := snapshot.ChangedKeys(f.id, w.snapshot)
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
			encoded = slots[0].Key() // the other string can be a part of an ended entry, and would keep its memory
		}
		w.deadlines.set(encoded, nextExpiry(slots, now.millis))
		_, before := f.read(w.snapshot.Get(f.id, encoded), nil, &w.now)
		if value, after := f.read(slots, nil, &now); after != before {
			batch = append(batch, Change[K, V]{Key: key, Value: value, Removed: !after.isPresent})
		}
	}
	w.snapshot, w.now = snapshot, now
	return batch
}

// nextExpiry returns the first expiry of some entries after a time. It is the greatest number if all have passed, and 0 if
// no entry has one.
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

// wait waits until something may have changed, and reports whether the watch goes on.
func (w *watch[K, V]) wait(ctx context.Context) bool {
	store := w.field.binding.store
	if next, ok := w.deadlines.first(); ok {
		now := w.field.clock()
		var cancel context.CancelFunc
		ctx, cancel = store.node.WithTimeout(ctx, time.Duration(min(max(next-now.read(), 0), clockCheck.Milliseconds()))*time.Millisecond)
		defer cancel()
	}
	err := store.node.WaitSignal(eitherContext{ctx, store.running}, w.snapshot.Outdated())
	return err == nil || ctx.Err() != nil // the caller checks its own context
}

// eitherContext has ended as soon as another context has. context.AfterFunc passes that on, too, but in a goroutine, and a
// simulation must not depend on when that runs.
type eitherContext struct {
	context.Context
	other context.Context
}

// Err implements context.Context.
func (c eitherContext) Err() error { return cmp.Or(c.Context.Err(), c.other.Err()) }
