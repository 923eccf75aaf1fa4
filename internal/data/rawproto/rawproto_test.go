package rawproto

import (
	"reflect"
	"testing"
)

func TestRecordsHaveTheEncodingOfProtobuf(t *testing.T) {
	for encoded, want := range map[string]Record{
		"\x08\x96\x01":         {Number: 1, WireType: Varint, Bits: 150},
		"\x12\x02hi":           {Number: 2, WireType: Bytes, Bytes: []byte("hi")},
		"\x1d\x01\x02\x00\x00": {Number: 3, WireType: Fixed32, Bits: 0x201},
		"\x81\x01\x00\x00\x00\x00\x00\x00\x00\x80": {Number: 16, WireType: Fixed64, Bits: 1 << 63},
	} {
		got, next := Read([]byte(encoded), 0)
		if next != len(encoded) || !reflect.DeepEqual(got, want) {
			t.Errorf("%q reads as %+v, up to %d", encoded, got, next)
		}
		written := want.AppendTo(nil)
		if string(written) != encoded {
			t.Errorf("%+v is written as %q", want, written)
		}
		for length := range len(encoded) {
			_, next := Read([]byte(encoded[:length]), 0)
			if next >= 0 {
				t.Errorf("%q passes for a whole record", encoded[:length])
			}
		}
	}
}
