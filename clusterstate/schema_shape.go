package clusterstate

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"strings"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/data/layout"
)

// shape summarises how a schema defines a field: its types and its merge rule. Members can run different schemas, and the
// bytes of a value do not reveal its type. So each write stores its encoded shape in the entry (encode), reads skip entries
// with an incompatible shape (accepts), and schema_audit.go tells the operator (difference).
// docs/internals/formats.md has the encoding.
//
// A hash of the schema would be shorter, but could not tell an added field from a changed one once the writer is gone.
type shape struct {
	// key is the class of the map keys, or classNone if the field is not a map.
	key class
	// value is the class of the values.
	value class
	// rule chooses among concurrent writes.
	rule rule
	// by is the number of the field inside a message value that MERGE_MAX or MERGE_MIN compares. It is 0 for none, and may
	// be unknownNumber.
	by uint64
	// expires is likewise the number of the field with the time of expiry.
	expires uint64
	// message has the types of the fields inside a message value, its layout. It is nil for other values.
	message *layout.Message
}

// class is a group of types that share an encoding, such as int32 and int64. Values from classMessage up are kinds of
// messages (layout.Message.Kind). Entries store these numbers, so they must not change.
type class uint8

const (
	classNone class = iota
	classBytes
	classBool
	classSigned
	classUnsigned
	classFloat
	classDouble
	classMessage class = 11
)

// rule is a merge rule, numbered as in the enum Merge of annotations.proto.
type rule uint8

const (
	ruleLast rule = iota
	ruleMax
	ruleMin
	ruleSum
)

// unknownNumber means that an option is set, but not known which field it names. Stored shapes can have it.
// Protobuf reserves this number, so no real field has it.
const unknownNumber = 19000

// anyShape is an encoded shape that all readers accept. Imports give it to exported entries without a shape, which may
// be either values or subtotals of counters.
const anyShape = "\x00"

func (c class) String() string {
	names := [...]string{"none", "string or bytes", "bool", "signed integer or enum", "unsigned integer", "float", "double"}
	if int(c) < len(names) {
		return names[c]
	}
	return layout.KindName(byte(c))
}

func (r rule) String() string {
	return [...]string{"MERGE_LAST", "MERGE_MAX", "MERGE_MIN", "MERGE_SUM"}[r]
}

// classOf returns the class of a Go type of keys or values.
func classOf[V any]() class {
	switch reflect.TypeFor[V]().Kind() {
	case reflect.String, reflect.Slice:
		return classBytes
	case reflect.Bool:
		return classBool
	case reflect.Int32, reflect.Int64:
		return classSigned
	case reflect.Uint32, reflect.Uint64:
		return classUnsigned
	case reflect.Float32:
		return classFloat
	case reflect.Float64:
		return classDouble
	}
	return classMessage
}

// shapeOf returns the shape of a field in this program. isSum is true for a counter.
func shapeOf[V any](f Field[V], key class, isSum bool) shape {
	s := shape{key: key, value: classOf[V](), by: uint64(f.ByNumber), expires: uint64(f.ExpiresNumber)}
	switch {
	case isSum:
		s.rule = ruleSum
	case f.IsMax:
		s.rule = ruleMax
	case f.IsMin:
		s.rule = ruleMin
	}
	if m, ok := any(*new(V)).(layout.Generated); ok {
		s.message = layout.Of(m)
		s.value = class(s.message.Kind())
	}
	hasBy := f.By != nil || f.IsByExpiry
	if s.by == 0 && hasBy {
		s.by = unknownNumber
	}
	if s.expires == 0 && f.Expires != nil {
		s.expires = unknownNumber
	}
	return s
}

func (s *shape) firstByte() byte { return byte(s.key)<<2 | byte(s.rule) }

// encode returns the bytes to store beside the encoded value. For a message, they list the types of only the fields that
// value uses.
func (s *shape) encode(value []byte) []byte {
	b := append(make([]byte, 0, 16), s.firstByte(), byte(s.value))
	if s.value < classMessage {
		return b
	}
	return s.message.Append(binary.AppendUvarint(binary.AppendUvarint(b, s.by), s.expires), value)
}

// writerShape decodes the shape with which e was written, and returns the still encoded layout of a message value. An entry
// without a shape tells only whether it belongs to a counter; the rest is assumed to match s.
func (s *shape) writerShape(e *ledger.Entry) (w shape, messageLayout string) {
	switch encoded := e.Shape(); {
	case len(encoded) >= 2:
		w = shape{key: class(encoded[0] >> 2), rule: rule(encoded[0] & 3), value: class(encoded[1])}
		w.by, encoded = cutNumber(encoded[2:])
		w.expires, encoded = cutNumber(encoded)
		return w, encoded
	case encoded == anyShape || e.IsSubtotal() == (s.rule == ruleSum):
		// Nothing contradicts s: the entry fits any shape, or entry and schema agree on whether the field is a counter.
		return *s, ""
	case e.IsSubtotal():
		return shape{key: s.key, value: classSigned, rule: ruleSum}, ""
	}
	return shape{key: s.key, value: s.value}, ""
}

// cutNumber removes a varint from the front of s. It returns 0 if there is none.
func cutNumber(s string) (number uint64, rest string) {
	number, size := binary.Uvarint([]byte(s[:min(len(s), binary.MaxVarintLen64)]))
	return number, s[max(size, 0):]
}

// isSameField compares two values of shape.by or shape.expires. unknownNumber matches any field, but not an unset option.
func isSameField(a, b uint64) bool {
	if a == 0 || b == 0 {
		return a == b
	}
	return a == b || a == unknownNumber || b == unknownNumber
}

// accepts reports whether e means the same in this schema as in its writer's. It rejects resets, the valueless entries that
// the removal of a counter leaves.
func (s *shape) accepts(e *ledger.Entry) bool {
	if encoded := e.Shape(); len(encoded) == 2 { // the fast path for values that are not messages
		return encoded[0] == s.firstByte() && class(encoded[1]) == s.value
	}
	w, messageLayout := s.writerShape(e)
	_, fits := s.message.Check(messageLayout)
	hasSameTypes := fits && w.key == s.key && w.value == s.value
	hasSameRule := w.rule == s.rule && isSameField(w.by, s.by)
	return hasSameTypes && hasSameRule && !e.IsReset()
}

// difference describes how the schema of e's writer differs, or returns "". It also reports a different option "expires",
// which accepts tolerates because each entry carries its own time of expiry.
func (s *shape) difference(e *ledger.Entry) string {
	var all []string
	w, messageLayout := s.writerShape(e)
	if w.key != s.key {
		all = append(all, fmt.Sprintf("the key type %v instead of %v", w.key, s.key))
	}
	if w.value != s.value {
		all = append(all, fmt.Sprintf("the type %v instead of %v", w.value, s.value))
	} else if conflict, fits := s.message.Check(messageLayout); !fits {
		all = append(all, conflict.String())
	}
	if w.rule != s.rule {
		all = append(all, fmt.Sprintf("%v instead of %v", w.rule, s.rule))
	} else if !isSameField(w.by, s.by) {
		all = append(all, `another option "by"`)
	}
	if len(all) == 0 && !isSameField(w.expires, s.expires) {
		return `another option "expires"`
	}
	return strings.Join(all, " and ")
}
