package presence

import (
	"bytes"
	"math"
	"testing"

	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wirejson"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"

	"golden.test/presence/byflag"
	"golden.test/presence/byvalue"
)

// This file tests the rules that the schema reference gives for zeros, and for oneofs with several values.

func expectJSON(t *testing.T, m wirejson.Message, want string) {
	t.Helper()
	if got, err := wirejson.Marshal(m); err != nil || string(got) != want {
		t.Errorf("got %s, want %s: %v", got, want, err)
	}
}

func TestOnlyZeroNeedsFlag(t *testing.T) {
	for want, m := range map[string]*byvalue.Scalars{
		`{}`:                {SomeBytes: []byte{}},
		`{"someBytes":""}`:  {HasSomeBytes: true},
		`{"anInt32":0}`:     {HasAnInt32: true},
		`{"aDouble":-0}`:    {ADouble: math.Copysign(0, -1)},
		`{"aFloat":"NaN"}`:  {AFloat: float32(math.NaN())},
		`{"aColour":77}`:    {AColour: 77},
		`{"aString":"set"}`: {AString: "set", HasAString: false},
	} {
		expectJSON(t, m, want)
		if m.Equal(&byvalue.Scalars{}) != (want == `{}`) {
			t.Errorf("%s: Equal disagrees with the encoding", want)
		}
	}
}

func TestOneCaseIsSent(t *testing.T) {
	const text, count, detail = `{"text":"a"}`, `{"count":"5"}`, `{"detail":{}}`
	for name, test := range map[string]struct {
		// decoded is the JSON from which the message is decoded before the change.
		decoded string
		change  func(*byvalue.Job)
		want    string
	}{
		"empty message":   {`{}`, func(m *byvalue.Job) { m.Detail = &byvalue.Scalars{} }, detail},
		"highest number":  {`{}`, func(m *byvalue.Job) { m.Text, m.Count = "a", 5 }, count},
		"kind decides":    {`{}`, func(m *byvalue.Job) { m.Text, m.Count, m.ResultKind = "a", 5, byvalue.JobResultText }, text},
		"kind of a zero":  {text, func(m *byvalue.Job) { m.ResultKind = byvalue.JobResultCount }, `{"count":"0"}`},
		"kind and value":  {count, func(m *byvalue.Job) { m.Text, m.ResultKind = "a", byvalue.JobResultText }, text},
		"higher case":     {text, func(m *byvalue.Job) { m.Count = 5 }, count},
		"lower case":      {detail, func(m *byvalue.Job) { m.Text = "a" }, text},
		"after a zero":    {`{"count":"0"}`, func(m *byvalue.Job) { m.Text = "a" }, text},
		"same case":       {text, func(m *byvalue.Job) { m.Text = "b" }, `{"text":"b"}`},
		"old case zeroed": {count, func(m *byvalue.Job) { m.Text, m.Count = "a", 0 }, text},
		"zeroed alone":    {count, func(m *byvalue.Job) { m.Count = 0 }, `{"count":"0"}`},
		"kind alone":      {count, func(m *byvalue.Job) { m.ResultKind = byvalue.JobResultNone }, count},
		"cleared":         {count, func(m *byvalue.Job) { m.Count, m.ResultKind = 0, byvalue.JobResultNone }, `{}`},
		"after Reset": {text, func(m *byvalue.Job) {
			m.Reset()
			m.Text, m.Count, m.ResultKind = "a", 5, byvalue.JobResultText
		}, text},
	} {
		t.Run(name, func(t *testing.T) {
			var decoded, merged, want byvalue.Job
			check(t, wirejson.Unmarshal([]byte(test.decoded), &decoded))
			check(t, wirejson.Unmarshal([]byte(test.want), &want))
			merge(t, &merged, &decoded)
			for _, m := range []*byvalue.Job{decoded.Clone(), &decoded, &merged} {
				test.change(m)
				expectJSON(t, m, test.want)
				expectJSON(t, m.Clone(), test.want)
				if !m.Equal(&want) || !want.Equal(m) || m.Size() != want.Size() {
					t.Errorf("%+v differs from %s", m, test.want)
				}
			}
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func merge(t *testing.T, into, from *byvalue.Job) {
	t.Helper()
	b := from.AppendTo(nil)
	budget := wire.Unlimited.Budget(len(b))
	check(t, into.MergeWithin(b, &budget))
}

func TestMergingSeesAssignedCases(t *testing.T) {
	m := &byvalue.Job{Text: "loses", Detail: &byvalue.Scalars{ABool: true}}
	merge(t, m, &byvalue.Job{Detail: &byvalue.Scalars{AnInt32: 1}})
	expectJSON(t, m, `{"detail":{"aBool":true,"anInt32":1}}`)
	m.Count = 5
	merge(t, m, &byvalue.Job{Detail: &byvalue.Scalars{AnInt32: 2}})
	expectJSON(t, m, `{"detail":{"anInt32":2}}`)
}

// TestPresenceKeepsLimits checks that members with either meaning accept the same messages, and encode them alike.
func TestPresenceKeepsLimits(t *testing.T) {
	source := wiretest.NewSource[byflag.Job](t)
	for range 500 {
		b := source.Next().AppendTo(nil)
		limits := wire.Limits{Memory: len(b) + 1 + source.Rand.IntN(2000)}
		var flagged byflag.Job
		var valued byvalue.Job
		want, got := flagged.UnmarshalLimits(b, limits), valued.UnmarshalLimits(b, limits)
		if got != want || !bytes.Equal(valued.AppendTo(nil), flagged.AppendTo(nil)) {
			t.Fatalf("%x with %+v: %v by value, and %v by flag", b, limits, got, want)
		}
	}
}
