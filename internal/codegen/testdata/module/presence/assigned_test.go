package presence

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/wire/wirejson"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"

	presencev1 "golden.test/presence/v1"
	"golden.test/seed"
)

// This file has the property test. It makes a random sequence of assignments to a generated struct, and the same to a message of
// protobuf's own library. After each, that library must decode the generated encoding to its own message.

func TestAnySequenceOfAssignmentsArrives(t *testing.T) {
	p := program{rand.New(rand.NewPCG(seed.Shifted(t, 1), 0))}
	d := wiretest.Descriptor[presencev1.Job](t)
	for range 300 {
		m, want := new(presencev1.Job), dynamicpb.NewMessage(d)
		for range 40 {
			p.assign(reflect.ValueOf(m), want)
			encoded := checkEncoding(t, m, want)
			// The program goes on with a received message, or with a copy.
			next := new(presencev1.Job)
			switch p.IntN(8) {
			case 0:
				check(t, next.Unmarshal(encoded))
			case 1:
				next.CopyFrom(m)
			default:
				continue
			}
			if !m.Equal(next) || !next.Equal(m) {
				t.Fatalf("%v differs from %v", next, m)
			}
			m = next
		}
		checkJSON(t, m, want)
	}
}

func checkEncoding(t *testing.T, m *presencev1.Job, want *dynamicpb.Message) []byte {
	t.Helper()
	encoded, got := m.AppendTo(nil), want.New().Interface()
	if err := proto.Unmarshal(encoded, got); err != nil || !proto.Equal(got, want) {
		t.Fatalf("protobuf decodes %v as {%v}, want {%v}: %v", m, got, want, err)
	}
	theirs, err := proto.MarshalOptions{Deterministic: true}.Marshal(want)
	if err != nil || !bytes.Equal(encoded, theirs) || m.Size() != len(encoded) {
		t.Fatalf("%v is %x with a Size of %d, want %x: %v", m, encoded, m.Size(), theirs, err)
	}
	if m.Equal(new(presencev1.Job)) != (len(encoded) == 0) {
		t.Fatalf("%v: Equal disagrees with the encoding", m)
	}
	return encoded
}

func checkJSON(t *testing.T, m wirejson.Message, want *dynamicpb.Message) {
	t.Helper()
	text, err := wirejson.Marshal(m)
	check(t, err)
	got := want.New().Interface()
	if err := protojson.Unmarshal(text, got); err != nil || !proto.Equal(got, want) {
		t.Fatalf("the JSON is %s, want {%v}: %v", text, want, err)
	}
}

// wrappers has a value of each case of a Job.
var wrappers = []any{
	presencev1.Job_Detail{}, presencev1.Job_Text{}, presencev1.Job_Count{},
	presencev1.Job_ABool{}, presencev1.Job_AnInt32{}, presencev1.Job_AUint32{}, presencev1.Job_AUint64{}, presencev1.Job_ASint32{},
	presencev1.Job_ASint64{}, presencev1.Job_AFixed32{}, presencev1.Job_AFixed64{}, presencev1.Job_ASfixed32{},
	presencev1.Job_ASfixed64{}, presencev1.Job_AFloat{}, presencev1.Job_ADouble{}, presencev1.Job_SomeBytes{},
	presencev1.Job_AColour{}, presencev1.Job_Next{},
}

// program makes random assignments.
type program struct{ *rand.Rand }

// assign changes one field of the struct to which m points, or of a message inside it.
func (p program) assign(m reflect.Value, want protoreflect.Message) {
	fields := want.Descriptor().Fields()
	field := fields.Get(p.IntN(fields.Len()))
	if field.ContainingOneof() != nil {
		p.assignCase(fieldOf(m, string(field.ContainingOneof().Name())), field, want)
		return
	}
	target := fieldOf(m, field.JSONName())
	switch {
	case p.IntN(5) == 0:
		target.SetZero()
		want.Clear(field)
	case field.IsMap():
		if target.IsNil() {
			target.Set(reflect.MakeMap(target.Type()))
		}
		key, value := string(rune('a'+p.IntN(3))), reflect.New(target.Type().Elem().Elem())
		entries := want.Mutable(field).Map()
		entries.Clear(protoreflect.ValueOf(key).MapKey())
		p.assign(value, entries.Mutable(protoreflect.ValueOf(key).MapKey()).Message())
		target.SetMapIndex(reflect.ValueOf(key), value)
	case field.IsList():
		element := reflect.New(target.Type().Elem())
		p.assign(element, want.Mutable(field).List().AppendMutable().Message())
		target.Set(reflect.Append(target, element.Elem()))
	case field.Message() != nil:
		p.assignInside(target, want.Mutable(field).Message())
	case target.Kind() == reflect.Pointer:
		if target.IsNil() || p.IntN(2) == 0 {
			target.Set(reflect.New(target.Type().Elem()))
		}
		want.Set(field, p.scalar(target.Elem()))
	default:
		want.Set(field, p.scalar(target))
	}
}

// assignCase makes field the case of a oneof, changes that case, or clears the oneof.
func (p program) assignCase(oneof reflect.Value, field protoreflect.FieldDescriptor, want protoreflect.Message) {
	var wrapper reflect.Type
	for _, w := range wrappers {
		if strings.EqualFold(reflect.TypeOf(w).Field(0).Name, field.JSONName()) {
			wrapper = reflect.TypeOf(w)
		}
	}
	current := want.WhichOneof(field.ContainingOneof())
	choice := p.IntN(8)
	if current != nil && (current != field || choice < 4) {
		want.Clear(current)
	}
	switch {
	case choice == 0:
		oneof.SetZero()
		return
	case choice == 1:
		oneof.Set(reflect.Zero(reflect.PointerTo(wrapper)))
		return
	case !want.Has(field):
		oneof.Set(reflect.New(wrapper))
	}
	target := oneof.Elem().Elem().Field(0)
	if field.Message() == nil {
		want.Set(field, p.scalar(target))
	} else if inner := want.Mutable(field).Message(); p.IntN(4) > 0 { // otherwise the message of the case may stay nil
		p.assignInside(target, inner)
	}
}

// assignInside changes the message to which a field points, and creates it first if necessary.
func (p program) assignInside(target reflect.Value, want protoreflect.Message) {
	if target.IsNil() {
		target.Set(reflect.New(target.Type().Elem()))
	}
	p.assign(target, want)
}

// scalar assigns a random value, which is often zero, and returns it.
func (p program) scalar(target reflect.Value) protoreflect.Value {
	n := p.Int64() >> p.IntN(64) * int64(p.IntN(3)-1)
	switch {
	case target.CanInt():
		target.SetInt(n)
	case target.CanUint():
		target.SetUint(uint64(n))
	case target.CanFloat():
		target.SetFloat(float64(n) / 4)
	case target.Kind() == reflect.Bool:
		target.SetBool(n != 0)
	case target.Kind() == reflect.String:
		target.SetString(strings.Repeat("é", int(n&127)))
	default:
		target.SetBytes(make([]byte, n&255))
	}
	if colour, ok := target.Interface().(presencev1.Colour); ok {
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(colour))
	}
	return protoreflect.ValueOf(target.Interface())
}

func fieldOf(m reflect.Value, name string) reflect.Value {
	return m.Elem().FieldByNameFunc(func(goName string) bool { return strings.EqualFold(goName, name) })
}
