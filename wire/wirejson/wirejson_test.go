package wirejson_test

import (
	"errors"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wirejson"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"
)

// The tests of package internal/codegen cover the JSON of all field types, the options and the
// errors.

func TestEnvelopesSurviveJSON(t *testing.T) {
	source := wiretest.NewSource[hearsayv1.Envelope](t)
	for range 50 {
		e := source.Next()
		text, err := wirejson.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		var back hearsayv1.Envelope
		if err := wirejson.Unmarshal(text, &back); err != nil || !back.Equal(e) {
			t.Fatalf("%v: %s", err, text)
		}
	}
}

// The protobuf module needs two steps in each direction. Any further walk through the message allocates for each record.
func TestConversionsAddNoStepToThoseOfProtobuf(t *testing.T) {
	const records = 200
	m := &hearsayv1.MembershipDelta{Records: slices.Repeat([]hearsayv1.NodeRecord{{ID: "a", Version: 1}}, records)}
	d, encoded := wiretest.Descriptor[hearsayv1.MembershipDelta](t), m.AppendTo(nil)
	text, err := wirejson.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	compare := func(what string, own, bare func()) {
		if got, least := testing.AllocsPerRun(5, own), testing.AllocsPerRun(5, bare); got > least+records/2 {
			t.Errorf("%s allocates %v times, and its bare steps %v times", what, got, least)
		}
	}
	compare("Marshal", func() { _, _ = wirejson.Marshal(m) }, func() {
		dynamic := dynamicpb.NewMessage(d)
		_ = proto.UnmarshalOptions{AllowPartial: true}.Unmarshal(encoded, dynamic)
		_, _ = protojson.MarshalOptions{AllowPartial: true}.Marshal(dynamic)
	})
	compare("Unmarshal", func() { _ = wirejson.Unmarshal(text, m) }, func() {
		dynamic := dynamicpb.NewMessage(d)
		_ = protojson.UnmarshalOptions{AllowPartial: true}.Unmarshal(text, dynamic)
		_, _ = proto.MarshalOptions{AllowPartial: true}.Marshal(dynamic)
		_ = m.Unmarshal(encoded)
	})
}

// foreign is a message with an invalid descriptor.
type foreign struct {
	wire.Empty
	set, name string
}

func (f *foreign) ProtoDescriptor() (set, name string) { return f.set, f.name }

func TestInvalidDescriptorsAreErrors(t *testing.T) {
	for _, f := range []*foreign{{set: "\xff"}, {name: "absent.Type"}, {name: "google.protobuf.NullValue"}} {
		_, err := wirejson.Marshal(f)
		if read := wirejson.Unmarshal([]byte("{}"), f); err == nil || read == nil || errors.Is(read, wire.ErrLimit) {
			t.Errorf("%q: %v and %v", f.name, err, read)
		}
	}
}
