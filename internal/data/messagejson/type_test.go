package messagejson

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
)

func TestEncodeRefusesOnlyWhatGeneratedCodeWould(t *testing.T) {
	fields := func(kind string) (text string) {
		for i := range 200 {
			text += fmt.Sprintf("%s f%d = %d;", kind, i, i+1)
		}
		return text
	}
	control := NewType(testproto.Control(t, `repeated int32 codes = 1 [(hearsay.v1.field).max_items = 1];
		Control inner = 2; repeated Flags flags = 3; repeated Blobs blobs = 4;
		message Flags {`+fields("bool")+`} message Blobs {`+fields("bytes")+`}`))
	many := "[" + strings.Repeat("{},", 7000) + "{}]"
	for text, want := range map[string]string{
		`{"codes":[1]}`:             "",
		`{"inner":{"codes":[1,2]}}`: "max_items",
		`{"flags":` + many + `}`:    "",
		`{"blobs":` + many + `}`:    "too many messages",
	} {
		_, err := control.Encode([]byte(text))
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.30s: the error is %v, want %q", text, err, want)
		}
	}
}

func TestRequiredFieldsAreSoughtOnlyWhereTheyCanBe(t *testing.T) {
	_, set := testproto.Compile(t, fstest.MapFS{"a.proto": {Data: []byte(`syntax = "proto2";
		message Plain { repeated Plain list = 1; }
		message Strict { required bool needed = 1; }
		message Outer { repeated Outer list = 1; map<string, Strict> inner = 2; }
		message Open { extensions 1; }
		extend Open { optional Strict added = 1; }`)}}, "a.proto")
	for name, lacking := range map[string]struct{ text, encoded string }{
		"Strict": {`{}`, ""},
		"Outer":  {`{"list":[{"inner":{"":{}}}]}`, "\x0a\x04\x12\x02\x12\x00"},
		"Open":   {`{"[added]":{}}`, "\x0a\x00"},
	} {
		_, encodeErr := NewType(set, name).Encode([]byte(lacking.text))
		_, decodeErr := NewType(set, name).Decode([]byte(lacking.encoded))
		if !strings.Contains(fmt.Sprint(encodeErr), "needed") || !strings.Contains(fmt.Sprint(decodeErr), "needed") {
			t.Errorf("%s lacks a field, but the errors are %v and %v", name, encodeErr, decodeErr)
		}
	}
	const elements = 100
	allocations := func(name string) float64 {
		list, text := NewType(set, name), []byte(`{"list":[{}`+strings.Repeat(",{}", elements-1)+`]}`)
		return testing.AllocsPerRun(5, func() {
			if _, err := list.Encode(text); err != nil {
				t.Error(err)
			}
		})
	}
	if plain, outer := allocations("Plain"), allocations("Outer"); plain > outer-elements/2 {
		t.Errorf("a list takes %v allocations, and %v if its elements can have required fields", plain, outer)
	}
}
