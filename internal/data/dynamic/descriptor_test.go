package dynamic

import (
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/data/descriptor"
	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
)

// This test is not in package descriptor, which every node links: its schema compiler would enter the go.sum of each user.
func TestDescriptorsHaveNestedDeclarationsAndOptions(t *testing.T) {
	encoded, name := testproto.Control(t, `
		enum Colour { NONE = 0; RED = -1; }
		map<string, int64> counts = 1 [(hearsay.v1.field).max_items = 7];
		oneof choice { Colour colour = 5; }`)
	set, err := descriptor.Read(encoded, nil)
	if err != nil {
		t.Fatal(err)
	}
	messages := map[string]descriptor.Message{}
	for _, m := range set.Messages {
		messages[m.Name] = m
	}
	fields := messages[name].Fields
	if len(fields) != 2 {
		t.Fatalf("the fields are %+v", fields)
	}
	counts := fields[0]
	if !counts.IsRepeated || counts.Options != (descriptor.Options{MaxItems: 7}) || !messages[counts.TypeName].IsMapEntry {
		t.Errorf("the map is %+v", counts)
	}
	want := descriptor.Field{Name: "colour", JSONName: "colour", Number: 5, Kind: 14, TypeName: name + ".Colour", Oneof: 1, HasPresence: true}
	if fields[1] != want {
		t.Errorf("got %+v, want %+v", fields[1], want)
	}
	enum := set.Enums[len(set.Enums)-1]
	if enum.Name != want.TypeName || !slices.Equal(enum.Values, []descriptor.EnumValue{{Name: "NONE"}, {Name: "RED", Number: -1}}) {
		t.Errorf("the enum is %+v", enum)
	}
}
