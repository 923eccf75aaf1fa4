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

// This file has the reads and writes behind the handles of handle.go (Value, Map, Counter and Counters). A write validates
// and encodes its arguments, and gives them to the Binding. A read finds the entries of a key in an immutable snapshot, as
// a []ledger.Slot. A key has several entries after concurrent writes or if it is a counter, and handle_rules.go combines
// them. Inside an Update, a read also sees the transaction's pending effect on the key.

// Field is for generated code. It describes a field of cluster state, whose values have the Go type V.
type Field[V any] struct {
	// Name is the field's name in the schema.
	Name string
	// Number is the field's number in the schema.
	Number uint32
	// IsMax selects the rule MERGE_MAX.
	IsMax bool
	// IsMin selects the rule MERGE_MIN.
	IsMin bool
	// By returns the field of a message that these rules compare, or nil if it is not set.
	By func(V) any
	// IsByExpiry makes these rules compare the result of Expires instead. A value that never expires then has the latest
	// time.
	IsByExpiry bool
	// Expires returns the field of a message with the time of its expiry, or nil if it is not set.
	Expires func(V) *wire.Timestamp
	// MaxBytes is the size of the largest encoded value, or 0.
	MaxBytes int
	// ByNumber is the number of the field that the option "by" names, or 0.
	ByNumber uint32
	// ExpiresNumber is the number of the field that the option "expires" names, or 0.
	ExpiresNumber uint32
}

// field reads and writes one field by encoded keys. It is immutable.
type field[V any] struct {
	Field[V] // the options from the schema
	codec[V] // encodes and decodes values
	// binding leads to the store, or to the transaction of an Update.
	binding *Binding
	id      ledger.Field
	// isSum is true for a counter (MERGE_SUM). V is then int64.
	isSum bool
	// shape has the field's types and merge rule. Writes record it, and reads skip entries whose shape is incompatible.
	shape shape
}

// fieldKind tells the two kinds of CRDT that a key can hold.
type fieldKind uint8

const (
	registerField fieldKind = iota // written with Set
	counterField                   // written with Add
)

// newField returns a field that is not a map.
func newField[V any](b *Binding, f Field[V], kind fieldKind) field[V] {
	return bindField(b, f, shapeOf(f, classNone, kind == counterField), func(key string) bool { return key == "" })
}

func newMapField[K comparable, V any](b *Binding, f Field[V], kind fieldKind) mapField[K, V] {
	return mapField[K, V]{bindField(b, f, shapeOf(f, classOf[K](), kind == counterField), func(key string) bool {
		_, ok := decodeKey[K](key)
		return ok
	})}
}

// bindField builds a field with the shape own, and registers it so that the store reports entries that do not fit. isKey
// reports whether an encoded key is valid for the field.
func bindField[V any](b *Binding, f Field[V], own shape, isKey func(string) bool) field[V] {
	id := ledger.Field{Type: b.typeID, Number: f.Number}
	codec := codecOf[V]()
	// Each Update builds its handles anew. Their fields are registered already.
	if b.update == nil {
		b.store.schemas.addField(id, b.name+"."+f.Name, own, func(e *ledger.Entry) bool {
			_, err := codec.decode(e.Value())
			return err == nil && isKey(e.Key())
		})
	}
	return field[V]{Field: f, codec: codec, binding: b, id: id, isSum: own.rule == ruleSum, shape: own}
}

func (f *field[V]) clock() lazyClock { return lazyClock{store: f.binding.store} }

// keyCheck says which stored keys a read accepts.
type keyCheck uint8

const (
	anyKey  keyCheck = iota
	textKey          // only valid UTF-8, for maps with string keys
)

// get returns the value of an encoded key. It is the hot path of all reads.
func (f *field[V]) get(key string, check keyCheck) (value V, ok bool) {
	var slots []ledger.Slot
	var pending *effect
	if b := f.binding; b.update == nil { // Binding.lookUp, inlined for speed
		slots = b.store.snapshot().Get(f.id, key)
	} else {
		slots, pending = b.update.lookUp(fieldKey{f.id, key})
	}
	if check == textKey && len(slots) > 0 && !slots[0].KeyIsText() {
		return value, false
	}
	hasOneEntry := len(slots) == 1 && pending == nil
	if !hasOneEntry || slots[0].Expires() != 0 || !f.shape.accepts(slots[0].Entry) {
		now := f.clock()
		value, r := f.read(slots, pending, &now)
		return value, r.isPresent
	}
	// The usual case, one entry without an expiry, needs neither the merge rule nor the clock. That includes a counter with
	// one subtotal, which is encoded like any int64.
	if text, ok := any(&value).(*string); ok && slots[0].ValueIsText() {
		*text = slots[0].Value()
		return value, true
	}
	if value, err := f.decode(slots[0].Value()); err == nil {
		return value, true
	}
	return value, false
}

