package clusterstate

import (
	"context"
	"iter"
)

// Counter is the handle of a field with MERGE_SUM. Generated code creates it. Its methods are safe for concurrent use, and
// mean the same as those of [Counters].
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

// Remove sets the sum to 0.
func (c *Counter) Remove() error { return c.field.remove("") }

// Changes yields the sum at once, and then whenever it has changed.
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

// Counters is the handle of a map with MERGE_SUM. Generated code creates it. Each process that adds to a key has a part of
// its own, so concurrent additions all count. Reads, writes and their errors are as in [Map].
type Counters[K comparable] struct{ field keyed[K, int64] }

// NewCounters is for generated code.
func NewCounters[K mapKey](b *Binding, f Field[int64]) *Counters[K] {
	return &Counters[K]{keyed[K, int64]{newField(b, f, true)}}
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

// Add adds an amount, which may be negative. The key then exists until Remove, also with the sum 0.
func (c *Counters[K]) Add(key K, amount int64) error {
	encoded, err := c.field.checked(key)
	if err != nil {
		return err
	}
	return c.field.add(encoded, amount)
}

// Remove removes the parts that this member has for a key. If another member adds concurrently, its whole part stays.
func (c *Counters[K]) Remove(key K) error { return c.field.remove(encodeKey(key)) }

// All yields the keys in ascending order, with their sums. They are those of the instant at which the loop begins.
func (c *Counters[K]) All() iter.Seq2[K, int64] { return c.field.all() }

// Changes yields the present sums, and then each key whose sum has changed, as [Map.Changes] does.
func (c *Counters[K]) Changes(ctx context.Context) iter.Seq[Change[K, int64]] {
	return c.field.changes(ctx)
}

// Batches is Changes in groups, as [Map.Batches] is.
func (c *Counters[K]) Batches(ctx context.Context, filter func(K) bool) iter.Seq[[]Change[K, int64]] {
	return c.field.batches(ctx, filter)
}
