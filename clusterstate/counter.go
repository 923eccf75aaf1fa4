package clusterstate

import (
	"context"
	"iter"
)

// Counter is a PN-counter, the handle that generated code creates for a MERGE_SUM field. Its methods are safe for
// concurrent use and behave like those of [Counters].
type Counter struct{ field field[int64] }

// NewCounter is for generated code.
func NewCounter(b *Binding, f Field[int64]) *Counter { return &Counter{newField(b, f, true)} }

// Get returns the sum.
func (c *Counter) Get() int64 {
	sum, _ := c.field.get("", false)
	return sum
}

// Add adds an amount, which may be negative.
func (c *Counter) Add(amount int64) error { return c.field.add("", amount) }

// Remove resets the sum to 0, like [Counters.Remove].
func (c *Counter) Remove() error { return c.field.remove("") }

// Changes yields the current sum, and then the new sum after each change.
func (c *Counter) Changes(ctx context.Context) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		last, isFirst := int64(0), true
		for sum := range c.field.results(ctx) {
			if (isFirst || sum != last) && !yield(sum) {
				return
			}
			last, isFirst = sum, false
		}
	}
}

// Counters is an observed-remove map of PN-counters, the handle that generated code creates for a map with MERGE_SUM.
// Each process keeps its own subtotal for a key, so concurrent additions are never lost. Reads, writes and errors
// behave as in [Map].
type Counters[K comparable] struct{ field keyed[K, int64] }

// NewCounters is for generated code.
func NewCounters[K mapKey](b *Binding, f Field[int64]) *Counters[K] {
	return &Counters[K]{newKeyed[K](b, f, true)}
}

// Get returns the sum of a key, or 0. It wraps around as an int64 does.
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
func (c *Counters[K]) Add(key K, amount int64) error {
	encoded, err := c.field.checked(key)
	if err != nil {
		return err
	}
	return c.field.add(encoded, amount)
}

// Remove deletes a key, with all additions that this member has seen. Only concurrent additions survive.
func (c *Counters[K]) Remove(key K) error { return c.field.remove(encodeKey(key)) }

// All yields the keys and their sums in ascending key order, from a snapshot taken when the loop starts.
func (c *Counters[K]) All() iter.Seq2[K, int64] { return c.field.all() }

// Changes yields the current sums, and then each key whose sum changes, like [Map.Changes].
func (c *Counters[K]) Changes(ctx context.Context) iter.Seq[Change[K, int64]] {
	return c.field.changes(ctx)
}

// Batches yields the changes in groups, like [Map.Batches].
func (c *Counters[K]) Batches(ctx context.Context, filter func(K) bool) iter.Seq[[]Change[K, int64]] {
	return c.field.batches(ctx, filter)
}
