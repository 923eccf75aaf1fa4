package descriptor

import (
	"errors"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/data/rawproto"
	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
)

func TestReadFindsNestedDeclarationsAndOptions(t *testing.T) {
	encoded, name := testproto.Control(t, `
		enum Colour { NONE = 0; RED = -1; }
		map<string, int64> counts = 1 [(hearsay.v1.field).max_items = 7];
		oneof choice { Colour colour = 5 [json_name = "hue"]; }`)
	set, err := Read(encoded, nil)
	if err != nil {
		t.Fatal(err)
	}
	messages := map[string]Message{}
	for _, m := range set.Messages {
		messages[m.Name] = m
	}
	fields := messages[name].Fields
	if len(fields) != 2 {
		t.Fatalf("the fields are %+v", fields)
	}
	counts := fields[0]
	if !counts.IsRepeated || counts.Options != (Options{MaxItems: 7}) || !messages[counts.TypeName].IsMapEntry {
		t.Errorf("the map is %+v", counts)
	}
	want := Field{Name: "colour", Number: 5, JSONName: "hue", Kind: 14, TypeName: name + ".Colour", Oneof: 1, HasPresence: true}
	if fields[1] != want {
		t.Errorf("got %+v, want %+v", fields[1], want)
	}
	enum := set.Enums[len(set.Enums)-1]
	if enum.Name != want.TypeName || !slices.Equal(enum.Values, []EnumValue{{"NONE", 0}, {"RED", -1}}) {
		t.Errorf("the enum is %+v", enum)
	}
}

func TestReadStopsAtTheFirstError(t *testing.T) {
	encoded, _ := testproto.Control(t, `string a = 1;`)
	if set, err := Read(encoded+"\x0a\x05", nil); err != rawproto.ErrMalformed || len(set.Messages) == 0 {
		t.Errorf("with a truncated last file: %d messages, %v", len(set.Messages), err)
	}
	refusal := errors.New("refused")
	calls := 0
	_, err := Read(encoded, func(string) error {
		calls++
		return refusal
	})
	if err != refusal || calls != 1 {
		t.Errorf("after %d refusals: %v", calls, err)
	}
}
