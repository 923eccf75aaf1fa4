package layout

import (
	"encoding/binary"
	"math"
	"testing"
)

func TestTransientValuePassesOnlyIfItArrivesUnchanged(t *testing.T) {
	varint := func(v int64) []byte { return binary.AppendUvarint([]byte{1 << 3}, uint64(v)) }
	text := []byte{1<<3 | 2, 1, 'a'}
	messageWith := func(k kind) *Message { return &Message{fields: map[uint64]field{1: {kind: k, message: &Message{}}}} }
	for _, test := range []struct {
		written, own kind
		encoded      []byte
		want         bool
	}{
		{kindUint32, kindInt64, varint(math.MaxUint32), true},
		{kindInt64, kindUint32, varint(7), true},
		{kindInt64, kindUint32, varint(math.MaxUint32 + 1), false},
		{kindInt64, kindUint64, varint(-1), false},
		{kindUint32, kindInt32, varint(math.MaxInt32 + 1), false},
		{kindInt32, kindInt64, varint(-1), true},
		{kindInt64, kindSint64, varint(2), false},
		{kindString, kindString | repeated, text, true},
		{kindString | repeated, kindString, text, false},
		{kindMessage, kindBytes, text, true},
		{kindMessage, kindString, text, false},
	} {
		if _, got := messageWith(test.own).CheckTransient(messageWith(test.written), test.encoded); got != test.want {
			t.Errorf("%v reads %x of %v: got %v", test.own, test.encoded, test.written, got)
		}
	}
}

func TestTransientBytesPassAsAMessageOnlyIfTheyEncodeIt(t *testing.T) {
	inner := &Message{fields: map[uint64]field{
		1: {kind: kindInt64}, 2: {kind: kindString}, 3: {kind: kindNamed("float") | repeated}, 4: {kind: kindNamed("double")},
	}}
	reader := &Message{fields: map[uint64]field{1: {kind: kindMessage, message: inner}}}
	writer := &Message{fields: map[uint64]field{1: {kind: kindBytes}}}
	for content, want := range map[string]bool{
		"\x08\x07\x12\x01a": true,
		"\x1a\x04four":      true, // packed
		"\x1dfour":          true,
		"\x21eight...":      true,
		"hi":                false, // an unknown field
		"\x0a\x01a":         false, // a wrong wire type
		"\x12\x05a":         false, // cut short
		"\x08\x07\xff":      false,
	} {
		encoded := append([]byte{1<<3 | wireBytes, byte(len(content))}, content...)
		if _, got := reader.CheckTransient(writer, encoded); got != want {
			t.Errorf("%q in a call: got %v", content, got)
		}
		if _, ok := reader.CheckValue(writer, encoded); ok {
			t.Errorf("%q passes as a stored value", content)
		}
	}
}
