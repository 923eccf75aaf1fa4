package dynamic

import (
	"encoding/json"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/internal/data/rawproto"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
)

const everything = "hearsay.test.everything.v1."

// compile returns one of the schemas with which the generator is tested.
func compile(t *testing.T, name string) (protoreflect.FileDescriptor, *Schema) {
	file, set := testproto.Compile(t, os.DirFS("../../codegen/testdata/module"), "everything/"+name)
	schema, err := Parse(set)
	if err != nil {
		t.Fatal(err)
	}
	return file, schema
}

func fieldOf(t *Type) *Field { return &Field{Kind: KindMessage, Type: t} }

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// randomBytes returns a message whose fields come in any order, and may be repeated.
func randomBytes(rng *rand.Rand, t *Type, depth int) (b []byte) {
	for range min(len(t.Fields), 1) * rng.IntN(depth+1) {
		f := pick(rng, t.Fields...)
		r := rawproto.Record{Number: f.Number, WireType: f.Kind.wireType(), Bytes: []byte(pick(rng, "", "a_b", "<é\n\u2028>"))}
		r.Bits = pick(rng, 0, 1, 1000, math.MaxUint64, 1<<63, math.Float64bits(math.Inf(-1)), rng.Uint64()>>rng.IntN(64))
		if f.Kind == KindMessage {
			r.Bytes = randomBytes(rng, f.Type, depth-1)
		} else if f.IsRepeated && r.WireType != rawproto.Bytes && rng.IntN(2) == 0 {
			r.Bytes, r.WireType = r.AppendValue(r.AppendValue(nil)), rawproto.Bytes
		}
		b = r.AppendTo(b)
	}
	return b
}

// meaningOf decodes JSON without the members that are null, which stand for none.
func meaningOf(t *testing.T, text []byte) (tree any) {
	if err := json.Unmarshal(text, &tree); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	var prune func(any)
	prune = func(tree any) {
		object, _ := tree.(map[string]any)
		for name, value := range object {
			if prune(value); value == nil {
				delete(object, name)
			}
		}
	}
	prune(tree)
	return tree
}

func TestJSONIsThatOfProtobuf(t *testing.T) {
	rng := rand.New(rand.NewPCG(testenv.Seed(1), 0))
	for _, name := range []string{"v1/everything.proto", "v1/known.proto", "v1/shared.proto", "edition/edition.proto"} {
		file, schema := compile(t, name)
		for i := range file.Messages().Len() {
			d, compared := file.Messages().Get(i), 0
			for range 300 {
				if compare(t, schema, d, randomBytes(rng, schema.Type(string(d.FullName())), 5)) {
					compared++
				}
			}
			if compared < 100 {
				t.Errorf("only %d messages of %s have JSON", compared, d.FullName())
			}
		}
	}
}

