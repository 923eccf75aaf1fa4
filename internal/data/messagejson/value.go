package messagejson

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file converts the values of package dynamic. Package protojson converts only messages, so any other value goes into the
// well-known wrapper of its kind, whose JSON is that of the bare value.

// maxFieldBytes is where FromJSON stops. It is twice the size of an entry of cluster state.
const maxFieldBytes = 128 << 10

// ToJSON returns one value of a field as JSON on one line. It includes the fields with zero values.
func (s *Schema) ToJSON(f *dynamic.Field, value any) ([]byte, error) {
	switch v := value.(type) {
	case *dynamic.Message:
		return s.marshal(valueStyle, f.Type.Name, v.AppendTo(nil))
	case dynamic.Enum:
		return s.enumToJSON(f, v)
	case string:
		if !utf8.ValidString(v) {
			return nil, errors.New("it is not UTF-8")
		}
	}
	wrapper := dynamicpb.NewMessage(wrapperOf(f.Kind))
	wrapper.Set(wrapper.Descriptor().Fields().Get(0), protoreflect.ValueOf(value))
	return toJSON(nil, valueStyle, wrapper)
}

// FromJSON returns one value of a field of cluster state for its JSON. Fields have their JSON names or those of the schema.
func (s *Schema) FromJSON(f *dynamic.Field, text []byte) (any, error) {
	switch f.Kind {
	case dynamic.KindMessage:
		encoded, err := s.EncodeJSON(f.Type, text, maxFieldBytes)
		if err != nil {
			return nil, err
		}
		return f.Type.Decode(encoded)
	case dynamic.KindEnum:
		return s.enumFromJSON(f, text)
	case dynamic.KindBytes:
		return bytesFromJSON(text)
	}
	value, ok := scalarFromJSON(f.Kind, text)
	switch {
	case ok:
		return value, nil
	case f.Kind == dynamic.KindBool:
		return nil, mismatch(text, "true or false")
	case f.Kind == dynamic.KindString:
		return nil, mismatch(text, "a string of UTF-8 in double quotes")
	}
	return nil, mismatch(text, "a decimal number of the type "+f.TypeName())
}

// EncodeJSON returns the encoded message for its JSON. It stops with ErrTooLarge when that is certain to have more than maxBytes.
// It checks neither the exact size nor the limits of dynamic.Type.Decode.
func (s *Schema) EncodeJSON(t *dynamic.Type, text []byte, maxBytes int) ([]byte, error) {
	if t.Name == bytesValueName {
		bytes, err := bytesFromJSON(text)
		return (&wire.BytesValue{Value: bytes}).AppendTo(nil), err
	}
	encoded, err := s.unmarshal(valueStyle, t.Name, text, maxBytes)
	if err == nil || errors.Is(err, ErrTooLarge) {
		return encoded, err
	}
	if !exactjson.CanDecode(text) { // protojson can take half of a surrogate pair for the end of the text
		return nil, errors.New("a string is not valid UTF-8")
	}
	example, exampleErr := s.example(valueStyle, t.Name)
	if exampleErr != nil {
		return nil, err
	}
	return nil, fmt.Errorf("%w: give protobuf's JSON, such as %.300s", err, example)
}

// mismatch returns the error for JSON that is not what a type needs.
func mismatch(text []byte, wanted string) error {
	return fmt.Errorf("got %.60s: give %s", text, wanted)
}

// wrappers has the names of the wrappers, by the results of dynamic.Kind.Plain.
var wrappers = map[dynamic.Kind]protoreflect.Name{
	dynamic.KindDouble: "DoubleValue",
	dynamic.KindFloat:  "FloatValue",
	dynamic.KindInt32:  "Int32Value",
	dynamic.KindInt64:  "Int64Value",
	dynamic.KindUint32: "UInt32Value",
	dynamic.KindUint64: "UInt64Value",
	dynamic.KindBool:   "BoolValue",
	dynamic.KindString: "StringValue",
	dynamic.KindBytes:  "BytesValue",
}

func wrapperOf(kind dynamic.Kind) protoreflect.MessageDescriptor {
	return wrapperspb.File_google_protobuf_wrappers_proto.Messages().ByName(wrappers[kind.Plain()])
}

func scalarFromJSON(kind dynamic.Kind, text []byte) (value any, ok bool) {
	wrapper := dynamicpb.NewMessage(wrapperOf(kind))
	err := protojson.Unmarshal(text, wrapper)
	return wrapper.Get(wrapper.Descriptor().Fields().Get(0)).Interface(), err == nil
}

// bytesFromJSON also takes the output of the command base64, whose line breaks protojson refuses.
func bytesFromJSON(text []byte) ([]byte, error) {
	lines, isString := scalarFromJSON(dynamic.KindString, text)
	standard := strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(lines.(string), "="))
	bytes, err := base64.RawStdEncoding.DecodeString(standard)
	if err != nil || !isString {
		return nil, mismatch(text, "a string in base64")
	}
	return bytes, nil
}

func (s *Schema) enumValues(f *dynamic.Field) (protoreflect.EnumValueDescriptors, error) {
	types, err := s.types()
	if err != nil {
		return nil, err
	}
	found, err := types.FindEnumByName(protoreflect.FullName(f.TypeName()))
	if err != nil {
		return nil, fmt.Errorf("the schema has no enum %s", f.TypeName())
	}
	return found.Descriptor().Values(), nil
}

func (s *Schema) enumToJSON(f *dynamic.Field, number dynamic.Enum) ([]byte, error) {
	if f.TypeName() == nullValueName {
		return json.Marshal(nil)
	}
	values, err := s.enumValues(f)
	if err != nil {
		return nil, err
	}
	if named := values.ByNumber(protoreflect.EnumNumber(number)); named != nil {
		return json.Marshal(named.Name())
	}
	return json.Marshal(number)
}

func (s *Schema) enumFromJSON(f *dynamic.Field, text []byte) (any, error) {
	values, err := s.enumValues(f)
	if err != nil {
		return nil, err
	}
	name, isString := scalarFromJSON(dynamic.KindString, text)
	number, isNumber := scalarFromJSON(dynamic.KindInt32, text)
	named := values.ByName(protoreflect.Name(name.(string)))
	switch {
	case isString && named != nil:
		return dynamic.Enum(named.Number()), nil
	case !isString && isNumber:
		return dynamic.Enum(number.(int32)), nil
	case f.TypeName() == nullValueName && strings.TrimSpace(string(text)) == "null":
		return dynamic.Enum(0), nil
	}
	var names []string
	for i := range values.Len() {
		names = append(names, string(values.Get(i).Name()))
	}
	return nil, mismatch(text, fmt.Sprintf("one of %.300s", strings.Join(names, ", ")))
}
