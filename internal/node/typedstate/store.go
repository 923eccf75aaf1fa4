package typedstate

import (
	"context"
	"iter"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
)

// StoreOf returns the Store of a *clusterstate.Store.
func StoreOf[S Store](store private.Owner[S]) Store { return private.Of(store) }

// Store is a member's replica, and its way to the other members.
type Store interface {
	// OwnTypes returns the types that this member has bound, without a call.
	OwnTypes() []BoundType
	// AskTypes calls the other participants. It returns their types, and why there may be more.
	AskTypes(ctx context.Context) ([]BoundType, []Gap)
	// Schema returns the FileDescriptorSet of a type from its member, which may be this one.
	Schema(ctx context.Context, t BoundType) (string, error)

	// Keys counts the keys of each field that has any, whether or not a schema can read them.
	Keys() map[FieldID]int
	// Open returns the handle of a field.
	Open(f *Field) Handle
	// Clear removes the keys of a field that none of some descriptions can read, and counts them. After an error, the
	// counted ones stay removed.
	Clear(ctx context.Context, id FieldID, readers []*Field) (int, error)
}

// BoundType is a message for which a member has handles.
type BoundType struct {
	Member, Name string
	// Schema is the hash of its FileDescriptorSet, or 0 if the generated code gives none.
	Schema uint64
}

// FieldID identifies a field in entries.
type FieldID struct{ Type, Number uint32 }

// Handle reads and writes a field as a generated handle does. Keys and values have the Go types of package dynamic. The
// key of a field that is not a map is nil.
type Handle interface {
	// Get returns a key, which may exist and be unreadable.
	Get(key any) (row Row, exists bool)
	// Rows yields the keys that a filter accepts in their order. It begins behind the key after unless that is nil, and
	// ends after limit keys unless that is 0.
	Rows(filter func(key any) bool, after any, limit int) iter.Seq[Row]
	// Batches yields the readable keys, and then their changes.
	Batches(ctx context.Context, filter func(key any) bool) iter.Seq[[]Row]

	// Set replaces a value, unless the merge rule keeps the present one.
	Set(key, value any) (Outcome, error)
	// Add adds to a counter.
	Add(key any, amount int64) error
	// Remove removes a key, whatever type it was written with.
	Remove(key any) error
}

// Row is a key with its value. Value is nil if it is unreadable or, in a batch, removed. An unreadable key is nil too.
type Row struct{ Key, Value any }
