package backup

import (
	"encoding/binary"
	"hash/crc32"
	"strconv"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file converts one JSON object of an imported text into an Entry; textReader.entryOf chooses the function. An object
// is a raw entry (any stored write, in base64), a readable entry of the agent's key-value store, or an entry from Consul.
// The functions report problems through their argument f, whose method end returns the first.
//
// A part is one process's subtotal of a counter; the formats fix that word.

// The fields of hearsay.kv.v1.KV. Its generated code imports package clusterstate, so it cannot be used here.
var (
	KVValues   = ledger.Field{Type: state.TypeID("hearsay.kv.v1.KV"), Number: 1}
	KVCounters = ledger.Field{Type: KVValues.Type, Number: 2}
)

// The protobuf tags of the fields of hearsay.kv.v1.Value: field number << 3 | wire type.
const (
	tagData      = 1<<3 | 2
	tagExpiresAt = 2<<3 | 2
)

// Entry is one value, or one part of a counter, in a form that is the same for all formats.
type Entry struct {
	// Field is the field of cluster state to which the entry belongs.
	Field ledger.Field
	// Key is the encoded map key, or "" if the field is not a map.
	Key string
	Content
}

// Content is an Entry without its field and key. An import holds a Content for each key, so its size of 64 bytes matters.
type Content struct {
	// Value is the encoded value. In a part it is a zigzag varint.
	Value string
	// Shape encodes the field's types and merge rule in the writer's schema. It is empty if the input does not say.
	Shape string
	// Writer is the ID of the process that wrote the entry. It is 0 in formats that have only one entry for each key.
	Writer uint64
	// Written is the time of the write in milliseconds since 1970, or 0 if it is unknown.
	Written int64
	// Expires is the time of expiry in the same unit, or 0 for never.
	Expires int64
	// IsPart is true if the entry is known to be a part of a counter.
	IsPart bool
	// MayBePart is true if the entry looks like a part, but comes from an export without shapes, which does not mark parts.
	MayBePart bool
	// Line is the line in a JSON input, from 1. It is 0 for entries from a store or its file.
	Line uint32
}

// Amount returns the value of a part.
func (e *Content) Amount() int64 {
	amount, _ := binary.Varint([]byte(e.Value))
	return amount
}

// SetAmount sets the value of a part.
func (e *Content) SetAmount(amount int64) { e.Value = string(binary.AppendVarint(nil, amount)) }

// Checksum returns a CRC of all fields that a raw entry has. Backups store the result, so the formula must never change.
func (e *Entry) Checksum() uint32 {
	b := wire.AppendBool(make([]byte, 0, 128), e.IsPart)
	for _, number := range []uint64{uint64(e.Field.Type), uint64(e.Field.Number), e.Writer, uint64(e.Written), uint64(e.Expires)} {
		b = binary.AppendUvarint(b, number)
	}
	for _, text := range []string{e.Key, e.Shape, e.Value} {
		b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
	}
	return crc32.ChecksumIEEE(b)
}

// isAmount reports whether value is exactly one varint, as the value of a part must be.
func isAmount(value string) bool {
	_, n := binary.Varint([]byte(value))
	return n > 0 && n == len(value)
}

// rawEntry reads a clusterstate.RawEntry.
func rawEntry(f *fields) (e Entry) {
	var key, value, shape []byte
	var writer string
	f.required("type", &e.Field.Type)
	f.required("field", &e.Field.Number)
	f.required("key_base64", &key)
	f.required("base64", &value)
	f.required("writer", &writer)
	f.required("written_ms", &e.Written)
	f.optional("expires_ms", &e.Expires)
	f.optional("shape_base64", &shape)
	f.optional("is_part", &e.IsPart)
	e.Key = string(key)
	e.Value = string(value)
	e.Shape = string(shape)
	var err error
	if e.Writer, err = strconv.ParseUint(writer, 10, 64); err != nil {
		f.fail(`the field "writer" must be a decimal number, but is %.60q`, writer)
	}
	var checksum uint32
	hasChecksum := f.optional("checksum", &checksum)
	if hasChecksum && checksum != e.Checksum() {
		f.fail(`the entry has changed since the export: use another copy, or remove its field "checksum" if that is intended`)
	}
	// ownType marks the store's internal entries. Only the fork, the record of a state's move to another cluster, can occur
	// in an export, and textReader.use skips it.
	if e.Field.Type == ownType && !e.isFork() {
		f.fail(`the field "type" must not be 0`)
	}
	canBePart := isAmount(e.Value) && e.Expires == 0
	if e.IsPart && !canBePart {
		f.fail("a part of a counter must be a varint without an expiry")
	}
	return e
}

// kvEntry reads an admin.KVEntry.
func kvEntry(f *fields) Entry {
	key := kvKey(f)
	var data []byte
	switch {
	case f.has("counter"):
		var sum int64
		f.required("counter", &sum)
		return Entry{Field: KVCounters, Key: key, Content: Content{Value: string(binary.AppendVarint(nil, sum)), IsPart: true}}
	case f.has("base64"):
		f.required("base64", &data)
	default:
		var text exactjson.Text
		f.required("value", &text)
		data = []byte(text)
	}
	e := kvValue(key, data)
	if f.has("expires") || f.has("ttl") {
		f.fail(`"expires" and "ttl" are for the entries of a map: give the time as "expires_at"`)
	}
	var expiry string
	if f.optional("expires_at", &expiry) {
		at, err := notation.Expiry(expiry)
		if err != nil {
			f.fail(`the field "expires_at" is %.60q: %v`, expiry, err)
		}
		e.Value += encodeField(tagExpiresAt, wire.NewTimestamp(at).AppendTo(nil))
		e.Expires = at.Add(time.Millisecond - 1).UnixMilli() // rounded up, so that nothing expires early
	}
	return e
}

// consulEntry reads an element of the output of "consul kv export".
func consulEntry(f *fields) (e Entry, flags uint64) {
	key := kvKey(f)
	var data []byte
	f.required("flags", &flags)
	f.required("value", &data)
	f.optional("namespace", new(string))
	f.optional("partition", new(string))
	return kvValue(key, data), flags
}

func kvKey(f *fields) string {
	var key exactjson.Text
	f.required("key", &key)
	return string(key)
}

// kvValue returns the entry with which the key-value store holds data under key.
func kvValue(key string, data []byte) Entry {
	e := Entry{Field: KVValues, Key: key}
	if len(data) > 0 {
		e.Value = encodeField(tagData, data)
	}
	return e
}

// encodeField returns a length-delimited protobuf field.
func encodeField(tag byte, content []byte) string {
	return string(binary.AppendUvarint([]byte{tag}, uint64(len(content)))) + string(content)
}
