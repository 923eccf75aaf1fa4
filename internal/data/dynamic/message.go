package dynamic

import (
	"fmt"
	"github.com/hearsay-gossip/hearsay/internal/data/rawproto"
	"github.com/hearsay-gossip/hearsay/wire"
	"math"
	"slices"
	"unicode/utf8"
)

// Enum is the number of an enum value.
type Enum int32

// Message is a decoded message, without its unknown fields. A value in it has the Go type that generated code uses, except
// for Enum and *Message.
type Message struct {
	typ *Type
	// values has one element for a field that is not repeated. A map has a *Message for each entry.
	values map[*Field][]any
}

func newMessage(t *Type) *Message { return &Message{t, map[*Field][]any{}} }

// Get returns the value of a field that is not repeated. It is nil if the field has presence and is not set.
func (m *Message) Get(f *Field) any {
	if f.HasPresence && m.values[f] == nil {
		return nil
	}
	return m.orZero(f)
}

func (m *Message) orZero(f *Field) any {
	switch {
	case m.values[f] != nil:
		return m.values[f][0]
	case f.Kind == KindMessage:
		return newMessage(f.Type)
	}
	return scalarOf(f.Kind, rawproto.Record{})
}

// at returns the value of a field of a well-known type, by its index.
func (m *Message) at(index int) any { return m.orZero(m.typ.Fields[index]) }

// add appends a value to a repeated field, or sets another field.
func (m *Message) add(f *Field, value any) {
	if f.IsRepeated {
		m.values[f] = append(m.values[f], value)
		return
	}
	delete(m.values, m.rivalOf(f))
	m.values[f] = []any{value}
}

// rivalOf returns the field that is set in the oneof of f, or nil.
func (m *Message) rivalOf(f *Field) *Field {
	if f.oneof != 0 {
		for other := range m.values {
			if other.oneof == f.oneof {
				return other
			}
		}
	}
	return nil
}

// Decode decodes a message. Like generated code, it refuses strings that are not UTF-8, more elements than max_items, and
// messages beyond the limits of package decoding. Like protobuf-go, it also refuses a message that lacks a required field.
//
// The memory of a generated message is only estimated. Decode errs towards refusing, which suits a value that will be stored.
func (t *Type) Decode(encoded []byte) (*Message, error) { return t.decode(encoded, mostMemory) }

// Check returns an error if generated code would certainly refuse a message. It suits a value that is sent and not stored.
func (t *Type) Check(encoded []byte) error {
	_, err := t.decode(encoded, leastMemory)
	return err
}

func (t *Type) decode(encoded []byte, memoryOf func(*Type) int) (*Message, error) {
	m := newMessage(t)
	limits := wire.Limits{Memory: wire.DefaultMemory}
	if err := m.merge(encoded, &allowance{limits.Budget(len(encoded)), memoryOf}); err != nil {
		return m, err
	}
	return m, m.checkRequired()
}

// checkRequired runs after the decoder, because a message can come in several parts.
func (m *Message) checkRequired() error {
	for _, f := range m.typ.Fields {
		if f.isRequired && m.values[f] == nil {
			return fmt.Errorf("%s.%s is required: set it", m.typ.Name, f.Name)
		}
		if f.Kind != KindMessage {
			continue
		}
		for _, inner := range m.values[f] {
			if err := inner.(*Message).checkRequired(); err != nil {
				return err
			}
		}
	}
	return nil
}

// allowance is what is left of the limits of one message.
type allowance struct {
	wire.Budget
	// memoryOf estimates the bytes of a generated struct.
	memoryOf func(*Type) int
}

// mostMemory counts a slice and a flag for each field, and for the unknown ones.
func mostMemory(t *Type) int { return 32 * (len(t.Fields) + 1) }

// leastMemory counts neither flags nor padding.
func leastMemory(t *Type) (bytes int) {
	if !t.isMapEntry {
		bytes = 24 // the unknown fields
	}
	for _, f := range t.Fields {
		bytes += leastFieldMemory(f)
	}
	return bytes
}

func leastFieldMemory(f *Field) int {
	if f.oneof != 0 { // the cases share one field
		return 0
	}
	if f.IsRepeated && f.Key() == nil {
		return 24
	}
	switch f.Kind.Plain() {
	case KindBool:
		return 1
	case KindInt32, KindUint32, KindFloat, KindEnum:
		return 4
	case KindString:
		return 16
	case KindBytes:
		return 24
	}
	return 8
}

