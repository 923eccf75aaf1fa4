package turns

import (
	"errors"
	"fmt"
	"testing"

	"google.golang.org/protobuf/types/known/durationpb"
)

func TestEncodingThatLosesAFieldIsNoticed(t *testing.T) {
	want := &durationpb.Duration{Seconds: 1, Nanos: 2}
	if err := agrees([]byte{2 << 3, 2, 1 << 3, 1}, want); err != nil {
		t.Errorf("both fields, in another order: %v", err)
	}
	if agrees([]byte{1 << 3, 1}, want) == nil {
		t.Error("an encoding with one field agrees")
	}
}

func TestBars(t *testing.T) {
	const prefix = "Gossip: Decode, reused message: hearsay "
	for _, test := range []struct {
		protobufGo, vtprotobuf, allocations float64
		want                                string
	}{
		{20, 10, 0, "<nil>"},
		{19, 10, 0, prefix + "is 1.90 times as fast as protobuf-go, want 2"},
		{20, 9, 0, prefix + "is 0.90 times as fast as vtprotobuf, want 1"},
		{20, 10, 3, prefix + "has 3 allocations, want none"},
	} {
		m := measurement{
			hearsay:    {micros: []float64{10}, allocations: test.allocations},
			protobufGo: {micros: []float64{test.protobufGo}},
			vtprotobuf: {micros: []float64{test.vtprotobuf}},
		}
		missed := Row{message: "Gossip", operation: decodeReused}.missedBars(m)
		if got := fmt.Sprint(errors.Join(missed...)); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}
