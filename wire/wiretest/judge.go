package wiretest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/wire"
)

// Judge decodes b into m and with dynamicpb, and fails the test if the errors or the messages
// differ. The old value of m must not affect the result.
func Judge[T any, M Message[T]](tb testing.TB, m M, b []byte) {
	tb.Helper()
	judge(tb, Descriptor[T, M](tb), m, b)
}

// judge implements Judge for a message with the descriptor d.
func judge[T any, M Message[T]](tb testing.TB, d protoreflect.MessageDescriptor, m M, b []byte) {
	tb.Helper()
	input := bytes.Clone(b)
	theirs := dynamicpb.NewMessage(d)
	want, ok := unmarshalDynamic(b, theirs)
	reused := reuse(m, b)
	reusedEncoding := m.AppendTo(nil)
	got := m.UnmarshalLimits(b, wire.Unlimited)
	if !errors.Is(got, reused) {
		tb.Fatalf("%x:\n      Unmarshal: %v\nUnmarshalWithin: %v", b, got, reused)
	}
	if got == nil {
		sameEncoding(tb, m, reusedEncoding, b)
	}
	switch {
	case !ok:
	case errors.Is(got, wire.ErrLimit):
		if !mayExceedMaxItems(d, theirs, want) {
			tb.Fatalf("%x: ErrLimit, but no field exceeds its max_items", b)
		}
	case (got == nil) != (want == nil):
		tb.Fatalf("%x:\ngenerated: %v\ndynamicpb: %v", b, got, want)
	case got == nil:
		sameEncoding(tb, m, withOurNaNs(d, encode(tb, theirs), m.AppendTo(nil)), b)
	case m.Size() != 0:
		tb.Fatalf("%x: the message is not empty after the error %v", b, got)
	}
	// Under the default limits, the error is the same or ErrLimit.
	limited := m.Unmarshal(b)
	if limited != got && !errors.Is(limited, wire.ErrLimit) {
		tb.Fatalf("%x:\nwithout limits: %v\n   with limits: %v", b, got, limited)
	}
	// A cache of strings must not affect the result.
	encoded := m.AppendTo(nil)
	if cached := m.UnmarshalLimits(b, wire.Limits{Strings: cache}); fmt.Sprint(cached) != fmt.Sprint(limited) {
		tb.Fatalf("%x:\nwithout StringCache: %v\n   with StringCache: %v", b, limited, cached)
	}
	sameEncoding(tb, m, encoded, b)
	_ = reuse(m, b) // the next call begins with what an error has left
	if !bytes.Equal(b, input) {
		tb.Fatalf("Unmarshal changed its input %x to %x", input, b)
	}
}

// reuse decodes b with the method that keeps the memory of m.
func reuse[T any, M Message[T]](m M, b []byte) error {
	return m.UnmarshalWithin(b, new(wire.Unlimited.Budget(len(b))))
}

// cache is shared by all tests, so that it has strings of many messages.
var cache = wire.NewStringCache()

// unmarshalDynamic decodes b with dynamicpb. It returns false if dynamicpb panics. Version 1.36
// does that for a map entry with two keys if the second one has the wrong wire type.
func unmarshalDynamic(b []byte, m *dynamicpb.Message) (err error, ok bool) {
	defer func() { ok = recover() == nil }()
	return proto.Unmarshal(b, m), true
}

// sameEncoding checks that want is the encoding of m.
func sameEncoding[T any, M Message[T]](tb testing.TB, m M, want, from []byte) {
	tb.Helper()
	const prefix = "prefix"
	got := m.AppendTo([]byte(prefix))
	if !bytes.HasPrefix(got, []byte(prefix)) {
		tb.Fatalf("AppendTo overwrote the start of the buffer: %q", got)
	}
	got = got[len(prefix):]
	if !bytes.Equal(got, want) {
		tb.Fatalf("decoded from %x\ngenerated: %x\ndynamicpb: %x", from, got, want)
	}
	if m.Size() != len(want) {
		tb.Fatalf("Size is %d, want %d for %x", m.Size(), len(want), want)
	}
}

