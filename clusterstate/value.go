package clusterstate

import (
	"context"
	"iter"
)

// Value is a multi-value register, the handle that generated code creates for a singular field. It keeps concurrent
// writes, and the field's merge rule (last-writer-wins by default) selects the one that Get returns. Its methods are
// safe for concurrent use and behave like those of [Map].
type Value[V any] struct{ field field[V] }

// NewValue is for generated code.
func NewValue[V any](b *Binding, f Field[V]) *Value[V] { return &Value[V]{newField(b, f, false)} }

// Get returns the value and reports whether it exists. Zero, false and "" count as values.
func (v *Value[V]) Get() (value V, ok bool) { return v.field.get("", false) }

// Set replaces the value.
func (v *Value[V]) Set(value V) error { return v.field.set("", value) }

// Remove removes the value.
func (v *Value[V]) Remove() error { return v.field.remove("") }

// Conflicts returns the concurrently written values, starting with the one that Get returns, or nil if there is no
// conflict.
func (v *Value[V]) Conflicts() []V { return v.field.conflicts("") }

// Changes yields the result of Get immediately, even if there is no value, and again after each change.
func (v *Value[V]) Changes(ctx context.Context) iter.Seq2[V, bool] { return v.field.results(ctx) }
