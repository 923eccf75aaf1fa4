package layout

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/wire"
)

func TestCompareOutlines(t *testing.T) {
	text, count := OutlineOf(&wire.StringValue{}), OutlineOf(&wire.Int64Value{})
	// Field 1 is the message itself, and field 2 another one with a field 3.
	nested := func(k kind) []byte { return []byte{1, byte(kindMessage), 0, 2, byte(kindMessage), 1, 0, 3, byte(k), 0} }
	for _, test := range []struct {
		own, other []byte
		want       string
	}{
		{text, count, "1 as int64 instead of string"},
		{text, nil, ""},
		{text, OutlineOf(&wire.Any{}), ""},
		{count, OutlineOf(&wire.Int32Value{}), ""},
		{nested(kindInt32), nested(kindInt64), ""},
		{nested(kindInt32), nested(kindSint32), "2.3 as sint32 instead of int32"},
	} {
		c, ok := CompareOutlines(test.own, test.other)
		if ok != (test.want == "") || !ok && c.String() != test.want {
			t.Errorf("%v and %v: got %v, %v, want %q", test.own, test.other, c, ok, test.want)
		}
		for end := range test.own {
			if c, ok := CompareOutlines(test.own[:end], test.own); !ok {
				t.Errorf("%v conflicts with its first %d bytes: %v", test.own, end, c)
			}
		}
	}
}
