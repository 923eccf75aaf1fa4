package clusterstate

import (
	"context"
	"iter"
)

// Map is the handle of a field that is a map. Generated code creates it. Its methods are safe for concurrent use.
//
// Reads see the entries that this member has, and never wait. They allocate only for messages and bytes, which are copies.
// A value that has expired by this member's clock is absent, and so is one that the member cannot decode.
//
// A write takes effect at this member at once, and reaches the others later: see [Store.Wait]. After an error, nothing has
// changed. Errors match [ErrNotLoaded], [ErrInvalid], [ErrTooLarge], [ErrFull] or hearsay.ErrClosed.
type Map[K comparable, V any] struct{ field keyed[K, V] }

// NewMap is for generated code.
func NewMap[K mapKey, V any](b *Binding, f Field[V]) *Map[K, V] {
	return &Map[K, V]{keyed[K, V]{newField(b, f, false)}}
}

// Get returns the value of a key, and reports whether there is one. Zero, false and "" are values, too. Among concurrent
// writes, the option merge of the field chooses.
func (m *Map[K, V]) Get(key K) (value V, ok bool) { return m.field.lookUp(key) }

// Set replaces all values that this member has for a key. With MERGE_MAX and MERGE_MIN, it does nothing and returns nil
// if Get has a better one. It does not keep the value.
func (m *Map[K, V]) Set(key K, value V) error {
	encoded, err := m.field.checked(key)
	if err != nil {
		return err
	}
	return m.field.set(encoded, value)
}

// Remove removes all values that this member has for a key. A concurrent write of another member stays.
func (m *Map[K, V]) Remove(key K) error { return m.field.remove(encodeKey(key)) }

// Conflicts returns the values of concurrent writes of a key, that of Get first. It returns nil unless there are several.
// A Set or Remove ends them.
func (m *Map[K, V]) Conflicts(key K) []V {
	if _, ok := m.Get(key); !ok {
		return nil
	}
	return m.field.conflicts(encodeKey(key))
}

// All yields the keys in ascending order, with their values. They are those of the instant at which the loop begins.
func (m *Map[K, V]) All() iter.Seq2[K, V] { return m.field.all() }

// Changes yields the present values, and then each key whose value has changed or expired. A slow loop delays nothing:
// it skips to the latest value. If the wall clock jumps, the loop notices within a second.
//
// The loop ends with ctx, the store or the node. It panics with the handles of an Update, which never change.
func (m *Map[K, V]) Changes(ctx context.Context) iter.Seq[Change[K, V]] { return m.field.changes(ctx) }

// Batches is Changes in groups, which are sorted by key. The first has the present values, and can be empty. Each group
// leads to the map of one instant, so it has all that an Update has changed in the map.
//
// If filter is not nil, the groups have only the keys for which it returns true. It must not depend on anything else.
func (m *Map[K, V]) Batches(ctx context.Context, filter func(K) bool) iter.Seq[[]Change[K, V]] {
	return m.field.batches(ctx, filter)
}
