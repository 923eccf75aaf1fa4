package fieldstore

import (
	"context"
	"iter"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/state"
)

// Store is a member's replica, and its way to the other members.
type Store interface {
	// OwnTypes returns the types that this member has bound, without a call.
	OwnTypes() []BoundType
	// AskTypes calls the other participants. It returns their types, and why there may be more.
	AskTypes(ctx context.Context) ([]BoundType, []Gap)
	// Schema returns the FileDescriptorSet of a type from its member, which may be this one.
	Schema(ctx context.Context, t BoundType) (string, error)

	// Keys counts the keys of each field that has any, whether or not a schema can read them. It omits those of
	// hearsay kv.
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

// Gap is a reason why the types of some members are unknown.
type Gap struct {
	Members []string
	Reason  string
}

// Field is a field of cluster state, as a schema describes it.
type Field struct {
	*dynamic.Field
	// Set is the encoded FileDescriptorSet of the schema.
	Set string
	// Message is the full name of the message of cluster state.
	Message string
}

// ID returns the ID of the field.
func (f *Field) ID() FieldID { return FieldID{state.TypeID(f.Message), f.Number} }

// Inner returns the field of the value that an option names, or nil.
func (f *Field) Inner(name string) *dynamic.Field {
	if t := f.Value().Type; t != nil {
		return t.Named(name)
	}
	return nil
}

// FieldID identifies a field in entries.
type FieldID struct{ Type, Number uint32 }

// Handle reads and writes a field as a generated handle does. Keys and values have the Go types of package dynamic. The
// key of a field that is not a map is nil.
type Handle interface {
	// Get returns a key, which may exist and be unreadable.
	Get(key any) (row Row, exists bool)
	// Rows yields the keys whose text begins with a prefix, in their order. It begins behind the key after unless that is nil,
	// and ends after limit keys unless that is 0.
	Rows(prefix string, after any, limit int) iter.Seq[Row]
	// Batches yields the readable keys whose text begins with a prefix, and then their changes.
	Batches(ctx context.Context, prefix string) iter.Seq[[]Row]

	// Set replaces a value, unless the merge rule keeps the present one.
	Set(key, value any) (Outcome, error)
	// Add adds to a counter.
	Add(key any, amount int64) error
	// Remove removes a key, whatever type it was written with.
	Remove(key any) error
}

// Row is a key with its value. Value is nil if it is unreadable or, in a batch, removed. An unreadable key is nil too.
type Row struct{ Key, Value any }

// Outcome says whether readers see a write.
type Outcome string

// The outcomes.
const (
	Written Outcome = "written"
	// Ignored: the present value is better by MERGE_MAX or MERGE_MIN.
	Ignored Outcome = "ignored"
	// Expired: the value has replaced the earlier one, but its time has passed.
	Expired Outcome = "expired"
)

// Note explains an outcome that an operator does not expect. It is empty for Written.
func (o Outcome) Note() string {
	switch o {
	case Ignored:
		return "nothing has changed, because the current value wins by the field's merge rule: remove it first"
	case Expired:
		return "the value has already expired, so the key is now absent"
	}
	return ""
}
