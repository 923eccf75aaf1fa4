package messagejson

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
)

// schemaOf compiles some declarations, which can use the well-known types.
func schemaOf(t *testing.T, source string) *Schema {
	t.Helper()
	header := `syntax = "proto3";`
	for name := range strings.FieldsSeq("any duration empty field_mask struct timestamp wrappers") {
		header += fmt.Sprintf(`import "google/protobuf/%s.proto";`, name)
	}
	_, set := testproto.Compile(t, fstest.MapFS{"a.proto": {Data: []byte(header + source)}}, "a.proto")
	schema, err := Parse(set)
	if err != nil {
		t.Fatal(err)
	}
	return schema
}

func fieldOf(t *dynamic.Type) *dynamic.Field {
	return &dynamic.Field{Kind: dynamic.KindMessage, Type: t}
}

// valueJSON returns an encoded message in valueStyle.
func valueJSON(s *Schema, name string, encoded []byte) ([]byte, error) {
	m, err := s.Type(name).Decode(encoded)
	if err != nil {
		return nil, err
	}
	return s.ToJSON(fieldOf(s.Type(name)), m)
}

func encodeText(t *testing.T, s *Schema, name, text string) []byte {
	t.Helper()
	linked, err := s.message(name)
	if err != nil {
		t.Fatal(err)
	}
	message := dynamicpb.NewMessage(linked.descriptor)
	if err := (prototext.UnmarshalOptions{Resolver: linked.types}).Unmarshal([]byte(text), message); err != nil {
		t.Fatal(err)
	}
	encoded, _ := proto.Marshal(message)
	return encoded
}

const goldenSchema = `
	enum Colour { NONE = 0; RED = 1; }
	message Order { int32 last = 9; oneof choice { int32 third = 3; int32 first = 1; } int32 second_one = 2; }
	message Keys { map<int32, bool> numbers = 1; map<string, bool> texts = 2; }
	message Absent { Order inner = 1; optional int32 optional = 2; google.protobuf.Value value = 3; repeated int32 list = 4; }
	message Numbers { int64 long = 1; fixed64 unsigned = 2; repeated float floats = 3; repeated double doubles = 4; }
	message Texts { string text = 1 [json_name = "<t>"]; bytes blob = 2; repeated Colour colours = 3; }
	message Times { google.protobuf.Timestamp at = 1; google.protobuf.Duration for = 2; google.protobuf.Int64Value count = 3; }
	message Masks { repeated google.protobuf.FieldMask masks = 1; }
	message Box { google.protobuf.Any any = 1; }`