// compare converts a message in both directions, and reports whether it has JSON.
func compare(t *testing.T, schema *Schema, d protoreflect.MessageDescriptor, encoded []byte) bool {
	f, theirs := fieldOf(schema.Type(string(d.FullName()))), dynamicpb.NewMessage(d)
	if err := proto.Unmarshal(encoded, theirs); err != nil {
		t.Fatal(err)
	}
	want, theirErr := protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(theirs)
	ours, err := f.Type.Decode(encoded)
	if theirErr != nil || err != nil && strings.Contains(err.Error(), "max_items") {
		return false
	}
	got, err := schema.ToJSON(f, ours)
	if err != nil || !reflect.DeepEqual(meaningOf(t, got), meaningOf(t, want)) {
		t.Fatalf("%s %x: %v\n got %s\nwant %s", d.FullName(), encoded, err, got, want)
	}
	withProtoNames, _ := protojson.MarshalOptions{UseProtoNames: true, UseEnumNumbers: true}.Marshal(theirs)
	for _, text := range [][]byte{got, withProtoNames} {
		value, err := schema.FromJSON(f, text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		again, decoded := value.(*Message).AppendTo(nil), dynamicpb.NewMessage(d)
		if proto.Unmarshal(again, decoded) != nil || protojson.Unmarshal(text, theirs) != nil || !proto.Equal(decoded, theirs) || len(again) != proto.Size(theirs) {
			t.Fatalf("%s becomes %x, want %v", text, again, theirs)
		}
	}
	return true
}

func TestJSONIsKeptOrRefused(t *testing.T) {
	_, schema := compile(t, "v1/known.proto")
	f := fieldOf(schema.Type(everything + "Known"))
	for text, want := range map[string]string{
		`"any":{"@type":"x/google.protobuf.Duration","value":"-0.500s"}`:              "",
		`"any":{"@type":"x/` + everything + `KnownState","started":null,"pauses":{}}`: "",
		`"timestamp":"2030-01-01T01:00:00.5+01:00"`:                                   `"2030-01-01T00:00:00.500Z"`,
		`"int64Value":9007199254740993`:                                               `"9007199254740993"`,
		`"bytesValue":"_-8"`:                                                          `"/+8="`,
		`"any":{"@type":"x/Other"}`:                                                   "not in the schema",
		`"timestamp":"tomorrow"`:                                                      `timestamp: got "tomorrow": give a time`,
		`"duration":"1h"`:                                                             "give seconds",
		`"duration":"1.0000000001s"`:                                                  "give seconds",
		`"int32Value":2147483648`:                                                     "of the type int32",
		`"int32Value":1.5`:                                                            "of the type int32",
		`"int32Value":"010"`:                                                          "of the type int32",
		`"uint64Value":-1`:                                                            "of the type uint64",
		`"floatValue":1e39`:                                                           "of the type float",
		`"boolValue":"yes"`:                                                           "give true or false",
		`"stringValue":1`:                                                             "in double quotes",
		`"stringValue":"\ud800"`:                                                      "not valid UTF-8",
		"\"times\":{\"\xff\":null}":                                                   "not valid UTF-8",
		`"bytesValue":"!"`:                                                            "in base64",
		`"several":"1s"`:                                                              "give an array",
		`"several":[null]`:                                                            "got null",
		`"colour":1`:                                                                  `no field "colour": give one of timestamp,`,
		`"empty":{},"empty":{}`:                                                       "given twice",
		`"boolValue":true,"bool_value":false`:                                         "given twice",
		`"empty":null,"empty":{}`:                                                     "given twice",
		`"struct":{"a":1,"a":1}`:                                                      "given twice",
		`"any":{"@type":"x/google.protobuf.Empty","@type":"x/google.protobuf.Empty"}`: "given twice",
		`"any":[]`: `got []: give an object with "@type"`,
		` "struct" : { "]\\" : [ [ ] , { } , "\",:" ] } `: `"struct":{"]\\":[[],{},"\",:"]}`,
		`"after":"1s","never":null`:                       "give only one",
		`}{`:                                              "not JSON",
		`"value":` + strings.Repeat("[", 300) + strings.Repeat("]", 300): "levels",
	} {
		var got []byte
		value, err := schema.FromJSON(f, []byte("{"+text+"}"))
		if err == nil {
			got, err = schema.ToJSON(f, value)
		}
		if err != nil {
			got = []byte(err.Error())
		}
		if want == "" {
			want = text
		}
		if !strings.Contains(string(got), want) {
			t.Errorf("%s gives %s, want %s", text, got, want)
		}
	}
}

func TestJSONIsAcceptedAsByProtobuf(t *testing.T) {
	file, schema := compile(t, "v1/known.proto")
	var members []string
	for _, number := range strings.Fields(`1e3 1E+3 1.00 1.5e1 1.55e1 100e-2 1e-1 -1e3 -0 -0.0 0e999 0.001e3 1e9 1e10 1e19 1e20 1e999999999999
		9007199254740993.0 9.223372036854775807e18 9.223372036854775808e18 1.8446744073709551615e19 1.0000000000000000000001`) {
		for _, field := range []string{"int32Value", "int64Value", "uint32Value", "uint64Value"} {
			members = append(members, `"`+field+`":`+number, `"`+field+`":"`+number+`"`)
		}
		members = append(members, `"never":`+number)
	}
	for _, rest := range []string{``, `,"value":{}`, `,"value":1`, `,"value":{"a":1}`, `,"value":{},"a":1`, `,"value":{},"value":{}`} {
		members = append(members, `"any":{"@type":"type.googleapis.com/google.protobuf.Empty"`+rest+`}`)
	}
	for _, member := range members {
		text, theirs := []byte("{"+member+"}"), dynamicpb.NewMessage(file.Messages().ByName("Known"))
		theirErr := protojson.Unmarshal(text, theirs)
		want, _ := proto.Marshal(theirs)
		got, err := schema.EncodeJSON(schema.Type(everything+"Known"), text, 1000)
		if (err == nil) != (theirErr == nil) || err == nil && string(got) != string(want) {
			t.Errorf("%s gives %x, %v, want %x, %v", text, got, err, want, theirErr)
		}
	}
}

func TestDamagedSchemasAndMessagesDoNotPanic(t *testing.T) {
	testenv.Slow(t)
	rng := rand.New(rand.NewPCG(testenv.Seed(2), 0))
	damage := func(b []byte) []byte {
		if len(b) > 0 {
			b[rng.IntN(len(b))] = byte(rng.IntN(pick(rng, 20, 256)))
		}
		return b
	}
	_, whole := compile(t, "v1/shared.proto")
	original := fieldOf(whole.Type(everything + "Shared"))
	for range 1000 {
		schema, err := Parse(string(damage([]byte(whole.Set))))
		if err != nil || schema.Type(original.Type.Name) == nil {
			continue
		}
		f := fieldOf(schema.Type(original.Type.Name))
		f.Extends(original)
		if m, err := f.Type.Decode(damage(randomBytes(rng, f.Type, 5))); err == nil {
			if text, err := schema.ToJSON(f, m); err == nil {
				meaningOf(t, text)
				_, _ = schema.FromJSON(f, damage(text))
			}
		}
	}
}

func TestSmallMessageCannotFillTheMemoryAsJSON(t *testing.T) {
	set, name := testproto.Control(t, `repeated Control all = 1 [json_name = "`+strings.Repeat("a", 10_000)+`"];`)
	schema, _ := Parse(set)
	m, _ := schema.Type(name).Decode([]byte(strings.Repeat("\x0a\x00", 30_000)))
	if _, err := schema.ToJSON(fieldOf(m.typ), m); err != errJSONLimit {
		t.Errorf("got %v", err)
	}
}

func TestLimitOfTheEncodingIsExact(t *testing.T) {
	schema, _ := Parse("")
	for name, text := range map[string]string{
		"Value":     `[[1,[null,"a"]],{"b":[[],{}],"c":{"d":true}}]`,
		"FieldMask": `"a,b,c"`,
	} {
		message := schema.Type(wellKnownPrefix + name)
		encoded, _ := schema.EncodeJSON(message, []byte(text), 1000)
		_, fits := schema.EncodeJSON(message, []byte(text), len(encoded))
		_, exceeds := schema.EncodeJSON(message, []byte(text), len(encoded)-1)
		if fits != nil || !errors.Is(exceeds, ErrTooLarge) {
			t.Errorf("%s: the errors are %v and %v", text, fits, exceeds)
		}
	}
}
