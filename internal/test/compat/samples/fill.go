package samples

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wirejson"
)

// Fill sets fields of a message and all fields below them, each number to another value.
func Fill(t *testing.T, m wirejson.Message, fields ...protoreflect.FieldDescriptor) {
	t.Helper()
	var f filler
	dynamic := dynamicpb.NewMessage(fields[0].ContainingMessage())
	for _, field := range fields {
		f.set(dynamic, field)
	}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(dynamic)
	if err != nil {
		t.Fatal(err)
	}
	if err := m.UnmarshalLimits(encoded, wire.Unlimited); err != nil {
		t.Fatal(err)
	}
}

// FieldsOf returns all fields of a message.
func FieldsOf(m protoreflect.MessageDescriptor) (list []protoreflect.FieldDescriptor) {
	for i := range m.Fields().Len() {
		list = append(list, m.Fields().Get(i))
	}
	return list
}

// filler is the last number that was used.
type filler uint64

func (f *filler) set(m protoreflect.Message, field protoreflect.FieldDescriptor) {
	switch {
	case field.IsMap():
		entries := m.Mutable(field).Map()
		value := entries.NewValue()
		if field.MapValue().Message() != nil {
			f.setAll(value.Message())
		} else {
			value = f.scalar(field.MapValue())
		}
		entries.Set(f.scalar(field.MapKey()).MapKey(), value)
	case field.IsList():
		list := m.Mutable(field).List()
		for range 2 {
			if field.Message() != nil {
				f.setAll(list.AppendMutable().Message())
			} else {
				list.Append(f.scalar(field))
			}
		}
	case field.Message() != nil:
		f.setAll(m.Mutable(field).Message())
	default:
		m.Set(field, f.scalar(field))
	}
}

// setAll sets all fields. Of a oneof, the last one remains.
func (f *filler) setAll(m protoreflect.Message) {
	for _, field := range FieldsOf(m.Descriptor()) {
		f.set(m, field)
	}
}

func (f *filler) scalar(field protoreflect.FieldDescriptor) protoreflect.Value {
	*f++
	switch field.Kind() {
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(true)
	case protoreflect.EnumKind:
		values := field.Enum().Values()
		return protoreflect.ValueOfEnum(values.Get(values.Len() - 1).Number())
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return protoreflect.ValueOfUint32(uint32(*f))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return protoreflect.ValueOfUint64(uint64(*f) << 32)
	case protoreflect.Int32Kind:
		return protoreflect.ValueOfInt32(int32(*f))
	case protoreflect.Int64Kind:
		return protoreflect.ValueOfInt64(-int64(*f) << 32)
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(float64(*f) + 0.5)
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(fmt.Sprintf("text %d", *f))
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte{byte(*f), 0xff})
	}
	panic(fmt.Sprintf("BUG: no value for the kind %v of %s: add one", field.Kind(), field.FullName()))
}
