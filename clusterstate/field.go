package clusterstate

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Field is for generated code. It describes a field of cluster state, whose values have the Go type V.
type Field[V any] struct {
	Name   string
	Number uint32
	// IsMax and IsMin select the rules MERGE_MAX and MERGE_MIN.
	IsMax, IsMin bool
	// By returns the field of a message that these rules compare, or nil if it is not set.
	By func(V) any
	// IsByExpiry makes them compare the result of Expires instead. A value that never expires then has the latest time.
	IsByExpiry bool
	// Expires returns the field of a message with the time of its expiry, or nil if it is not set.
	Expires func(V) *wire.Timestamp
	// MaxBytes is the size of the largest encoded value, or 0.
	MaxBytes int
	// ByNumber and ExpiresNumber are the numbers of the fields that the options by and expires name, or 0.
	ByNumber, ExpiresNumber uint32
}

// field reads and writes a field by encoded keys. All handles consist of it.
type field[V any] struct {
	Field[V]
	codec[V]
	binding *Binding
	id      ledger.Field
	// isSum selects MERGE_SUM. V is int64 then.
	isSum bool
	shape shape
}

func newField[V any](b *Binding, f Field[V], isSum bool) field[V] {
	return bindField(b, f, shapeOf(f, classNone, isSum), func(key string) bool { return key == "" })
}

func newKeyed[K comparable, V any](b *Binding, f Field[V], isSum bool) keyed[K, V] {
	return keyed[K, V]{bindField(b, f, shapeOf(f, classOf[K](), isSum), func(key string) bool {
		_, ok := decodeKey[K](key)
		return ok
	})}
}

func bindField[V any](b *Binding, f Field[V], own shape, isKey func(string) bool) field[V] {
	id, codec := ledger.Field{Type: b.typeID, Number: f.Number}, codecOf[V]()
	if b.update == nil {
		b.store.schemas.addField(id, b.name+"."+f.Name, own, func(e *ledger.Entry) bool {
			_, err := codec.decode(e.Value())
			return err == nil && isKey(e.Key())
		})
	}
	return field[V]{Field: f, codec: codec, binding: b, id: id, isSum: own.rule == ruleSum, shape: own}
}

func (f *field[V]) clock() clock { return clock{store: f.binding.store} }

// get returns the value of a key. If isText is true, the key must be UTF-8.
func (f *field[V]) get(key string, isText bool) (value V, ok bool) {
	var slots []ledger.Slot
	var own *effect
	if b := f.binding; b.update == nil { // Binding.lookUp, without the time of a call
		slots = b.store.snapshot().Get(f.id, key)
	} else {
		slots, own = b.update.lookUp(place{f.id, key})
	}
	if isText && len(slots) > 0 && !slots[0].KeyIsText() {
		return value, false
	}
	if len(slots) != 1 || own != nil || slots[0].Expires() != 0 || !f.shape.reads(slots[0].Entry) {
		now := f.clock()
		value, r := f.read(slots, own, &now)
		return value, r.isPresent
	}
	// The usual case needs no rule. A part of a counter is encoded as an int64 is.
	if text, ok := any(&value).(*string); ok && slots[0].ValueIsText() {
		*text = slots[0].Value()
		return value, true
	}
	if value, err := f.decode(slots[0].Value()); err == nil {
		return value, true
	}
	return value, false
}

func (f *field[V]) conflicts(key string) []V {
	slots, own := f.binding.lookUp(place{f.id, key})
	if own != nil {
		return nil
	}
	now := f.clock()
	return f.ranked(slots, &now)
}

func (f *field[V]) set(key string, value V) error {
	if isNilMessage(value) {
		return f.refuse("value", ErrInvalid, errNilMessage)
	}
	encoded := f.encode(value)
	if limit := f.maxBytes(); len(encoded) > limit {
		return f.refuse("value", ErrTooLarge, fmt.Errorf("it has %d bytes, but the limit is %d: split it into several keys", len(encoded), limit))
	}
	// This is the value that readers get. Unlike the caller's, it cannot change until an update is written.
	value, err := f.decode(string(encoded))
	if err != nil {
		return f.refuse("value", ErrInvalid, err)
	}
	s := step{Op: ledger.Op{Kind: ledger.Set, Key: key, Value: encoded, Shape: f.shape.encode(encoded)}}
	if f.Expires != nil {
		s.Expires = expiryOf(f.Expires(value))
	}
	if f.IsMax || f.IsMin {
		s.isIgnored = func(slots []ledger.Slot, own *effect) bool {
			now := f.clock()
			present, r := f.read(slots, own, &now)
			return r.isPresent && f.compareValues(value, present) < 0
		}
	}
	return f.write(s)
}

func (f *field[V]) maxBytes() int {
	if f.MaxBytes > 0 {
		return min(f.MaxBytes, ledger.MaxEntryBytes)
	}
	return ledger.MaxEntryBytes
}

func (f *field[V]) remove(key string) error {
	return f.write(step{Op: ledger.Op{Kind: ledger.Remove, Key: key}})
}

func (f *field[V]) add(key string, amount int64) error {
	return f.write(step{Op: ledger.Op{Kind: ledger.Add, Key: key, Amount: amount, Shape: f.shape.encode(nil)}})
}

func (f *field[V]) write(s step) error {
	s.Field = f.id
	return f.binding.write(s)
}

// refuse returns the error for a key or a value that cannot be written.
func (f *field[V]) refuse(what string, kind, cause error) error {
	return f.binding.refuse(fmt.Errorf("clusterstate: %s.%s: the %s is %w: %w", f.binding.name, f.Name, what, kind, errortext.Cause(cause)))
}

// keyed is a field that is a map.
type keyed[K comparable, V any] struct{ field[V] }

// lookUp is get with a key of the schema. It does not use encodeKey, whose result would be allocated.
func (m *keyed[K, V]) lookUp(key K) (value V, ok bool) {
	if text, isText := any(key).(string); isText {
		return m.get(text, true)
	}
	encoded := numberKey(key)
	return m.get(string(encoded[:]), false)
}

// checked encodes a key for a write.
func (m *keyed[K, V]) checked(key K) (string, error) {
	encoded := encodeKey(key)
	if _, ok := decodeKey[K](encoded); !ok {
		return "", m.refuse("key", ErrInvalid, errNotUTF8)
	}
	return encoded, nil
}

func (m *keyed[K, V]) all() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		snapshot, effects := m.binding.instant(m.id)
		now := m.clock()
		for _, row := range sortedRows(snapshot, m.id, effects) {
			if key, ok := decodeKey[K](row.key); ok {
				if value, r := m.read(row.slots, effects[row.key], &now); r.isPresent && !yield(key, value) {
					return
				}
			}
		}
	}
}

// row is a key with its entries.
type row struct {
	key   string
	slots []ledger.Slot
}

// sortedRows returns the keys that have entries or effects.
func sortedRows(snapshot *ledger.Snapshot, field ledger.Field, effects map[string]*effect) (rows []row) {
	for slots := range snapshot.All(field) {
		rows = append(rows, row{slots[0].Key(), slots})
	}
	for key := range effects {
		if snapshot.Get(field, key) == nil {
			rows = append(rows, row{key: key})
		}
	}
	slices.SortFunc(rows, func(a, b row) int { return strings.Compare(a.key, b.key) })
	return rows
}
