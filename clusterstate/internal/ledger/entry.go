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

// This file has the entry, which is what one write stores under a key. Members keep and relay the exact encoded bytes of an
// entry, so that fields of later releases survive. An Entry is those bytes plus the offsets and flags that make reads fast.
//
// An entry holds a value, a subtotal (one process's share of a counter, which the schema calls a part), or a reset (a note
// of how much of a subtotal a removal has seen). counter_tally.go explains the last two.

const (
	// MaxKeyBytes is the size of the longest key.
	MaxKeyBytes = 256
	// MaxEntryBytes is the size of the largest encoded entry.
	MaxEntryBytes = math.MaxUint16

	// entryOverhead is the memory that an entry is charged besides its encoded bytes. As those bytes also hold tags, the
	// field and a timestamp, an entry costs about 160 bytes more than its key and value.
	entryOverhead = 142
)

// Field identifies a field of a message of cluster state.
type Field struct {
	// Type is the hash of the message's full name (state.TypeID), or 0 for the store's internal entries.
	Type uint32
	// Number is the number of the field in that message.
	Number uint32
}

// Compare orders fields by type and number.
func (f Field) Compare(o Field) int { return cmp.Compare(f.order(), o.order()) }

func (f Field) order() uint64 { return uint64(f.Type)<<32 | uint64(f.Number) }

// Entry is the content of one write. It is immutable.
type Entry struct {
	// raw is the encoded clusterstatev1.Entry, of at most MaxEntryBytes.
	raw string
	// writer is the ID of the process that made the write.
	writer uint64
	// number is the sequence number that this process gave the write, from 1.
	number uint64
	// expires is the time of expiry in milliseconds since 1970, or 0 for never.
	expires int64
	// value locates the value in raw.
	value extent
	// keyFrom is the offset of the key in raw.
	keyFrom uint16
	// keyInfo packs the length of the key with the four flags below. Separate fields would cost 16 more bytes per entry.
	keyInfo uint16
}

// The bits of Entry.keyInfo; keyLength masks the length. The text flags cache whether the bytes are valid UTF-8, which
// readers of strings require. Checking at each read would take as long as the rest of the read.
const (
	keyIsText   = 1 << 15
	valueIsText = 1 << 14
	isSubtotal  = 1 << 13
	isReset     = 1 << 12
	keyLength   = isReset - 1
)

// extent locates the bytes Entry.raw[from:to].
type extent struct {
	from uint16 // inclusive
	to   uint16 // exclusive
}

// Writer returns the ID of the process that has written the entry.
func (e *Entry) Writer() uint64 { return e.writer }

// Number returns the sequence number that the writer gave the entry.
func (e *Entry) Number() uint64 { return e.number }

// Key returns the encoded map key, or "" if the field is not a map.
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
func (e *Entry) Stamp() int64 { return e.scan().stamp }

// Field returns the field of the entry.
func (e *Entry) Field() Field { return e.scan().field }

// IsSubtotal reports whether the entry is one writer's share of a counter.
func (e *Entry) IsSubtotal() bool { return e.keyInfo&isSubtotal != 0 }

// IsReset reports whether the entry says how much of a counter a removal has seen. It has no value.
func (e *Entry) IsReset() bool { return e.keyInfo&isReset != 0 }

// Shape returns the encoded types and merge rule that the field had in the writer's schema, or "" if the entry does not
// record them. The shape is encoded first, so that reads find it without scanning.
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

// Amount returns the value of a subtotal.
func (e *Entry) Amount() int64 {
	value := e.Value()
	amount, _ := binary.Varint([]byte(value[:min(len(value), binary.MaxVarintLen64)]))
	return amount
}

// memory returns the bytes that the entry counts against the ledger's limit.
func (e *Entry) memory() int { return len(e.raw) + entryOverhead }

// MemoryOf returns the part of Ledger.Memory that some entries take.
func MemoryOf(entries []*Entry) (bytes int) {
	for _, e := range entries {
		bytes += e.memory()
	}
	return bytes
}