func (m *Message) merge(encoded []byte, budget *allowance) error {
	for i := 0; i < len(encoded); {
		var r rawproto.Record
		r, i = rawproto.Read(encoded, i)
		if i < 0 {
			return rawproto.ErrMalformed
		}
		f := m.typ.Field(r.Number)
		if f == nil {
			continue
		}
		if err := m.mergeRecord(f, r, budget); err != nil {
			return err
		}
		if f.MaxItems > 0 && len(m.values[f]) > f.MaxItems {
			return fmt.Errorf("%s.%s has more than %d elements (max_items): use fewer", m.typ.Name, f.Name, f.MaxItems)
		}
	}
	return nil
}

func (m *Message) mergeRecord(f *Field, r rawproto.Record, budget *allowance) error {
	switch isPacked := f.IsRepeated && r.WireType == rawproto.Bytes && f.Kind.wireType() != rawproto.Bytes; {
	case isPacked:
		for i := 0; i < len(r.Bytes); {
			r.Bits, i = rawproto.ReadNumber(r.Bytes, i, f.Kind.wireType())
			if i < 0 {
				return rawproto.ErrMalformed
			}
			m.add(f, scalarOf(f.Kind, r))
		}
	case r.WireType != f.wireType(): // it counts as an unknown field
	case f.Kind == KindMessage:
		if !budget.Enter(budget.memoryOf(f.Type)) {
			return fmt.Errorf("%w: it has too many messages: split it", wire.ErrLimit)
		}
		defer budget.Leave()
		inner := newMessage(f.Type)
		if !f.IsRepeated {
			inner = m.orZero(f).(*Message)
		}
		m.add(f, inner)
		return inner.merge(r.Bytes, budget)
	case f.Kind == KindString && !f.skipsUTF8 && !utf8.Valid(r.Bytes):
		return fmt.Errorf("%s.%s is not UTF-8", m.typ.Name, f.Name)
	default:
		m.add(f, scalarOf(f.Kind, r))
	}
	return nil
}

func scalarOf(kind Kind, r rawproto.Record) any {
	switch kind {
	case KindDouble:
		return math.Float64frombits(r.Bits)
	case KindFloat:
		return math.Float32frombits(uint32(r.Bits))
	case KindSint32:
		return wire.UnZigZag32(r.Bits)
	case KindSint64:
		return wire.UnZigZag(r.Bits)
	case KindInt32, KindSfixed32:
		return int32(r.Bits)
	case KindInt64, KindSfixed64:
		return int64(r.Bits)
	case KindUint32, KindFixed32:
		return uint32(r.Bits)
	case KindBool:
		return r.Bits != 0
	case KindEnum:
		return Enum(r.Bits)
	case KindString:
		return string(r.Bytes)
	case KindBytes:
		return slices.Clone(r.Bytes)
	}
	return r.Bits
}

// AppendTo appends the encoded message to b.
func (m *Message) AppendTo(b []byte) []byte {
	for _, f := range m.typ.Fields {
		values := m.values[f]
		if len(values) > 0 && f.IsRepeated && !f.isExpanded && f.Kind.wireType() != rawproto.Bytes {
			var packed []byte
			for _, value := range values {
				packed = recordOf(f, value).AppendValue(packed)
			}
			b = rawproto.Record{Number: f.Number, WireType: rawproto.Bytes, Bytes: packed}.AppendTo(b)
			continue
		}
		for _, value := range values {
			r := recordOf(f, value)
			if isZero := r.Bits == 0 && len(r.Bytes) == 0; !isZero || f.IsRepeated || f.HasPresence || m.typ.isMapEntry {
				b = r.AppendTo(b)
			}
		}
	}
	return b
}

func recordOf(f *Field, value any) rawproto.Record {
	r := rawproto.Record{Number: f.Number, WireType: f.wireType()}
	switch v := value.(type) {
	case float64:
		r.Bits = math.Float64bits(v)
	case float32:
		r.Bits = uint64(math.Float32bits(v))
	case int32:
		r.Bits = uint64(v)
	case int64:
		r.Bits = uint64(v)
	case uint32:
		r.Bits = uint64(v)
	case uint64:
		r.Bits = v
	case Enum:
		r.Bits = uint64(v)
	case bool:
		if v {
			r.Bits = 1
		}
	case string:
		r.Bytes = []byte(v)
	case []byte:
		r.Bytes = v
	case *Message:
		r.Bytes = v.AppendTo(nil)
	}
	if f.Kind == KindSint32 || f.Kind == KindSint64 {
		r.Bits = wire.ZigZag(int64(r.Bits))
	}
	return r
}
