package layout

import (
	"testing"
	"testing/fstest"

	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
)

// A reader that knows nothing of the fields of groups must find the same entries, and be able to skip the further one.
func TestGroupIsListedAsAGroupAndAsAMessageThatNoSchemaHas(t *testing.T) {
	const text = `syntax = "proto2"; message M { optional group G = 1 { optional bool a = 2; } optional bool b = 3; }`
	_, set := testproto.Compile(t, fstest.MapFS{"m.proto": {Data: []byte(text)}}, "m.proto")
	m := Parse(set, "M")
	const group, itsFields = "\x01\x0a", "\x81\x80\x80\x80\x10\x0b"
	if got, want := string(m.Outline()), group+"\x03\x08"+itsFields+"\x01\x00"+"\x02\x08\x00"; got != want {
		t.Errorf("the outline is %q, want %q", got, want)
	}
	for _, endTag := range []string{"\x0c", "\x8c\x80\x00"} {
		got := string(m.Append(nil, []byte("\x0b\x10\x00"+endTag+"\x18\x01")))
		if want := group + itsFields + "\x02\x08\x00" + "\x03\x08"; got != want {
			t.Errorf("the layout is %q, want %q", got, want)
		}
	}
}
