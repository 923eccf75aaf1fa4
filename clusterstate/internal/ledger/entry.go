package ledger

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"unicode/utf8"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	// MaxKeyBytes is the size of the longest key.
	MaxKeyBytes = 256
	// MaxEntryBytes is the size of the largest encoded entry.
	MaxEntryBytes = math.MaxUint16

	// entryOverhead is the memory of an entry besides its bytes. With the tags, the field and the stamp in those bytes,
	// an entry counts about 160 more than its key and value.
	entryOverhead = 142
)

// Field identifies a field of a message of cluster state.
type Field struct{ Type, Number uint32 }

// Compare orders fields by type and number.
func (f Field) Compare(o Field) int { return cmp.Compare(f.order(), o.order()) }

func (f Field) order() uint64 { return uint64(f.Type)<<32 | uint64(f.Number) }

// Entry is one write with a value. It is immutable.
type Entry struct {
	// raw is a clusterstatev1.Entry, with the fields of later versions.
	raw            string
	writer, number uint64
	expires        int64
	value          extent
	// keyInfo has the length of the key, and four flags. With fields of their own, an entry would take 16 more bytes.
	keyFrom, keyInfo uint16
}

// Readers of strings must not get other bytes than UTF-8. A check at each read would take as long as the rest of it.
const (
	keyIsText   = 1 << 15
	valueIsText = 1 << 14
	isPart      = 1 << 13
	isReset     = 1 << 12
	keyLength   = isReset - 1
)

// extent is a part of Entry.raw.
type extent struct{ from, to uint16 }

// Writer returns the ID of the process that has written the entry.
func (e *Entry) Writer() uint64 { return e.writer }

// Number returns the number of the write among those of its writer.
func (e *Entry) Number() uint64 { return e.number }

// Key returns the key in the field.
func (e *Entry) Key() string { return e.raw[e.keyFrom : e.keyFrom+e.keyInfo&keyLength] }

// KeyIsText reports whether the key is UTF-8.
func (e *Entry) KeyIsText() bool { return e.keyInfo&keyIsText != 0 }

// ValueIsText reports whether the value is UTF-8.
func (e *Entry) ValueIsText() bool { return e.keyInfo&valueIsText != 0 }

// Value returns the encoded value.
func (e *Entry) Value() string { return e.raw[e.value.from:e.value.to] }

// Expires returns the time of the expiry in milliseconds since 1970, or 0.
func (e *Entry) Expires() int64 { return e.expires }

// Stamp returns the writer's clock at the write, in milliseconds since 1970.
func (e *Entry) Stamp() int64 { return e.parts().stamp }

// Field returns the field of the entry.
func (e *Entry) Field() Field { return e.parts().field }

// IsPart reports whether the entry is a part of a counter.
func (e *Entry) IsPart() bool { return e.keyInfo&isPart != 0 }

// IsReset reports whether the entry says how much of a counter a removal has seen. It has no value.
func (e *Entry) IsReset() bool { return e.keyInfo&isReset != 0 }

// Shape returns Op.Shape. It is the first field of an entry, so that each read finds it at once.
func (e *Entry) Shape() string {
	if len(e.raw) < 2 || e.raw[0] != tagShape {
		return ""
	}
	if length := e.raw[1]; length < 0x80 {
		return e.raw[2 : 2+length]
	}
	length, size := binary.Uvarint([]byte(e.raw[1:min(len(e.raw), 1+binary.MaxVarintLen64)]))
	return e.raw[1+max(size, 0):][:length]
}

// Part returns the amount of a part of a counter.
func (e *Entry) Part() int64 {
	value := e.Value()
	amount, _ := binary.Varint([]byte(value[:min(len(value), binary.MaxVarintLen64)]))
	return amount
}

func (e *Entry) memory() int { return len(e.raw) + entryOverhead }

// MemoryOf returns the part of Ledger.Memory that some entries take.
func MemoryOf(entries []*Entry) (bytes int) {
	for _, e := range entries {
		bytes += e.memory()
	}
	return bytes
}

// entryParts are all fields of an entry. Entry keeps only those that each read needs.
type entryParts struct {
	field             Field
	stamp, expires    int64
	key, value, tally extent
	isPart            bool
}

func (e *Entry) parts() entryParts {
	parts, _ := scanEntry([]byte(e.raw)) // it was valid in newEntry
	return parts
}

var errEntry = errors.New("an entry is malformed or too large")

func newEntry(writer, number uint64, raw []byte) (*Entry, error) {
	parts, ok := scanEntry(raw)
	if !ok {
		return nil, errEntry
	}
	e := &Entry{raw: string(raw), writer: writer, number: number, expires: parts.expires, value: parts.value}
	e.keyFrom, e.keyInfo = parts.key.from, parts.key.to-parts.key.from
	if utf8.ValidString(e.Key()) {
		e.keyInfo |= keyIsText
	}
	if utf8.ValidString(e.Value()) {
		e.keyInfo |= valueIsText
	}
	if parts.isPart {
		e.keyInfo |= isPart
	} else if parts.tally.to > parts.tally.from {
		e.keyInfo |= isReset
	}
	return e, nil
}

// The tags of the fields of clusterstatev1.Entry.
const (
	tagType    = 1<<3 | 5
	tagField   = 2 << 3
	tagKey     = 3<<3 | 2
	tagStamp   = 4 << 3
	tagExpires = 5 << 3
	tagValue   = 6<<3 | 2
	tagIsPart  = 7 << 3
	tagShape   = 8<<3 | 2
	tagTally   = 9<<3 | 2
)

// scanEntry is the decoder of clusterstatev1.Entry that finds the key and the value, instead of copying them.
func scanEntry(raw []byte) (parts entryParts, ok bool) {
	if len(raw) > MaxEntryBytes {
		return parts, false
	}
	for i := 0; i < len(raw); {
		var tag, v uint64
		tag, i = wire.Tag(raw, i)
		if i < 0 {
			return parts, false
		}
		switch tag {
		case tagType:
			parts.field.Type, i = wire.Fixed32(raw, i)
		case tagField:
			v, i = wire.Varint(raw, i)
			parts.field.Number = uint32(v)
		case tagKey:
			parts.key, i = scanExtent(raw, i)
		case tagStamp:
			v, i = wire.Varint(raw, i)
			parts.stamp = int64(v)
		case tagExpires:
			v, i = wire.Varint(raw, i)
			parts.expires = int64(v)
		case tagValue:
			parts.value, i = scanExtent(raw, i)
		case tagShape:
			_, i = scanExtent(raw, i)
		case tagTally:
			parts.tally, i = scanExtent(raw, i)
		case tagIsPart:
			v, i = wire.Varint(raw, i)
			parts.isPart = v != 0
		default:
			budget := wire.Limits{}.Budget(len(raw))
			i = wire.Skip(raw, i, tag, &budget)
		}
		if i < 0 {
			return parts, false
		}
	}
	return parts, parts.key.to-parts.key.from <= MaxKeyBytes
}

func scanExtent(raw []byte, i int) (found extent, next int) {
	content, next := wire.Bytes(raw, i)
	return extent{uint16(next - len(content)), uint16(next)}, next
}

// encodeEntry puts the shape first. It leaves that out of an entry that would be too large with it, because release 0.3 has
// accepted such a value.
func encodeEntry(e clusterstatev1.Entry) []byte {
	size, shape := e.Size(), clusterstatev1.Entry{Shape: e.Shape}
	raw := make([]byte, 0, size)
	e.Shape = nil
	if size <= MaxEntryBytes {
		raw = shape.AppendTo(raw)
	}
	return e.AppendTo(raw)
}
