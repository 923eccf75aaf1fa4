package clusterstate

import (
	"context"
	"iter"
)

// Value is the handle of a field with one value. Generated code creates it. Its methods are safe for concurrent use, and
// mean the same as those of [Map].
type Value[V any] struct{ field field[V] }

// NewValue is for generated code.
func NewValue[V any](b *Binding, f Field[V]) *Value[V] { return &Value[V]{newField(b, f, false)} }

// Get returns the value, and reports whether there is one. Zero, false and "" are values, too.
func (v *Value[V]) Get() (value V, ok bool) { return v.field.get("", false) }

// Set replaces the value.
func (v *Value[V]) Set(value V) error { return v.field.set("", value) }

// Remove removes the value.
func (v *Value[V]) Remove() error { return v.field.remove("") }

// Conflicts returns the values of concurrent writes, that of Get first. It returns nil unless there are several.
func (v *Value[V]) Conflicts() []V { return v.field.conflicts("") }

// Changes yields the result of Get at once, also if there is no value, and then whenever it has changed.
func (v *Value[V]) Changes(ctx context.Context) iter.Seq2[V, bool] { return v.field.results(ctx) }
