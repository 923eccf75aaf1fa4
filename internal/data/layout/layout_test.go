package layout

import (
	"math"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// nested returns a message whose field 1 is a list of messages, whose field 1 has a kind.
func nested(k kind) *Message {
	inner := &Message{fields: map[uint64]field{1: {name: "inner", kind: k}}}
	return &Message{fields: map[uint64]field{1: {name: "list", kind: kindMessage | repeated, message: inner}}}
}

func TestReaderAcceptsOnlyWhatItReadsRightly(t *testing.T) {
	for _, c := range []struct {
		writer, reader kind
		value          int64
		conflict       string
	}{
		{kindInt32, kindInt64, -1, ""},
		{kindEnum, kindInt32, 1, ""},
		{kindInt64, kindInt32, math.MinInt32, ""},
		{kindInt64, kindInt32, math.MinInt32 - 1, "inner as int64 instead of int32"},
		{kindInt64, kindEnum, math.MaxInt32 + 1, "inner as int64 instead of enum"},
		{kindInt64, kindInt64, math.MaxInt64, ""},
		{kindUint64, kindUint32, math.MaxUint32, ""},
		{kindSint64, kindSint32, math.MaxUint32 + 1, "inner as sint64 instead of sint32"},
		{kindInt32, kindSint32, 9, "inner as int32 instead of sint32"},
		{kindInt32, kindUint32, -1, "inner as int32 instead of uint32"},
		{kindInt32 | repeated, kindInt32, 1, "inner as repeated int32 instead of int32"},
	} {
		var encoded []byte
		for _, v := range []int64{1, c.value, 1} {
			encoded = (&wire.BytesValue{Value: (&wire.Int64Value{Value: v}).AppendTo(nil)}).AppendTo(encoded)
		}
		conflict, ok := nested(c.reader).Check(string(nested(c.writer).Append(nil, encoded)))
		if ok != (c.conflict == "") || !ok && conflict.String() != c.conflict {
			t.Errorf("%+v: got %q, %v", c, conflict, ok)
		}
	}
}

func TestLayoutOfAGeneratedMessageKeepsItsBytes(t *testing.T) {
	report := hearsayv1.Report{Clock: 1 << 40, Settings: map[string]string{"a": "b", "c": "d"}, IsCut: true}
	const want = "\x01\x03" + "\x02\x8b\x01\x09\x02\x09\x00" + "\x05\x08"
	if got := Of((*hearsayv1.Report)(nil)).Append(nil, report.AppendTo(nil)); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
	reader := &Message{fields: map[uint64]field{5: {name: "last", kind: kindString}}}
	if conflict, _ := reader.Check(want); conflict.name != "last" {
		t.Errorf("behind unknown fields, the conflict is %q", conflict)
	}
}

func FuzzWriterAcceptsItsOwnLayout(f *testing.F) {
	set, name := (*hearsayv1.Report).ProtoDescriptor(nil)
	f.Add(set, []byte("\x08\x01\x12\x02\x0a\x00\x1a\x80"))
	f.Fuzz(func(t *testing.T, set string, encoded []byte) {
		m := Parse(set, name)
		m.Check(string(encoded)) // any bytes can come as a layout
		if conflict, ok := m.Check(string(m.Append(nil, encoded))); !ok {
			t.Error(conflict)
		}
	})
}
