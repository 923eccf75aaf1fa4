package clusterstate

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"strings"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/data/layout"
)

// shape is what a schema says about the entries of a field. Each entry has that of its writer, so that a reader with another schema
// does not misread it. docs/internals/cluster-state.md has the encoding.
type shape struct {
	key, value class
	rule       rule
	// The rest is for messages. by and expires are the numbers of the fields that these options name, or 0, or unknownNumber.
	by, expires uint64
	message     *layout.Message
}

// class stands for the types with one encoding. From classMessage on, it is a result of layout.Message.Kind.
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

// rule has the numbers of the enum Merge in annotations.proto.
type rule uint8

const (
	ruleLast rule = iota
	ruleMax
	ruleMin
	ruleSum
)

// unknownNumber is for code of release 0.3, which does not say which field an option names. No field can have it.
const unknownNumber = 19000

// anyShape is for entries from exports of release 0.3, which do not say whether they are parts of counters. All readers accept it.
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
	if s.by == 0 && (f.By != nil || f.IsByExpiry) {
		s.by = unknownNumber
	}
	if s.expires == 0 && f.Expires != nil {
		s.expires = unknownNumber
	}
	return s
}

func (s *shape) firstByte() byte { return byte(s.key)<<2 | byte(s.rule) }

// encode returns the shape of an entry with an encoded value.
func (s *shape) encode(value []byte) []byte {
	b := append(make([]byte, 0, 16), s.firstByte(), byte(s.value))
	if s.value < classMessage {
		return b
	}
	return s.message.Append(binary.AppendUvarint(binary.AppendUvarint(b, s.by), s.expires), value)
}

// written returns the shape of an entry, and the layout of its message. What the entry does not say is taken from s.
func (s *shape) written(e *ledger.Entry) (w shape, messageLayout string) {
	switch encoded := e.Shape(); {
	case len(encoded) >= 2:
		w = shape{key: class(encoded[0] >> 2), rule: rule(encoded[0] & 3), value: class(encoded[1])}
		w.by, encoded = cutNumber(encoded[2:])
		w.expires, encoded = cutNumber(encoded)
		return w, encoded
	case encoded == anyShape || e.IsPart() == (s.rule == ruleSum):
		return *s, ""
	case e.IsPart():
		return shape{key: s.key, value: classSigned, rule: ruleSum}, ""
	}
	return shape{key: s.key, value: s.value}, ""
}

func cutNumber(s string) (number uint64, rest string) {
	number, size := binary.Uvarint([]byte(s[:min(len(s), binary.MaxVarintLen64)]))
	return number, s[max(size, 0):]
}

func isSameField(a, b uint64) bool {
	return a == b || a != 0 && b != 0 && (a == unknownNumber || b == unknownNumber)
}

// reads reports whether an entry means the same to this schema as to that of its writer.
func (s *shape) reads(e *ledger.Entry) bool {
	if encoded := e.Shape(); len(encoded) == 2 { // no message
		return encoded[0] == s.firstByte() && class(encoded[1]) == s.value
	}
	w, messageLayout := s.written(e)
	_, fits := s.message.Check(messageLayout)
	return fits && !e.IsReset() && w.key == s.key && w.value == s.value && w.rule == s.rule && isSameField(w.by, s.by)
}

// difference says how the schema of an entry's writer differs, or returns "". Another expiry alone does not keep an entry from
// being read, because it carries its own.
func (s *shape) difference(e *ledger.Entry) string {
	var all []string
	w, messageLayout := s.written(e)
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
