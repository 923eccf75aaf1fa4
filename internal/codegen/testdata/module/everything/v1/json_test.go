package everythingv1_test

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wirejson"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"

	everythingv1 "golden.test/everything/v1"
)

// TestJSONIsThatOfProtobuf covers the less obvious parts of protobuf's mapping.
func TestJSONIsThatOfProtobuf(t *testing.T) {
	tests := map[string]struct {
		m    wirejson.Message
		want string
	}{
		"empty message":            {&everythingv1.Singular{}, `{}`},
		"64-bit integer as string": {&everythingv1.Singular{AnInt64: -1, AUint64: math.MaxUint64}, `{"anInt64":"-1","aUint64":"18446744073709551615"}`},
		"bytes as base64":          {&everythingv1.Singular{SomeBytes: []byte{0xff, 0}}, `{"someBytes":"/wA="}`},
		"known enum value":         {&everythingv1.Singular{AColour: everythingv1.ColourRed}, `{"aColour":"COLOUR_RED"}`},
		"unknown enum value":       {&everythingv1.Singular{AColour: 77}, `{"aColour":77}`},
		"NaN and infinity":         {&everythingv1.Singular{ADouble: math.NaN(), AFloat: float32(math.Inf(-1))}, `{"aFloat":"-Infinity","aDouble":"NaN"}`},
		"optional zero value":      {&everythingv1.Optional{ABool: new(false)}, `{"aBool":false}`},
		"zero value in oneof":      {&everythingv1.Choice{First: &everythingv1.Choice_AnInt32{}}, `{"anInt32":0}`},
		"map in order of its keys": {&everythingv1.Maps{Ints: map[int32]int32{7: 1, -7: 2}}, `{"ints":{"-7":2,"7":1}}`},
		"Timestamp field":          {&everythingv1.Known{Timestamp: wire.NewTimestamp(time.Unix(0, 5e8))}, `{"timestamp":"1970-01-01T00:00:00.500Z"}`},
		"Duration field":           {&everythingv1.Known{Duration: wire.NewDuration(-1500 * time.Millisecond)}, `{"duration":"-1.500s"}`},
		"Int64Value field":         {&everythingv1.Known{Int64Value: &wire.Int64Value{}}, `{"int64Value":"0"}`},
		"FieldMask field":          {&everythingv1.Known{FieldMask: &wire.FieldMask{Paths: []string{"node_id", "a.b_c"}}}, `{"fieldMask":"nodeId,a.bC"}`},
		"NullValue in oneof":       {&everythingv1.Known{Kind: &everythingv1.Known_Never{}}, `{"never":null}`},
		"Timestamp message":        {wire.NewTimestamp(time.Unix(0, 0)), `"1970-01-01T00:00:00Z"`},
		"Duration in Any": {&everythingv1.Known{Any: wire.NewAny(wire.NewDuration(time.Second))},
			`{"any":{"@type":"type.googleapis.com/google.protobuf.Duration","value":"1s"}}`},
		"schema's message in Any": {&everythingv1.Known{Any: wire.NewAny(&everythingv1.Singular{AString: "x"})},
			`{"any":{"@type":"type.googleapis.com/hearsay.test.everything.v1.Singular","aString":"x"}}`},
		"Value field": {&everythingv1.Known{Value: &wire.Value{Kind: &wire.Value_ListValue{ListValue: &wire.ListValue{Values: []wire.Value{
			{Kind: &wire.Value_NullValue{}}, {Kind: &wire.Value_NumberValue{NumberValue: 1.5}}, {Kind: &wire.Value_StringValue{StringValue: "<&>"}},
		}}}}}, `{"value":[null,1.5,"<&>"]}`},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			got, err := wirejson.Marshal(test.m)
			if err != nil || string(got) != test.want {
				t.Errorf("%v: %s, want %s", err, got, test.want)
			}
			before := string(test.m.AppendTo(nil))
			if err := wirejson.Unmarshal([]byte(test.want), test.m); err != nil || string(test.m.AppendTo(nil)) != before {
				t.Errorf("%v: decoded to %x, want %x", err, test.m.AppendTo(nil), before)
			}
		})
	}
}