// withOurNaNs returns the encoding theirs with the signalling NaNs of ours. dynamicpb converts
// float values to 64 bits and back, which sets the quiet bit of NaNs. Generated code preserves
// them.
func withOurNaNs(d protoreflect.MessageDescriptor, theirs, ours []byte) []byte {
	hasFloat := anyField(d, func(field protoreflect.FieldDescriptor) bool {
		return field.Kind() == protoreflect.FloatKind || field.IsMap() && field.MapValue().Kind() == protoreflect.FloatKind
	})
	if !hasFloat || len(theirs) != len(ours) {
		return theirs
	}
	const quiet = 0x40
	repaired := bytes.Clone(theirs)
	for i := range repaired {
		// The bit is in the third byte. The fourth byte of a NaN is 0x7f or 0xff.
		if i+1 < len(ours) && repaired[i] == ours[i]|quiet && repaired[i+1]&0x7f == 0x7f {
			repaired[i] = ours[i]
		}
	}
	return repaired
}

// mayExceedMaxItems reports whether a field with max_items can be the reason for ErrLimit. There
// are three cases:
//
//   - The decoded message has too many elements.
//   - A later part of the input replaced a message with too many elements.
//   - The first element beyond the limit is malformed, so that both decoders stop there with
//     different errors.
func mayExceedMaxItems(d protoreflect.MessageDescriptor, m protoreflect.Message, dynamicErr error) bool {
	hasMaxItems := anyField(d, func(field protoreflect.FieldDescriptor) bool { return maxItems(field) > 0 })
	return hasMaxItems && (dynamicErr != nil || exceedsMaxItems(m) || anyField(d, mayReplace))
}

// mayReplace reports whether a decoder may replace a decoded message in a field by a later one.
// That is so in maps and oneofs.
func mayReplace(field protoreflect.FieldDescriptor) bool {
	oneof := field.ContainingOneof()
	return field.IsMap() && field.MapValue().Message() != nil ||
		field.Message() != nil && oneof != nil && !oneof.IsSynthetic()
}

// anyField reports whether the message, or a message inside it, has a field that meets a condition.
func anyField(d protoreflect.MessageDescriptor, has func(protoreflect.FieldDescriptor) bool) bool {
	messages := []protoreflect.MessageDescriptor{d}
	for next := 0; next < len(messages); next++ {
		fields := messages[next].Fields()
		for i := range fields.Len() {
			if has(fields.Get(i)) {
				return true
			}
			if inner := fields.Get(i).Message(); inner != nil && !slices.Contains(messages, inner) {
				messages = append(messages, inner)
			}
		}
	}
	return false
}

func exceedsMaxItems(m protoreflect.Message) bool {
	exceeds := false
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		limit := maxItems(field)
		switch {
		case field.IsList():
			list := v.List()
			exceeds = exceeds || limit > 0 && list.Len() > limit
			for i := 0; field.Message() != nil && i < list.Len(); i++ {
				exceeds = exceeds || exceedsMaxItems(list.Get(i).Message())
			}
		case field.IsMap():
			exceeds = exceeds || limit > 0 && v.Map().Len() > limit
		case field.Message() != nil:
			exceeds = exceeds || exceedsMaxItems(v.Message())
		}
		return !exceeds
	})
	return exceeds
}

// maxItems returns the max_items of a field, or 0. The option is an unknown field, because
// tests of generated code have no Go type for it.
func maxItems(field protoreflect.FieldDescriptor) int {
	raw, err := proto.Marshal(field.Options())
	if err != nil || len(raw) == 0 {
		return 0
	}
	types := new(protoregistry.Types)
	addOptions(types, field.ParentFile(), false)
	options := field.Options().ProtoReflect().New()
	if (proto.UnmarshalOptions{Resolver: types}).Unmarshal(raw, options.Interface()) != nil {
		return 0
	}
	for option, value := range options.Range {
		switch option.FullName() {
		case "hearsay.v1.max_items":
			return int(value.Uint())
		case "hearsay.v1.field":
			if limit := value.Message().Get(option.Message().Fields().ByName("max_items")).Uint(); limit > 0 {
				return int(limit)
			}
		}
	}
	return 0
}

// addOptions adds the extensions with max_items that a file imports.
func addOptions(types *protoregistry.Types, file protoreflect.FileDescriptor, mustBePublic bool) {
	for i := range file.Imports().Len() {
		next := file.Imports().Get(i)
		if mustBePublic && !next.IsPublic {
			continue
		}
		option := cmp.Or(next.Extensions().ByName("max_items"), next.Extensions().ByName("field"))
		if option != nil && next.Package() == "hearsay.v1" {
			_ = types.RegisterExtension(dynamicpb.NewExtensionType(option)) // two imports can lead to one file
		}
		addOptions(types, next, true)
	}
}