// scannedEntry is the result of parsing Entry.raw. Entry caches only what every read needs, and scans again for the rest.
type scannedEntry struct {
	// field is the field of cluster state that was written.
	field Field
	// stamp is the writer's clock at the write, in milliseconds since 1970.
	stamp int64
	// expires is the time of expiry in the same unit, or 0.
	expires int64
	// key locates the map key.
	key extent
	// value locates the value.
	value extent
	// tally locates the encoded clusterstatev1.Tally of a subtotal or reset. It is empty in other entries.
	tally extent
	// isSubtotal is the schema's is_part.
	isSubtotal bool
}

func (e *Entry) scan() scannedEntry {
	scanned, _ := scanEntry([]byte(e.raw)) // it was valid in newEntry
	return scanned
}

var errEntry = errors.New("an entry is malformed or too large")

// newEntry validates an encoded clusterstatev1.Entry, and returns an Entry with a copy of it.
func newEntry(writer, number uint64, raw []byte) (*Entry, error) {
	scanned, ok := scanEntry(raw)
	if !ok {
		return nil, errEntry
	}
	e := &Entry{raw: string(raw), writer: writer, number: number, expires: scanned.expires, value: scanned.value}
	e.keyFrom = scanned.key.from
	e.keyInfo = scanned.key.to - scanned.key.from
	if utf8.ValidString(e.Key()) {
		e.keyInfo |= keyIsText
	}
	if utf8.ValidString(e.Value()) {
		e.keyInfo |= valueIsText
	}
	if scanned.isSubtotal {
		e.keyInfo |= isSubtotal
	} else if scanned.tally.to > scanned.tally.from {
		e.keyInfo |= isReset
	}
	return e, nil
}

// The protobuf tags of the fields of clusterstatev1.Entry: field number << 3 | wire type.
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

// scanEntry parses a clusterstatev1.Entry. Unlike the generated decoder, it locates the key and the value without copying
// them. ok is false if the entry is malformed or exceeds a size limit.
func scanEntry(raw []byte) (scanned scannedEntry, ok bool) {
	if len(raw) > MaxEntryBytes {
		return scanned, false
	}
	for i := 0; i < len(raw); {
		var tag, v uint64
		tag, i = wire.Tag(raw, i)
		if i < 0 {
			return scanned, false
		}
		switch tag {
		case tagType:
			scanned.field.Type, i = wire.Fixed32(raw, i)
		case tagField:
			v, i = wire.Varint(raw, i)
			scanned.field.Number = uint32(v)
		case tagKey:
			scanned.key, i = scanExtent(raw, i)
		case tagStamp:
			v, i = wire.Varint(raw, i)
			scanned.stamp = int64(v)
		case tagExpires:
			v, i = wire.Varint(raw, i)
			scanned.expires = int64(v)
		case tagValue:
			scanned.value, i = scanExtent(raw, i)
		case tagShape:
			_, i = scanExtent(raw, i)
		case tagTally:
			scanned.tally, i = scanExtent(raw, i)
		case tagIsPart:
			v, i = wire.Varint(raw, i)
			scanned.isSubtotal = v != 0
		default:
			budget := wire.Limits{}.Budget(len(raw))
			i = wire.Skip(raw, i, tag, &budget)
		}
		if i < 0 {
			return scanned, false
		}
	}
	return scanned, scanned.key.to-scanned.key.from <= MaxKeyBytes
}

// scanExtent locates the length-prefixed bytes at raw[i:]. next is the offset behind them, or negative if they are
// malformed.
func scanExtent(raw []byte, i int) (found extent, next int) {
	content, next := wire.Bytes(raw, i)
	return extent{uint16(next - len(content)), uint16(next)}, next
}

// encodeEntry encodes e with the shape first, where Entry.Shape expects it. It omits a shape that would make the entry too
// large: a value that was stored without a shape must still fit.
func encodeEntry(e clusterstatev1.Entry) []byte {
	size := e.Size()
	shape := clusterstatev1.Entry{Shape: e.Shape}
	raw := make([]byte, 0, size)
	e.Shape = nil
	if size <= MaxEntryBytes {
		raw = shape.AppendTo(raw)
	}
	return e.AppendTo(raw)
}
