package lawtest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/wire"
)

// field describes the field under test, and draws random values for the histories of history.go. It reads the field's
// options from the schema and not from generated code, so that it does not repeat a mistake of the generator.
type field struct {
	// descriptor is the field in the cluster state message.
	descriptor protoreflect.FieldDescriptor
	// value describes the values: it is the map's value for a map, and otherwise descriptor.
	value protoreflect.FieldDescriptor
	// handle returns the field's generated accessor for a store, such as a *clusterstate.Map.
	handle func(*clusterstate.Store) reflect.Value
	// merge is the rule that chooses among concurrent writes, such as "MERGE_MAX", or "" for the default.
	merge protoreflect.Name
	// by is the field of a message value that MERGE_MAX and MERGE_MIN compare, or nil.
	by protoreflect.FieldDescriptor
	// expires is the field of a message value that has its time of expiry, or nil.
	expires protoreflect.FieldDescriptor
	// maxBytes is the size limit of a value, or 0 for none.
	maxBytes int
	// messages has sample values if the values are messages.
	messages []protoreflect.Message
}

// maxSampleBytes keeps values below the limit of an entry.
const maxSampleBytes = 16 << 10

// newField describes d. samples are random instances of the message that contains d.
func newField(d protoreflect.FieldDescriptor, samples []protoreflect.Message) (*field, error) {
	f := &field{descriptor: d, value: d}
	if d.IsMap() {
		f.value = d.MapValue()
	}
	if f.value.Message() != nil {
		f.messages = append(f.messages, dynamicpb.NewMessage(f.value.Message()))
		for _, sample := range samples {
			if !d.IsMap() && sample.Has(d) {
				f.messages = append(f.messages, sample.Get(d).Message())
			} else if d.IsMap() {
				for _, v := range sample.Get(d).Map().Range {
					f.messages = append(f.messages, v.Message())
				}
			}
		}
		f.messages = slices.DeleteFunc(f.messages, func(m protoreflect.Message) bool { return proto.Size(m.Interface()) > maxSampleBytes })
		// Maps iterate in random order, but a seed must reproduce its history.
		slices.SortFunc(f.messages, func(a, b protoreflect.Message) int { return slices.Compare(encode(a), encode(b)) })
	}
	return f, f.readOptions()
}

// readOptions sets merge, by, expires and maxBytes. hearsay's options are protobuf extensions, so it decodes the field's
// options again with a registry that knows them.
func (f *field) readOptions() error {
	types := new(protoregistry.Types)
	addOption(types, f.descriptor.ParentFile())
	raw, err := proto.Marshal(f.descriptor.Options())
	if err != nil {
		return err
	}
	options := f.descriptor.Options().ProtoReflect().New()
	if err := (proto.UnmarshalOptions{Resolver: types}).Unmarshal(raw, options.Interface()); err != nil {
		return err
	}
	for extension, all := range options.Range {
		switch extension.FullName() {
		case "hearsay.v1.max_bytes":
			f.maxBytes = int(all.Uint())
		case "hearsay.v1.field":
			all.Message().Range(f.setOption)
		}
	}
	return nil
}

// addOption registers the extensions for hearsay's field options that file imports, directly or through public imports.
func addOption(types *protoregistry.Types, file protoreflect.FileDescriptor) {
	var visit func(file protoreflect.FileDescriptor, mustBePublic bool)
	visit = func(file protoreflect.FileDescriptor, mustBePublic bool) {
		for i := range file.Imports().Len() {
			next := file.Imports().Get(i)
			if mustBePublic && !next.IsPublic {
				continue
			}
			for _, name := range []protoreflect.Name{"field", "max_bytes"} {
				if extension := next.Extensions().ByName(name); extension != nil && next.Package() == "hearsay.v1" {
					_ = types.RegisterExtension(dynamicpb.NewExtensionType(extension)) // it fails only for a second import
				}
			}
			visit(next, true)
		}
	}
	visit(file, false)
}

// setOption stores one member of the option hearsay.v1.field. It returns true so that Range continues.
func (f *field) setOption(option protoreflect.FieldDescriptor, v protoreflect.Value) bool {
	switch option.Name() {
	case "merge":
		f.merge = option.Enum().Values().ByNumber(v.Enum()).Name()
	case "by":
		f.by = f.value.Message().Fields().ByName(protoreflect.Name(v.String()))
	case "expires":
		f.expires = f.value.Message().Fields().ByName(protoreflect.Name(v.String()))
	case "max_bytes":
		f.maxBytes = int(v.Uint())
	}
	return true
}

