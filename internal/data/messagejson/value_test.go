package messagejson

import (
	"encoding/json"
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

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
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

func wireTypeOf(kind dynamic.Kind) rawproto.WireType {
	switch kind {
	case dynamic.KindDouble, dynamic.KindFixed64, dynamic.KindSfixed64:
		return rawproto.Fixed64
	case dynamic.KindFloat, dynamic.KindFixed32, dynamic.KindSfixed32:
		return rawproto.Fixed32
	case dynamic.KindString, dynamic.KindBytes, dynamic.KindMessage:
		return rawproto.Bytes
	}
	return rawproto.Varint
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// randomBytes returns a message whose fields come in any order, and may be repeated.
func randomBytes(rng *rand.Rand, t *dynamic.Type, depth int) (b []byte) {
	for range min(len(t.Fields), 1) * rng.IntN(depth+1) {
		f := pick(rng, t.Fields...)
		r := rawproto.Record{Number: f.Number, WireType: wireTypeOf(f.Kind), Bytes: []byte(pick(rng, "", "a_b", "<é\n\u2028>"))}
		r.Bits = pick(rng, 0, 1, 1000, math.MaxUint64, 1<<63, math.Float64bits(math.Inf(-1)), rng.Uint64()>>rng.IntN(64))
		if f.Kind == dynamic.KindMessage {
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
		again, decoded := value.(*dynamic.Message).AppendTo(nil), dynamicpb.NewMessage(d)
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
		`"any":{"@type":"x/Other"}`:                                                   `unable to resolve "x/Other"`,
		`"timestamp":"tomorrow"`:                                                      `Timestamp value "tomorrow"`,
		`"duration":"1h"`:                                                             "Duration value",
		`"duration":"1.0000000001s"`:                                                  "Duration value",
		`"int32Value":2147483648`:                                                     "for int32 field",
		`"int32Value":1.5`:                                                            "for int32 field",
		`"int32Value":"010"`:                                                          "for int32 field",
		`"uint64Value":-1`:                                                            "for uint64 field",
		`"floatValue":1e39`:                                                           "for float field",
		`"boolValue":"yes"`:                                                           "for bool field",
		`"stringValue":1`:                                                             "for string field",
		`"stringValue":"\ud800"`:                                                      "not valid UTF-8",
		"\"times\":{\"\xff\":null}":                                                   "not valid UTF-8",
		`"bytesValue":"!"`:                                                            "for bytes field",
		`"several":"1s"`:                                                              `unexpected token "1s"`,
		`"several":[null]`:                                                            "unexpected token null",
		`"colour":1`:                                                                  `unknown field "colour": give protobuf's JSON, such as {"timestamp":null,`,
		`"empty":{},"empty":{}`:                                                       "duplicate",
		`"boolValue":true,"bool_value":false`:                                         "duplicate",
		`"empty":null,"empty":{}`:                                                     "duplicate",
		`"struct":{"a":1,"a":1}`:                                                      "duplicate",
		`"any":{"@type":"x/google.protobuf.Empty","@type":"x/google.protobuf.Empty"}`: "duplicate",
		`"any":[]`: "unexpected token [",
		` "struct" : { "]\\" : [ [ ] , { } , "\",:" ] } `: `"struct":{"]\\":[[],{},"\",:"]}`,
		`"after":"1s","never":null`:                       "already set",
		`}{`:                                              "unexpected token {",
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
		encoded := damage(randomBytes(rng, f.Type, 5))
		_, _ = schema.marshal(callStyle, f.Type.Name, encoded)
		if m, err := f.Type.Decode(encoded); err == nil {
			if text, err := schema.ToJSON(f, m); err == nil {
				meaningOf(t, text)
				_, _ = schema.FromJSON(f, damage(text))
			}
		}
	}
}
