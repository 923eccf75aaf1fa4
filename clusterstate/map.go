package clusterstate

import (
	"context"
	"iter"
)

// Map is an observed-remove map, the handle that generated code creates for a map field. Each key is a register like
// [Value]. Its methods are safe for concurrent use.
//
// Reads use the local replica and never block. They allocate only for messages and bytes, which they copy. A value is
// treated as absent if it has expired by this member's clock, cannot be decoded, or was written with another type or
// merge rule.
//
// A write is visible locally at once and replicates in the background: see [Store.Wait]. A failed write changes
// nothing. Errors match [ErrNotLoaded], [ErrInvalid], [ErrTooLarge], [ErrFull] or hearsay.ErrClosed.
type Map[K comparable, V any] struct{ field keyed[K, V] }

// NewMap is for generated code.
func NewMap[K mapKey, V any](b *Binding, f Field[V]) *Map[K, V] {
	return &Map[K, V]{newKeyed[K](b, f, false)}
}

// Get returns the value of a key and reports whether it exists. Zero, false and "" count as values. The field's merge
// rule chooses among concurrent writes.
func (m *Map[K, V]) Get(key K) (value V, ok bool) { return m.field.lookUp(key) }

// Set overwrites all values that this member has seen for a key. With MERGE_MAX or MERGE_MIN, it does nothing and
// returns nil if the current value beats the new one. Set does not retain value.
func (m *Map[K, V]) Set(key K, value V) error {
	encoded, err := m.field.checked(key)
	if err != nil {
		return err
	}
	return m.field.set(encoded, value)
}

// Remove deletes all values that this member has seen for a key. A concurrent write by another member survives.
func (m *Map[K, V]) Remove(key K) error { return m.field.remove(encodeKey(key)) }

// Conflicts returns the concurrently written values of a key, starting with the one that Get returns, or nil if there
// is no conflict. The next Set or Remove resolves the conflict.
func (m *Map[K, V]) Conflicts(key K) []V {
	if _, ok := m.Get(key); !ok {
		return nil
	}
	return m.field.conflicts(encodeKey(key))
}

// All yields the keys and their values in ascending key order, from a snapshot taken when the loop starts.
func (m *Map[K, V]) All() iter.Seq2[K, V] { return m.field.all() }

// Changes yields the current values, and then each key that changes or expires. A slow loop never blocks writers: it
// skips to the latest value. If the wall clock jumps, the loop notices within a second.
//
// The loop exits when ctx is done, the store is closed or the node stops. Watching a handle that belongs to an Update
// panics.
func (m *Map[K, V]) Changes(ctx context.Context) iter.Seq[Change[K, V]] { return m.field.changes(ctx) }

// Batches is like Changes, but yields groups of changes sorted by key. The first group contains the current values and
// may be empty. Applying a group produces a consistent snapshot of the map, so an Update never spans two groups.
//
// If filter is not nil, only keys for which it returns true are included. Its result must depend on the key alone.
func (m *Map[K, V]) Batches(ctx context.Context, filter func(K) bool) iter.Seq[[]Change[K, V]] {
	return m.field.batches(ctx, filter)
}
