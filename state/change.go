package state

import (
	"bytes"
	"cmp"

	"github.com/hearsay-gossip/hearsay/wire"
)

// Slot identifies the smallest unit with a version: a field of a message or, if
// the field is a map, one entry of it.
type Slot struct {
	// Type identifies the message (TypeID), Field the field in it.
	Type, Field uint32
	// Key is the encoded key of a map entry; empty for other fields.
	Key string
}

// Compare orders slots by type, field and key.
func (s Slot) Compare(o Slot) int {
	return cmp.Or(cmp.Compare(s.Type, o.Type), cmp.Compare(s.Field, o.Field), cmp.Compare(s.Key, o.Key))
}

// Priority determines which changes are sent first if not all fit. It has no
// effect on the contiguous version.
type Priority uint32

// The priorities. Unknown values are kept and count as PriorityNormal.
const (
	PriorityNormal Priority = iota
	PriorityHigh
	PriorityLow
)

// rank returns the position in the order of sending.
func (p Priority) rank() int {
	switch p {
	case PriorityHigh:
		return 0
	case PriorityLow:
		return 2
	default:
		return 1
	}
}

const rankCount = 3

// Change is the content of one slot at one version.
type Change struct {
	Slot
	// Version is the owner's write count at this change.
	Version uint64
	// Value is the encoded field with its tags: all elements of a repeated field,
	// one entry of a map field. The concatenated values of a type are an encoded
	// message. A value in a store is never modified.
	Value []byte
	// Deleted marks a tombstone, which has no value.
	Deleted  bool
	Priority Priority
	// DropAfter is how many seconds the content is kept after its owner's death. 0
	// keeps it as long as the owner is remembered.
	DropAfter uint32
	// TotalSize is not 0 in a chunk of a value that is too large for one delta. It
	// is the size of the whole value. Value is the chunk that begins at Offset.
	Offset, TotalSize uint32
}

// compare orders the possible contents of a slot by version. A correct owner
// writes each version once. If an owner writes a version twice, the content
// decides, so that all nodes choose the same change.
func (c *Change) compare(o *Change) int {
	if d := cmp.Compare(c.Version, o.Version); d != 0 {
		return d
	}
	if c.Deleted != o.Deleted {
		if c.Deleted {
			return 1
		}
		return -1
	}
	return cmp.Or(bytes.Compare(c.Value, o.Value), cmp.Compare(c.Priority, o.Priority), cmp.Compare(c.DropAfter, o.DropAfter))
}

// SlotOverhead is the number of bytes that a slot counts besides its key and
// value. It is close to the memory that a slot of a large store takes. Without it, many small
// slots would take several times the limit.
const SlotOverhead = 224

// cost returns the number of bytes that the change counts against the limit.
func (c *Change) cost() int { return SlotOverhead + len(c.Key) + len(c.Value) }

// encodedSize returns the size of the change in a delta of the given type, with
// tag and length. It equals the size of the schema's Change.
func (c *Change) encodedSize(deltaType uint32) int {
	n := numberSize(uint64(c.Field)) + numberSize(c.Version) + numberSize(uint64(c.Priority)) + numberSize(uint64(c.DropAfter)) +
		numberSize(uint64(c.Offset)) + numberSize(uint64(c.TotalSize))
	if len(c.Key) > 0 {
		n += 1 + wire.SizeBytes(len(c.Key))
	}
	if c.Deleted {
		n += 2
	} else {
		n += 1 + wire.SizeBytes(len(c.Value))
	}
	if c.Type != deltaType {
		n += 5
	}
	return 1 + wire.SizeBytes(n)
}

// numberSize returns the size of a numeric field. Zero is not encoded.
func numberSize(v uint64) int {
	if v == 0 {
		return 0
	}
	return 1 + wire.SizeVarint(v)
}

// TypeID returns the number that identifies a message type on the wire. It is
// the first 4 bytes of the SHA-256 of the full name, little endian, or 1 if
// they are 0.
func TypeID(fullName string) uint32 { return max(1, uint32(wire.Key(fullName))) }

// outlineType is TypeID("hearsay.v1.Outline"). In slots of this type, a node publishes the field types of its
// messages. Field is the TypeID of the message. They do not count against the budget of their owner.
const outlineType uint32 = 0xaa1703e8