// jsonRoundTrip checks that random messages of a type survive JSON. JSON does not
// preserve the payload of NaNs.
func jsonRoundTrip[T any, M interface {
	wiretest.Message[T]
	wirejson.Message
}](t *testing.T) {
	source := wiretest.NewSource[T, M](t)
	for range 50 {
		m, back := M(source.Next()), M(new(T))
		text, err := wirejson.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		if err := wirejson.Unmarshal(text, back); err != nil {
			t.Fatalf("%v: %s", err, text)
		}
		again, err := wirejson.Marshal(back)
		if err != nil || string(again) != string(text) {
			t.Fatalf("%v:\n%s\n%s", err, text, again)
		}
		if !strings.Contains(string(text), "NaN") && !back.Equal((*T)(m)) {
			t.Fatalf("%s\n%x\n%x", text, m.AppendTo(nil), back.AppendTo(nil))
		}
	}
}

func TestMessagesSurviveJSON(t *testing.T) {
	t.Run("Singular", jsonRoundTrip[everythingv1.Singular])
	t.Run("Optional", jsonRoundTrip[everythingv1.Optional])
	t.Run("Repeated", jsonRoundTrip[everythingv1.Repeated])
	t.Run("Choice", jsonRoundTrip[everythingv1.Choice])
	t.Run("Maps", jsonRoundTrip[everythingv1.Maps])
	t.Run("Tree", jsonRoundTrip[everythingv1.Tree])
}

func TestJSONOptions(t *testing.T) {
	m := &everythingv1.Bounded{Packed: []uint32{1}}
	text, err := wirejson.Options{Indent: "  ", Unpopulated: true}.Marshal(m)
	const want = `{
  "packed": [
    1
  ],
  "fixed": [],
  "unpacked": [],
  "strings": [],
  "messages": [],
  "entries": {}
}`
	if err != nil || string(text) != want {
		t.Errorf("%v: %s, want %s", err, text, want)
	}
	text, err = wirejson.Options{ProtoNames: true}.Marshal(&everythingv1.Singular{AnInt32: 1})
	if err != nil || string(text) != `{"an_int32":1}` {
		t.Errorf("%v: %s", err, text)
	}
	if err := (wirejson.Options{IgnoreUnknown: true}).Unmarshal([]byte(`{"x":{"y":1},"packed":[2]}`), m); err != nil || len(m.Packed) != 1 || m.Packed[0] != 2 {
		t.Errorf("%v: %v", err, m.Packed)
	}
}

func TestMarshalRefusesValuesWithoutJSON(t *testing.T) {
	tests := map[string]wirejson.Message{
		"time out of range":       &everythingv1.Known{Timestamp: &wire.Timestamp{Nanos: -1}},
		"string that is not UTF8": &everythingv1.Singular{AString: "\xff"},
		"Any of unknown type":     &everythingv1.Known{Any: &wire.Any{TypeURL: "x/unknown.Type"}},
		"infinity in a Value":     &everythingv1.Known{Value: &wire.Value{Kind: &wire.Value_NumberValue{NumberValue: math.Inf(1)}}},
	}
	for name, m := range tests {
		if text, err := wirejson.Marshal(m); err == nil || !strings.HasPrefix(err.Error(), "wirejson: ") {
			t.Errorf("%s: %v: %s", name, err, text)
		}
	}
}

func TestInvalidJSONLeavesAnEmptyMessage(t *testing.T) {
	tests := map[string]struct {
		text    string
		isLimit bool
	}{
		"truncated":          {`{"packed":`, false},
		"unknown name":       {`{"packed":[1],"unknown":1}`, false},
		"wrong type":         {`{"packed":["x"]}`, false},
		"more than maxItems": {`{"strings":["1","2","3","4"]}`, true},
		"number too large":   {`{"packed":[4294967296]}`, false},
	}
	for name, test := range tests {
		m := &everythingv1.Bounded{Packed: []uint32{1}}
		if err := wirejson.Unmarshal([]byte(test.text), m); err == nil || errors.Is(err, wire.ErrLimit) != test.isLimit {
			t.Errorf("%s: %v", name, err)
		}
		if m.Size() != 0 {
			t.Errorf("%s: the message holds %v", name, m)
		}
	}
}

// TestManyEmptyElementsAreAccepted decodes valid JSON that takes more memory than
// the limits for protobuf of that length allow.
func TestManyEmptyElementsAreAccepted(t *testing.T) {
	text := `{"empties":[` + strings.Repeat("{},", 9999) + `{}]}`
	var m everythingv1.Repeated
	if err := wirejson.Unmarshal([]byte(text), &m); err != nil || len(m.Empties) != 10_000 {
		t.Errorf("%v: %d elements", err, len(m.Empties))
	}
}
