package backup

import (
	"encoding/binary"
	"hash/crc32"
	"strconv"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The fields of hearsay.kv.v1.KV. Its generated code imports package clusterstate, so it cannot be used here.
var (
	KVValues   = ledger.Field{Type: state.TypeID("hearsay.kv.v1.KV"), Number: 1}
	KVCounters = ledger.Field{Type: KVValues.Type, Number: 2}
)

// The tags of the fields of hearsay.kv.v1.Value.
const (
	tagData      = 1<<3 | 2
	tagExpiresAt = 2<<3 | 2
)

// Entry is a value, or a part of a counter. Its fields are those of a ledger.Entry.
type Entry struct {
	Field ledger.Field
	Key   string
	Content
}

// Content is an Entry without its place. An import holds one for each key, so its size of 64 bytes matters.
type Content struct {
	Value, Shape string
	// Writer is 0 if the entry stands for its whole key.
	Writer           uint64
	Written, Expires int64
	// MayBePart means that the input does not say whether the entry is a part.
	IsPart, MayBePart bool
	// Line is 0 in a File.
	Line uint32
}

// Amount returns the value of a part.
func (e *Content) Amount() int64 {
	amount, _ := binary.Varint([]byte(e.Value))
	return amount
}

// SetAmount sets the value of a part.
func (e *Content) SetAmount(amount int64) { e.Value = string(binary.AppendVarint(nil, amount)) }

// Checksum covers all that a raw entry says. Backups have it, so it must never change.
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
	e.Key, e.Value, e.Shape = string(key), string(value), string(shape)
	var err error
	if e.Writer, err = strconv.ParseUint(writer, 10, 64); err != nil {
		f.fail(`the field "writer" must be a decimal number, but is %.60q`, writer)
	}
	if sum := new(uint32); f.optional("checksum", sum) && *sum != e.Checksum() {
		f.fail(`the entry has changed since the export: use another copy, or remove its field "checksum" if that is intended`)
	}
	if e.Field.Type == ownType && !e.isFork() {
		f.fail(`the field "type" must not be 0`)
	}
	if e.IsPart && (!isAmount(e.Value) || e.Expires != 0) {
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
	if at := new(time.Time); f.optional("expires_at", at) {
		e.Value += encodeField(tagExpiresAt, wire.NewTimestamp(*at).AppendTo(nil))
		e.Expires = max(at.Add(time.Millisecond-1).UnixMilli(), 1)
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

func kvValue(key string, data []byte) Entry {
	e := Entry{Field: KVValues, Key: key}
	if len(data) > 0 {
		e.Value = encodeField(tagData, data)
	}
	return e
}

func encodeField(tag byte, content []byte) string {
	return string(binary.AppendUvarint([]byte{tag}, uint64(len(content)))) + string(content)
}
