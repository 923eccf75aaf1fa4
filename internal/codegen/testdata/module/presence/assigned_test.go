package presence

import (
	"bytes"
	"math"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/wire/wirejson"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"

	"golden.test/presence/byvalue"
)

// This file has the property test. It builds random messages by assigning values alone, sets the same values in messages of
// protobuf's own library, and lets that library decode the generated encoding.

func TestAssignedValuesArrive(t *testing.T) {
	t.Run("Scalars", assignedValuesArrive[byvalue.Scalars])
	t.Run("Job", assignedValuesArrive[byvalue.Job])
}

func assignedValuesArrive[T any, M wiretest.Message[T]](t *testing.T) {
	source, d := wiretest.NewSource[T, M](t), wiretest.Descriptor[T, M](t)
	reused, copied := M(new(T)), M(new(T))
	for range 500 {
		m, want := M(new(T)), dynamicpb.NewMessage(d)
		assign(reflect.ValueOf(source.Next()).Elem(), reflect.ValueOf(m).Elem(), want)
		encoded, got := m.AppendTo(nil), dynamicpb.NewMessage(d)
		if err := proto.Unmarshal(encoded, got); err != nil || !sameBits(got, want) {
			t.Fatalf("protobuf decodes {%v}, want {%v}: %v", got, want, err)
		}
		if m.Size() != len(encoded) {
			t.Fatalf("{%v}: Size is %d, want %d", want, m.Size(), len(encoded))
		}
		checkJSON(t, m, want)

		if m.Equal(reused) != bytes.Equal(encoded, reused.AppendTo(nil)) || m.Equal(new(T)) != (len(encoded) == 0) {
			t.Fatalf("{%v}: Equal disagrees with the encoding", want)
		}
		// Both reused messages get other values without flags first, of which nothing may remain.
		for _, used := range []M{reused, copied} {
			assign(reflect.ValueOf(source.Next()).Elem(), reflect.ValueOf(used).Elem(), dynamicpb.NewMessage(d))
		}
		if err := reused.Unmarshal(encoded); err != nil {
			t.Fatal(err)
		}
		copied.CopyFrom(m)
		for name, same := range map[string]M{"Unmarshal": reused, "CopyFrom": copied, "Clone": m.Clone()} {
			if !m.Equal(same) || !same.Equal(m) || !bytes.Equal(same.AppendTo(nil), encoded) {
				t.Fatalf("{%v}: %s gives %+v", want, name, same)
			}
		}
		m.Reset()
		if m.Size() != 0 {
			t.Fatalf("{%v}: Reset leaves %+v", want, m)
		}
	}
}

// checkJSON compares through protobuf's JSON, which loses the payload of a NaN on both sides.
func checkJSON(t *testing.T, m wirejson.Message, want *dynamicpb.Message) {
	t.Helper()
	text, err := wirejson.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	got := want.New().Interface()
	if err := protojson.Unmarshal(text, got); err != nil || !proto.Equal(got, want) {
		t.Fatalf("the JSON is %s, want {%v}: %v", text, want, err)
	}
}

// sameBits is proto.Equal, but tells zero from negative zero.
func sameBits(a, b proto.Message) bool {
	options := proto.MarshalOptions{Deterministic: true}
	x, errX := options.Marshal(a)
	y, errY := options.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// assign copies the values of the struct from to the struct to, without flags and kinds. It sets those that are not zero in want.
func assign(from, to reflect.Value, want protoreflect.Message) {
	fields := want.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		hasName := func(name string) bool { return strings.EqualFold(name, field.JSONName()) }
		value, target := from.FieldByNameFunc(hasName), to.FieldByNameFunc(hasName)
		switch {
		case field.IsMap():
			target.Set(reflect.MakeMap(target.Type()))
			for key, element := range value.Seq2() {
				target.SetMapIndex(key, assignedMessage(element, want.Mutable(field).Map().Mutable(scalarOf(key).MapKey())))
			}
		case field.IsList():
			for _, element := range value.Seq2() {
				target.Set(reflect.Append(target, assignedMessage(element.Addr(), want.Mutable(field).List().AppendMutable()).Elem()))
			}
		case isZero(value):
			// An empty slice that is not nil must not count either.
			target.Set(value)
			if value.Kind() == reflect.Slice {
				target.SetBytes([]byte{})
			}
		case field.Message() != nil:
			target.Set(assignedMessage(value, want.Mutable(field)))
		default:
			target.Set(value)
			want.Set(field, scalarOf(value))
		}
	}
}

// assignedMessage is assign for a pointer to a struct. It returns a new one.
func assignedMessage(from reflect.Value, want protoreflect.Value) reflect.Value {
	to := reflect.New(from.Type().Elem())
	assign(from.Elem(), to.Elem(), want.Message())
	return to
}

func isZero(v reflect.Value) bool {
	switch {
	case v.Kind() == reflect.Slice:
		return v.Len() == 0
	case v.CanFloat():
		return math.Float64bits(v.Float()) == 0
	}
	return v.IsZero()
}

func scalarOf(v reflect.Value) protoreflect.Value {
	if colour, ok := v.Interface().(byvalue.Colour); ok {
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(colour))
	}
	return protoreflect.ValueOf(v.Interface())
}