// Scripts read this JSON, and exports store it, so it must not change by a byte.
func TestJSONIsStable(t *testing.T) {
	const refused = "refused"
	s := schemaOf(t, goldenSchema)
	for _, c := range []struct {
		name, message, value string
		// call is empty if it equals value.
		call string
	}{
		{"Order", `third: 0`, `{"secondOne":0,"third":0,"last":0}`, `{"last":0,"third":0,"secondOne":0}`},
		{"Keys", `numbers: [{key: 2}, {key: 10}, {key: -1}] texts: [{key: "b"}, {key: "B" value: true}]`,
			`{"numbers":{"-1":false,"10":false,"2":false},"texts":{"B":true,"b":false}}`,
			`{"numbers":{"-1":false,"2":false,"10":false},"texts":{"B":true,"b":false}}`},
		{"Absent", ``, `{"inner":null,"list":[]}`, `{"inner":null,"value":null,"list":[]}`},
		{"Absent", `optional: 0 value {null_value: NULL_VALUE}`, `{"inner":null,"optional":0,"value":null,"list":[]}`, ""},
		{"Numbers", `long: -9007199254740993 unsigned: 1 floats: [0.1, 1e-7, -inf] doubles: [1e21, 1e20, -0.0, nan]`,
			`{"long":"-9007199254740993","unsigned":"1","floats":[0.1,1e-7,"-Infinity"],"doubles":[1e+21,100000000000000000000,-0,"NaN"]}`, ""},
		{"Texts", `text: "<é&\n\x01\u2028" blob: "\xff\xef" colours: [RED, 7]`,
			`{"<t>":"<é&\n\u0001\u2028","blob":"/+8=","colours":["RED",7]}`,
			`{"<t>":"<é&\n\u0001` + "\u2028" + `","blob":"/+8=","colours":["RED",7]}`},
		{"Times", `at {seconds: 1 nanos: 500000000} for {nanos: -1000} count {}`,
			`{"at":"1970-01-01T00:00:01.500Z","for":"-0.000001s","count":"0"}`, ""},
		{"Times", `at {seconds: 999999999999}`, refused, ""},
		{"Masks", `masks: [{paths: ["a", "owner.node_id"]}, {}]`, `{"masks":["a,owner.nodeId",""]}`, ""},
		{"Masks", `masks {paths: ["items.0.name", "nodeId"]}`, `{"masks":["items.0.name,nodeId"]}`, refused},
		{"google.protobuf.FieldMask", `paths: "a.0"`, `"a.0"`, refused},
		{"google.protobuf.ListValue", `values: [{}, {number_value: nan}, {number_value: -inf}]`, `[null,"NaN","-Infinity"]`, refused},
		{"google.protobuf.Struct", `fields {key: "b" value {list_value {}}} fields {key: "a" value {number_value: 1}}`, `{"a":1,"b":[]}`, ""},
		{"Box", `any {}`, `{"any":{}}`, ""},
		{"Box", `any {[x/Order] {}}`, `{"any":{"@type":"x/Order","secondOne":0,"last":0}}`, `{"any":{"@type":"x/Order","last":0,"secondOne":0}}`},
		{"Box", `any {[x/google.protobuf.Empty] {}}`, `{"any":{"@type":"x/google.protobuf.Empty"}}`, ""},
		{"Box", `any {[x/google.protobuf.FieldMask] {paths: "a.0"}}`, `{"any":{"@type":"x/google.protobuf.FieldMask","value":"a.0"}}`, refused},
		{"Box", `any {type_url: "x/Other"}`, refused, ""},
	} {
		const unknownField = "\xf8\x07\x01"
		encoded := append(encodeText(t, s, c.name, c.message), unknownField...)
		value, valueErr := valueJSON(s, c.name, encoded)
		call, callErr := NewType(s.Set, c.name).Decode(encoded)
		if cmp.Or(string(value), refused) != c.value || cmp.Or(string(call), refused) != cmp.Or(c.call, c.value) {
			t.Errorf("%s gives\n%s, %v and\n%s, %v", c.message, value, valueErr, call, callErr)
		}
		if valueErr != nil {
			continue
		}
		imported, err := s.EncodeJSON(s.Type(c.name), value, 1000)
		if again, _ := valueJSON(s, c.name, imported); err != nil || string(again) != c.value {
			t.Errorf("%s comes back as %s, %v", value, again, err)
		}
	}
}

func TestValuesThatAreNotMessages(t *testing.T) {
	s := schemaOf(t, goldenSchema+`message M { Colour colour = 1; google.protobuf.NullValue null = 2; sint64 long = 3; fixed32 short = 4;
		float float = 5; bool flag = 6; string text = 7; bytes blob = 8; google.protobuf.BytesValue wrapped = 9; }`)
	for _, c := range []struct{ field, text, want string }{
		{"colour", `"RED"`, `"RED"`},
		{"colour", `1.0`, `"RED"`},
		{"colour", `7`, `7`},
		{"colour", `"1"`, `got "1": give one of NONE, RED`},
		{"colour", `null`, `got null: give one of NONE, RED`},
		{"null", `null`, `null`},
		{"long", `-9007199254740993`, `"-9007199254740993"`},
		{"short", `"1e3"`, `1000`},
		{"short", `-1`, `got -1: give a decimal number of the type fixed32`},
		{"float", `0.1`, `0.1`},
		{"float", `-0`, `-0`},
		{"float", `"NaN"`, `"NaN"`},
		{"flag", `false`, `false`},
		{"flag", `"yes"`, `got "yes": give true or false`},
		{"text", `"<\u2029"`, `"<\u2029"`},
		{"text", `1`, `got 1: give a string of UTF-8 in double quotes`},
		{"blob", `""`, `""`},
		{"blob", `"_-8"`, `"/+8="`},
		{"blob", `"YWJj\nZA=="`, `"YWJjZA=="`},
		{"wrapped", `"YWJj\nZA=="`, `"YWJjZA=="`},
		{"blob", `"!"`, `got "!": give a string in base64`},
	} {
		if got := roundTrip(s, s.Type("M").Named(c.field), c.text); got != c.want {
			t.Errorf("%s: %s gives %s, want %s", c.field, c.text, got, c.want)
		}
	}
}

// roundTrip returns the JSON of the value for a text, or the error.
func roundTrip(s *Schema, f *dynamic.Field, text string) string {
	value, err := s.FromJSON(f, []byte(text))
	if err != nil {
		return err.Error()
	}
	again, err := s.ToJSON(f, value)
	if err != nil {
		return err.Error()
	}
	return string(again)
}
