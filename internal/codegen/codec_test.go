package codegen_test

import (
	"errors"
	"slices"
	"testing"
	"unsafe"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The generated tests compare the codecs with protobuf's. These tests cover the
// reuse of memory and other rules of the generated Go types.

func decode(t *testing.T, m interface{ Unmarshal(b []byte) error }, b []byte) {
	t.Helper()
	if err := m.Unmarshal(b); err != nil {
		t.Fatal(err)
	}
}

// reuse decodes as an inbox does.
func reuse(t *testing.T, m *hearsayv1.Envelope, b []byte) {
	t.Helper()
	budget := wire.TightLimits(len(b)).Budget(len(b))
	if err := m.UnmarshalWithin(b, &budget); err != nil {
		t.Fatal(err)
	}
}

func TestMessagesOfCallerAreNotModified(t *testing.T) {
	mine := &hearsayv1.MembershipDelta{From: 1}
	e := hearsayv1.Envelope{Delta: mine}
	other := hearsayv1.Envelope{Delta: &hearsayv1.MembershipDelta{From: 2}}
	if err := e.Unmarshal(other.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	if e.Delta == mine || mine.From != 1 || e.Delta.From != 2 {
		t.Errorf("the caller's delta became %+v, the decoded one is %+v", mine, e.Delta)
	}
	e.Delta = mine
	e.CopyFrom(&other)
	if mine.From != 1 {
		t.Errorf("CopyFrom modified the caller's delta: %+v", mine)
	}
}

func TestDecodedSubMessagesAreReused(t *testing.T) {
	with := (&hearsayv1.Envelope{Delta: &hearsayv1.MembershipDelta{From: 2}}).AppendTo(nil)
	without := (&hearsayv1.Envelope{Sender: 1}).AppendTo(nil)
	var e hearsayv1.Envelope
	reuse(t, &e, with)
	first := e.Delta
	reuse(t, &e, without)
	if e.Delta != nil {
		t.Errorf("an absent delta is decoded as %+v", e.Delta)
	}
	reuse(t, &e, with)
	if e.Delta != first {
		t.Error("UnmarshalWithin allocated a new delta")
	}
}

func TestEqualStringsAreReused(t *testing.T) {
	sent := hearsayv1.Envelope{Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{{ID: "node-1"}, {ID: "node-2"}}}}
	var e hearsayv1.Envelope
	reuse(t, &e, sent.AppendTo(nil))
	before := unsafe.StringData(e.Delta.Records[1].ID)
	sent.Delta.Records[0].ID = "node-3"
	reuse(t, &e, sent.AppendTo(nil))
	if got := e.Delta.Records; got[0].ID != "node-3" || unsafe.StringData(got[1].ID) != before {
		t.Errorf("records are %+v", got)
	}
}

func TestUnmarshalCopiesItsInput(t *testing.T) {
	record := hearsayv1.NodeRecord{ID: "node-1", Owner: []byte("owner")}
	b := append(record.AppendTo(nil), 0xf8, 0x7f, 1)
	var m hearsayv1.NodeRecord
	decode(t, &m, b)
	clear(b)
	if m.ID != "node-1" || string(m.Owner) != "owner" || m.UnknownFields()[0] != 0xf8 {
		t.Errorf("the message changed with its input: %+v", m)
	}
}

func TestMessageIsEmptyAfterError(t *testing.T) {
	full := hearsayv1.Envelope{Sender: 1, Delta: &hearsayv1.MembershipDelta{From: 1}, State: make([]hearsayv1.StateDelta, 3)}
	b := full.AppendTo(nil)
	var e hearsayv1.Envelope
	decode(t, &e, b)
	if err := e.Unmarshal(b[:len(b)-1]); !errors.Is(err, wire.ErrTruncated) {
		t.Fatal(err)
	}
	if !e.Equal(&hearsayv1.Envelope{}) || e.Delta != nil || len(e.State) != 0 {
		t.Errorf("the message holds %+v", e)
	}
}

func TestLastCaseOnTheWireWins(t *testing.T) {
	deleted := hearsayv1.Change{Content: &hearsayv1.Change_Deleted{}}
	both := deleted.AppendTo((&hearsayv1.Change{Content: &hearsayv1.Change_Value{Value: []byte("x")}}).AppendTo(nil))
	var c hearsayv1.Change
	decode(t, &c, both)
	if !c.Equal(&deleted) || c.Equal(&hearsayv1.Change{}) {
		t.Errorf("the message is %v", c)
	}
}

func TestUnknownEnumValuesArePreserved(t *testing.T) {
	record := hearsayv1.NodeRecord{Verdict: 77}
	var m hearsayv1.NodeRecord
	decode(t, &m, record.AppendTo(nil))
	if m.Verdict != 77 || m.Verdict.String() != "Verdict(77)" {
		t.Errorf("verdict is %v", m.Verdict)
	}
	if got := hearsayv1.NodeStatusUp.String(); got != "Up" {
		t.Errorf("NodeStatusUp prints as %q", got)
	}
}

func TestNilIsEmptyMessage(t *testing.T) {
	var m *hearsayv1.NodeRecord
	if m.Size() != 0 || len(m.AppendTo(nil)) != 0 || !m.Equal(&hearsayv1.NodeRecord{}) || m.Clone() != nil {
		t.Error("nil is not treated as an empty message")
	}
	full := hearsayv1.NodeRecord{ID: "x"}
	if m.Equal(&full) || full.Equal(nil) {
		t.Error("nil equals a message that is not empty")
	}
	full.CopyFrom(nil)
	if full.Size() != 0 {
		t.Error("a copy of nil is not empty")
	}
	if (&hearsayv1.Envelope{Delta: &hearsayv1.MembershipDelta{}}).Equal(&hearsayv1.Envelope{}) {
		t.Error("a field with an empty message equals an absent field")
	}
}

func TestAppendingToNilAllocatesOnlyTheResult(t *testing.T) {
	m := hearsayv1.MembershipDelta{Records: slices.Repeat([]hearsayv1.NodeRecord{{ID: "a", Owner: make([]byte, 100)}}, 500)}
	if allocs := testing.AllocsPerRun(20, func() { m.AppendTo(nil) }); allocs > 1 {
		t.Errorf("%v allocations", allocs)
	}
}

func TestDecodingEnvelopeAgainAllocatesNothing(t *testing.T) {
	e := hearsayv1.Envelope{
		Sender: 1, Generation: 2, Digest: 3, Probe: 4,
		Delta:       &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{{ID: "a", Owner: []byte("x")}, {ID: "b"}}},
		Accusations: []hearsayv1.Accusation{{Subject: 1}, {Subject: 2}},
		SyncRequest: &hearsayv1.SyncRequest{Keys: []uint64{1, 2, 3}},
		State:       []hearsayv1.StateDelta{{Owner: 1, Changes: []hearsayv1.Change{{Field: 1, Content: &hearsayv1.Change_Value{Value: []byte("v")}}}}},
	}
	full := e.AppendTo(nil)
	short := (&hearsayv1.Envelope{Sender: 1, Ack: 7}).AppendTo(nil)
	e.State[0].Changes[0].Content = &hearsayv1.Change_Deleted{Deleted: true}
	deletion := e.AppendTo(nil)
	var decoded hearsayv1.Envelope
	allocs := testing.AllocsPerRun(20, func() {
		// No envelope must free the memory of another.
		reuse(t, &decoded, full)
		reuse(t, &decoded, short)
		reuse(t, &decoded, deletion)
	})
	if allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}
