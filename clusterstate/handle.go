package clusterstate

import (
	"context"
	"iter"
)

// This file has the handles: the typed accessors that generated code creates for each field of a cluster state message.
// They are thin wrappers around the type field (handle_field.go), which works on encoded keys. A field that is not a map
// has the single key "".

// Value is a multi-value register, the handle that generated code creates for a singular field. It keeps concurrent
// writes, and the field's merge rule (last-writer-wins by default) selects the one that Get returns. Its methods are
// safe for concurrent use and behave like those of [Map].
type Value[V any] struct{ field field[V] }

// NewValue is for generated code.
func NewValue[V any](b *Binding, f Field[V]) *Value[V] {
	return &Value[V]{newField(b, f, registerField)}
}

// Get returns the value and reports whether it exists. Zero, false and "" count as values.
func (v *Value[V]) Get() (value V, ok bool) { return v.field.get("", anyKey) }

// Set replaces the value.
func (v *Value[V]) Set(value V) error { return v.field.set("", value) }

// Remove removes the value.
func (v *Value[V]) Remove() error { return v.field.remove("") }

// Conflicts returns the concurrently written values, starting with the one that Get returns, or nil if there is no
// conflict.
func (v *Value[V]) Conflicts() []V { return v.field.conflicts("") }

// Changes yields the result of Get immediately, even if there is no value, and again after each change.
func (v *Value[V]) Changes(ctx context.Context) iter.Seq2[V, bool] { return v.field.results(ctx) }

// Map is an observed-remove map, the handle that generated code creates for a map field. Each key is a register like
// [Value]. Its methods are safe for concurrent use.
//
// Reads use the local replica and never block. They allocate only for messages and bytes, which they copy. A value is
// treated as absent if it has expired by the cluster time, cannot be decoded, or was written with another type or
// merge rule.
//
// A write is visible locally at once and replicates in the background: see [Store.Wait]. A failed write changes
// nothing. Errors match [ErrNotLoaded], [ErrInvalid], [ErrTooLarge], [ErrFull] or hearsay.ErrClosed.
type Map[K comparable, V any] struct{ field mapField[K, V] }

// NewMap is for generated code.
func NewMap[K mapKey, V any](b *Binding, f Field[V]) *Map[K, V] {
	return &Map[K, V]{newMapField[K](b, f, registerField)}
}

// Get returns the value of a key and reports whether it exists. Zero, false and "" count as values. The field's merge
// rule chooses among concurrent writes.
func (m *Map[K, V]) Get(key K) (value V, ok bool) { return m.field.lookUp(key) }

