package messagejson

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"unicode"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/wire"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// style is a form of JSON. Both have the fields with zero values, and no white space.
type style int

const (
	// callStyle is the JSON of protojson.
	callStyle style = iota
	// valueStyle is also the format of the exports of maps, which are stored data. It differs from callStyle in these ways:
	//
	//   - Fields are in the order of their numbers, and the keys of a map in the order of their texts.
	//   - An absent field is left out if null would be a value of it.
	//   - Every Value has JSON: an empty one is null, and NaN and the infinities are strings.
	//   - The paths of a FieldMask need not be names of fields.
	//   - U+2028 and U+2029 are escaped.
	valueStyle
)

// limits has those of the JSON of one message. JSON repeats the names for each element of a list, so a small schema and a small
// message could otherwise fill the memory.
var limits = [...]struct{ bytes, depth int }{
	callStyle:  {32 << 20, wire.DefaultDepth},
	valueStyle: {8 << 20, 200},
}

// The well-known types that need special treatment.
const (
	anyName        = "google.protobuf.Any"
	bytesValueName = "google.protobuf.BytesValue"
	fieldMaskName  = "google.protobuf.FieldMask"
	valueName      = "google.protobuf.Value"
	nullValueName  = "google.protobuf.NullValue"
)

// escapeSeparators escapes U+2028 and U+2029. It copies only a text that has them.
func escapeSeparators(text []byte) []byte {
	for _, separator := range []rune{'\u2028', '\u2029'} {
		if bytes.ContainsRune(text, separator) {
			text = bytes.ReplaceAll(text, []byte(string(separator)), fmt.Appendf(nil, `\u%04x`, separator))
		}
	}
	return text
}

// byNumber is a field that protojson, which sorts by Index, puts in the order of the numbers.
type byNumber struct{ protoreflect.FieldDescriptor }

func (f byNumber) Index() int { return int(f.Number()) }

// acceptsNull reports whether null is a value of a field. Otherwise it stands for none.
func acceptsNull(f protoreflect.FieldDescriptor) bool {
	if f.Enum() != nil {
		return f.Enum().FullName() == nullValueName
	}
	return f.Message() != nil && f.Message().FullName() == valueName
}

// makePrintable changes a google.protobuf.Value that protojson would refuse.
func makePrintable(value protoreflect.Message) {
	cases := value.Descriptor().Fields()
	number := value.Get(cases.ByName("number_value")).Float()
	switch {
	case value.WhichOneof(cases.Get(0).ContainingOneof()) == nil:
		value.Set(cases.ByName("null_value"), protoreflect.ValueOfEnum(structpb.NullValue_NULL_VALUE.Number()))
	case math.IsNaN(number), math.IsInf(number, 0):
		quoted, _ := protojson.Marshal(wrapperspb.Double(number)) // a number has no errors
		value.Set(cases.ByName("string_value"), protoreflect.ValueOfString(strings.Trim(string(quoted), `"`)))
	}
}

// textMask is a FieldMask that protojson takes for a StringValue, so that it does not judge the paths.
type textMask struct {
	protoreflect.Message
	// reader is nil on the way to JSON.
	reader *reader
}

func (m textMask) ProtoReflect() protoreflect.Message { return m }

func (textMask) Descriptor() protoreflect.MessageDescriptor { return wrapperOf(dynamic.KindString) }

// Reset keeps protojson from clearing the fields of a StringValue. The mask is new.
func (textMask) Reset() {}

func (m textMask) pathsField() protoreflect.FieldDescriptor {
	return m.Message.Descriptor().Fields().Get(0)
}

func (m textMask) Get(protoreflect.FieldDescriptor) protoreflect.Value {
	paths := m.Message.Get(m.pathsField()).List()
	texts := make([]string, paths.Len())
	for i := range texts {
		texts[i] = dynamic.CamelCase(paths.Get(i).String())
	}
	return protoreflect.ValueOfString(strings.Join(texts, ","))
}

func (m textMask) Set(_ protoreflect.FieldDescriptor, text protoreflect.Value) {
	for path := range strings.FieldsFuncSeq(text.String(), func(r rune) bool { return r == ',' }) {
		if !dynamic.IsName(path) {
			panic(stop{fmt.Errorf(`%.60q is not a path, such as "owner.nodeId"`, path)})
		}
		m.reader.take(recordBytes)
		m.Mutable(m.pathsField()).List().Append(protoreflect.ValueOfString(snakeCase(path)))
	}
}

func snakeCase(name string) string {
	var snake strings.Builder
	for _, r := range name {
		if unicode.IsUpper(r) {
			snake.WriteByte('_')
		}
		snake.WriteRune(unicode.ToLower(r))
	}
	return snake.String()
}
