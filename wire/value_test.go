package wire_test

import (
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hearsay-gossip/hearsay/wire"
)

func TestStructArrivesWhole(t *testing.T) {
	type plan string
	sent, err := wire.NewStruct(map[string]any{
		"plan": plan("pro"), "empty": "", "seats": 0, "share": float32(0.5), "paid": false, "end": nil, "key": []byte{0xff},
		"tags": []string{"a"}, "limits": map[string]uint8{"users": 3}, "most": int64(-1 << 53), "parsed": json.Number("12"),
		"days": slices.Repeat([]bool{true}, 365),
	})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]any{
		"plan": "pro", "empty": "", "seats": 0.0, "share": 0.5, "paid": false, "end": nil, "key": "/w==",
		"tags": []any{"a"}, "limits": map[string]any{"users": 3.0}, "most": -float64(1 << 53), "parsed": 12.0,
		"days": slices.Repeat([]any{true}, 365),
	}
	var ours wire.Struct
	if err := ours.Unmarshal(sent.AppendTo(nil)); err != nil || !reflect.DeepEqual(ours.AsMap(), want) {
		t.Errorf("hearsay decodes %v: %v", &ours, err)
	}
	var theirs structpb.Struct
	if err := proto.Unmarshal(sent.AppendTo(nil), &theirs); err != nil || !reflect.DeepEqual(theirs.AsMap(), want) {
		t.Errorf("protobuf-go decodes %v: %v", &theirs, err)
	}
}

func TestNewValueRefusesWhatItWouldLose(t *testing.T) {
	loop := map[string]any{}
	loop["self"] = loop
	for _, test := range []struct {
		value any
		want  string
	}{
		{int64(1<<53 + 1), "round the integer 9007199254740993"},
		{[]uint64{math.MaxUint64}, "round the integer"},
		{json.Number("9007199254740993"), "round the integer"},
		{json.Number("99999999999999999999"), "round the integer"},
		{"caf\xc3", "UTF-8"},
		{map[string]int{"caf\xc3": 1}, "UTF-8"},
		{map[int]string{}, "the type map[int]string"},
		{json.RawMessage("{}"), "cannot hold the type"},
		{struct{}{}, "the type struct {}"},
		{loop, "contains itself"},
	} {
		if v, err := wire.NewValue(test.value); v != nil || err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("a %T: the error is %v, want %q", test.value, err, test.want)
		}
	}
}

func TestDeepestNewValueDecodes(t *testing.T) {
	var deepest *wire.Value
	var nested any
	for {
		for range 100 {
			nested = map[string]any{"a": nested}
		}
		v, err := wire.NewValue(nested)
		if errors.Is(err, wire.ErrLimit) {
			break
		}
		deepest = v
	}
	if err := new(wire.Value).Unmarshal(deepest.AppendTo(nil)); deepest == nil || err != nil {
		t.Errorf("the deepest value does not decode: %v", err)
	}
}