// Set overwrites all values that this member has seen for a key. With MERGE_MAX or MERGE_MIN, it does nothing and
// returns nil if the current value beats the new one. Set does not retain value.
func (m *Map[K, V]) Set(key K, value V) error {
	encoded, err := m.field.encodeValidKey(key)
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
func (m *Map[K, V]) All() iter.Seq2[K, V] { return m.field.all("") }

// Changes yields the current values, and then each key that changes or expires. A slow loop never blocks writers: it
// skips to the latest value. If the cluster time jumps, the loop notices within a second.
//
// The loop exits when ctx is done, the store is closed or the node stops. Watching a handle that belongs to an Update
// panics.
func (m *Map[K, V]) Changes(ctx context.Context) iter.Seq[Change[K, V]] {
	return m.field.changes(ctx, "")
}

// Batches is like Changes, but yields groups of changes sorted by key. The first group contains the current values and
// may be empty. Applying a group produces a consistent snapshot of the map, so an Update never spans two groups.
//
// If filter is not nil, only keys for which it returns true are included. Its result must depend on the key alone.
func (m *Map[K, V]) Batches(ctx context.Context, filter func(K) bool) iter.Seq[[]Change[K, V]] {
	return m.field.batches(ctx, "", filter)
}

// WithPrefix returns the keys that begin with a prefix. Reading them costs the same, however many other keys the map has. If K
// is not string, the subset has only the key that equals prefix.
func (m *Map[K, V]) WithPrefix(prefix K) Subset[K, V] {
	return Subset[K, V]{&m.field, encodeKey(prefix)}
}

// Subset reads some keys of a [Map] or of [Counters], whose method WithPrefix returns it. It is safe for concurrent use.
type Subset[K comparable, V any] struct {
	field *mapField[K, V]
	// prefix is encoded like a key.
	prefix string
}

// All is [Map.All] for the subset.
func (s Subset[K, V]) All() iter.Seq2[K, V] { return s.field.all(s.prefix) }

// Changes is [Map.Changes] for the subset.
func (s Subset[K, V]) Changes(ctx context.Context) iter.Seq[Change[K, V]] {
	return s.field.changes(ctx, s.prefix)
}

// Batches is [Map.Batches] for the subset.
func (s Subset[K, V]) Batches(ctx context.Context, filter func(K) bool) iter.Seq[[]Change[K, V]] {
	return s.field.batches(ctx, s.prefix, filter)
}

// Counter is a PN-counter, the handle that generated code creates for a MERGE_SUM field. Its methods are safe for
// concurrent use and behave like those of [Counters].
type Counter struct{ field field[int64] }

// NewCounter is for generated code.
func NewCounter(b *Binding, f Field[int64]) *Counter { return &Counter{newField(b, f, counterField)} }

// Get returns the sum.
func (c *Counter) Get() int64 {
	sum, _ := c.field.get("", anyKey)
	return sum
}

// Add adds an amount, which may be negative. It refuses to take the sum beyond an int64, so only concurrent additions can make it
// wrap around.
func (c *Counter) Add(amount int64) error { return c.field.add("", amount) }

// Remove resets the sum to 0, like [Counters.Remove].
func (c *Counter) Remove() error { return c.field.remove("") }

// Changes yields the current sum, and then the new sum after each change.
func (c *Counter) Changes(ctx context.Context) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		last := int64(0)
		isFirst := true
		for sum := range c.field.results(ctx) {
			if !isFirst && sum == last { // as when a counter with the sum 0 is removed
				continue
			}
			if !yield(sum) {
				return
			}
			last = sum
			isFirst = false
		}
	}
}

// Counters is an observed-remove map of PN-counters, the handle that generated code creates for a map with MERGE_SUM.
// Each process keeps its own subtotal for a key, so concurrent additions are never lost. Reads, writes and errors
// behave as in [Map].
type Counters[K comparable] struct{ field mapField[K, int64] }

// NewCounters is for generated code.
func NewCounters[K mapKey](b *Binding, f Field[int64]) *Counters[K] {
	return &Counters[K]{newMapField[K](b, f, counterField)}
}

// Get returns the sum of a key, or 0.
func (c *Counters[K]) Get(key K) int64 {
	sum, _ := c.field.lookUp(key)
	return sum
}

// Has reports whether a key exists.
func (c *Counters[K]) Has(key K) bool {
	_, ok := c.field.lookUp(key)
	return ok
}

// Add adds an amount, which may be negative. The key then exists until it is removed, even if its sum is 0.
// The error matches ErrTooLarge if the sum would not fit an int64. Only concurrent additions can make it wrap around.
func (c *Counters[K]) Add(key K, amount int64) error {
	encoded, err := c.field.encodeValidKey(key)
	if err != nil {
		return err
	}
	return c.field.add(encoded, amount)
}

// Remove deletes a key, with all additions that this member has seen. Only concurrent additions survive.
func (c *Counters[K]) Remove(key K) error { return c.field.remove(encodeKey(key)) }

// All yields the keys and their sums in ascending key order, from a snapshot taken when the loop starts.
func (c *Counters[K]) All() iter.Seq2[K, int64] { return c.field.all("") }

// Changes yields the current sums, and then each key whose sum changes, like [Map.Changes].
func (c *Counters[K]) Changes(ctx context.Context) iter.Seq[Change[K, int64]] {
	return c.field.changes(ctx, "")
}

// Batches yields the changes in groups, like [Map.Batches].
func (c *Counters[K]) Batches(ctx context.Context, filter func(K) bool) iter.Seq[[]Change[K, int64]] {
	return c.field.batches(ctx, "", filter)
}

// WithPrefix returns the keys that begin with a prefix, like [Map.WithPrefix].
func (c *Counters[K]) WithPrefix(prefix K) Subset[K, int64] {
	return Subset[K, int64]{&c.field, encodeKey(prefix)}
}
