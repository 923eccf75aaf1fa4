package replica

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/state"
)

// WhenDead determines the visibility of a field after its member has died.
type WhenDead uint8

// The values of WhenDead.
const (
	// Keep: the field stays visible as long as the member is remembered.
	Keep WhenDead = iota
	// Hide: the field is hidden until the member is live again.
	Hide
	// Drop: every node drops the field after a time.
	Drop
)

// Field describes a field of member state, as its schema defines it.
type Field struct {
	Name   string
	Number uint32
	// Slot is the number under which the field has its version. It is the number
	// of the field or, in a oneof, the number of the first field.
	Slot uint32
	// KeyTag is the tag of the key in an entry, if the field is a map; else 0.
	KeyTag byte
	// MaxItems is the largest number of entries of a map; 0 is unlimited.
	MaxItems int
	Priority state.Priority
	// MaxBytes is the largest encoded field, or entry of a map; 0 is unlimited.
	MaxBytes int
	WhenDead WhenDead
	// DropAfter is the time in seconds after which every node drops the field, if
	// WhenDead is Drop.
	DropAfter uint32
}

// Type describes the message type of a replica. The generator creates it.
type Type[M any] struct {
	// Name is the full name of the message.
	Name   string
	Fields []Field
	// Clone returns a deep copy.
	Clone func(*M) *M
	// Apply applies a change to a field, or to an entry of a map. It ignores
	// fields that the message does not have.
	Apply func(*M, *state.Change) error
	// Append appends the encoded field with its tag. It appends nothing if the
	// field is not set or is a map.
	Append func(m *M, b []byte, number uint32) []byte
	// Entries calls yield with each encoded entry of a map.
	Entries func(m *M, number uint32, yield func(entry []byte))
}

// field returns the description of a field, which must exist.
func (t *Type[M]) field(number uint32) *Field {
	if f := t.ofSlot(number); f != nil {
		return f
	}
	panic(fmt.Sprintf("BUG: %s has no field %d", t.Name, number))
}

// ofSlot returns the description of the first field of a slot, and nil if the
// schema does not have it.
func (t *Type[M]) ofSlot(slot uint32) *Field {
	for i := range t.Fields {
		if t.Fields[i].Number == slot {
			return &t.Fields[i]
		}
	}
	return nil
}

// Errors of a replica. After an error the replica is unchanged.
var (
	// ErrAttached: the method is for replicas without a node.
	ErrAttached = errors.New("replica: attached to a node")
	// ErrInvalid: other nodes cannot decode the value. A string is not UTF-8,
	// there are more elements than the schema allows, or the value exceeds the
	// limits of decoding in the documentation of this package.
	ErrInvalid = errors.New("replica: invalid value")
)