func (f *field) isSum() bool { return f.merge == "MERGE_SUM" }

// randomValue returns a value for Set. To reach the edge cases, values often tie under the merge rule, expire within
// milliseconds of now, or carry an unknown field.
func (f *field) randomValue(random *rand.Rand, now time.Time) protoreflect.Value {
	if f.value.Message() == nil {
		return randomScalar(random, f.value, now)
	}
	m := proto.Clone(pick(random, f.messages...).Interface()).ProtoReflect()
	if m.Descriptor().FullName() == "google.protobuf.Timestamp" {
		m = randomScalar(random, f.value, now).Message()
	}
	for _, d := range []protoreflect.FieldDescriptor{f.by, f.expires} {
		if d != nil {
			m.Clear(d)
			if random.IntN(5) > 0 {
				m.Set(d, randomScalar(random, d, now))
			}
		}
	}
	if random.IntN(2) == 0 {
		tag := protowire.AppendTag(nil, unusedNumber(m.Descriptor()), protowire.VarintType)
		m.SetUnknown(protowire.AppendVarint(tag, random.Uint64N(100)))
	}
	return protoreflect.ValueOfMessage(m)
}

func unusedNumber(d protoreflect.MessageDescriptor) protowire.Number {
	number := protowire.Number(1)
	for d.Fields().ByNumber(number) != nil {
		number++
	}
	return number
}

func pick[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

func randomNumber(random *rand.Rand) int64 {
	return pick[int64](random, 0, 1, 2, -1, 300, math.MaxInt32, math.MinInt32, math.MaxInt64, math.MinInt64)
}

// randomScalar returns a random value for d, which must be a scalar, an enum or a Timestamp.
func randomScalar(random *rand.Rand, d protoreflect.FieldDescriptor, now time.Time) protoreflect.Value {
	if d.Message() != nil {
		at := now.Add(time.Duration(random.IntN(40)-4) * time.Millisecond / 2)
		if random.IntN(8) == 0 {
			at = pick(random, time.Time{}, time.Unix(0, 0), now.AddDate(7000, 0, 0))
		}
		m := dynamicpb.NewMessage(d.Message())
		_ = proto.Unmarshal(wire.NewTimestamp(at).AppendTo(nil), m) // it is valid
		return protoreflect.ValueOfMessage(m)
	}
	n := randomNumber(random)
	switch zero := d.Default().Interface(); zero.(type) {
	case bool:
		return protoreflect.ValueOf(n%2 == 0)
	case string:
		return protoreflect.ValueOf(pick(random, "", "a", "ab", "ü", "\x00"))
	case []byte:
		return protoreflect.ValueOf(pick(random, []byte{}, []byte{0}, []byte{0xff, 1}))
	default:
		return protoreflect.ValueOf(reflect.ValueOf(n).Convert(reflect.TypeOf(zero)).Interface())
	}
}

func encode(m protoreflect.Message) []byte {
	b, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m.Interface()) // its strings are UTF-8
	return b
}

// goValue converts a value to its type in generated code.
func goValue(v protoreflect.Value, t reflect.Type) reflect.Value {
	m, isMessage := v.Interface().(protoreflect.Message)
	if !isMessage {
		return reflect.ValueOf(v.Interface()).Convert(t)
	}
	result := reflect.New(t.Elem())
	type decoder interface {
		UnmarshalLimits([]byte, wire.Limits) error
	}
	_ = result.Interface().(decoder).UnmarshalLimits(encode(m), wire.Unlimited) // the generated test of the codec checks that
	return result
}

// text returns a form of a Go value that is equal for equal values.
func text(v reflect.Value) string {
	if m, ok := v.Interface().(interface{ AppendTo([]byte) []byte }); ok {
		return fmt.Sprintf("{%x}", m.AppendTo(nil))
	}
	return fmt.Sprintf("%#v", v.Interface())
}

// sizeOf returns the size that the option max_bytes limits.
func sizeOf(v protoreflect.Value) int {
	switch v := v.Interface().(type) {
	case protoreflect.Message:
		return len(encode(v))
	case string:
		return len(v)
	case []byte:
		return len(v)
	}
	return 0
}