// conflicts returns the concurrent values of a key with the winner first, or nil if there is no conflict.
func (f *field[V]) conflicts(key string) []V {
	slots, pending := f.binding.lookUp(fieldKey{f.id, key})
	// The transaction has set or removed the key, which resolves any conflict.
	if pending != nil {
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
		cause := fmt.Errorf("it has %d bytes, but the limit is %d: split it into several keys", len(encoded), limit)
		return f.refuse("value", ErrTooLarge, cause)
	}
	// Decoding checks that readers will accept the value. It also gives a copy, which the caller cannot change before the
	// commit.
	value, err := f.decode(string(encoded))
	if err != nil {
		return f.refuse("value", ErrInvalid, err)
	}
	s := step{Op: ledger.Op{Kind: ledger.Set, Key: key, Value: encoded, Shape: f.shape.encode(encoded)}}
	if f.Expires != nil {
		s.Expires = expiryOf(f.Expires(value))
	}
	if f.IsMax || f.IsMin {
		s.isIgnored = func(slots []ledger.Slot, pending *effect) bool {
			now := f.clock()
			present, r := f.read(slots, pending, &now)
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

// add refuses an amount with which the sum that this member sees would wrap around.
func (f *field[V]) add(key string, amount int64) error {
	s := step{Op: ledger.Op{Kind: ledger.Add, Key: key, Amount: amount, Shape: f.shape.encode(nil)}}
	s.check = func(slots []ledger.Slot, pending *effect) error {
		now := f.clock()
		value, _ := f.read(slots, pending, &now)
		if sum, _ := any(value).(int64); (sum+amount > sum) != (amount > 0) {
			return fmt.Errorf("clusterstate: %s.%s: the sum is %w: %d plus %d does not fit 64 bits: remove the counter to reset it",
				f.binding.name, f.Name, ErrTooLarge, sum, amount)
		}
		return nil
	}
	return f.write(s)
}

func (f *field[V]) write(s step) error {
	s.Field = f.id
	return f.binding.write(s)
}

// refuse returns the error for a write, and fails the enclosing Update. what is "key" or "value", and kind is the exported
// error to match.
func (f *field[V]) refuse(what string, kind, cause error) error {
	err := fmt.Errorf("clusterstate: %s.%s: the %s is %w: %w", f.binding.name, f.Name, what, kind, errortext.Cause(cause))
	return f.binding.refuse(err)
}

// mapField is a field that is a map with keys of type K.
type mapField[K comparable, V any] struct{ field[V] }

// lookUp is get for a key that is not encoded yet. It avoids encodeKey, which would allocate.
func (m *mapField[K, V]) lookUp(key K) (value V, ok bool) {
	if text, isText := any(key).(string); isText {
		return m.get(text, textKey)
	}
	encoded := numberKey(key)
	return m.get(string(encoded[:]), anyKey)
}

// encodeValidKey encodes a key for a write, and refuses a string that is not UTF-8.
func (m *mapField[K, V]) encodeValidKey(key K) (string, error) {
	encoded := encodeKey(key)
	if _, ok := decodeKey[K](encoded); !ok {
		return "", m.refuse("key", ErrInvalid, errNotUTF8)
	}
	return encoded, nil
}

// all yields the keys with an encoded prefix that have a value, in ascending order, from one snapshot.
func (m *mapField[K, V]) all(prefix string) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		snapshot, effects := m.binding.fieldSnapshot(m.id)
		now := m.clock()
		for row := range sortedRows(snapshot, m.id, prefix, effects) {
			key, ok := decodeKey[K](row.key)
			if !ok {
				continue
			}
			value, r := m.read(row.slots, effects[row.key], &now)
			if !r.isPresent {
				continue
			}
			if !yield(key, value) {
				return
			}
		}
	}
}

// row is a key with its entries.
type row struct {
	key string
	// slots has the stored entries. It is nil for a key that exists only in an uncommitted Update.
	slots []ledger.Slot
}

// sortedRows yields the keys of a field with a prefix that have stored entries or pending effects, in ascending order.
func sortedRows(snapshot *ledger.Snapshot, field ledger.Field, prefix string, effects map[string]*effect) iter.Seq[row] {
	return func(yield func(row) bool) {
		var added []string
		for key := range effects {
			if strings.HasPrefix(key, prefix) && snapshot.Get(field, key) == nil {
				added = append(added, key)
			}
		}
		slices.Sort(added)
		for slots := range snapshot.Ascending(field, ledger.Range{Prefix: prefix}) {
			for ; len(added) > 0 && added[0] < slots[0].Key(); added = added[1:] {
				if !yield(row{key: added[0]}) {
					return
				}
			}
			if !yield(row{slots[0].Key(), slots}) {
				return
			}
		}
		for _, key := range added {
			if !yield(row{key: key}) {
				return
			}
		}
	}
}
