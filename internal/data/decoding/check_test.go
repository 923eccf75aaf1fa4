package decoding_test

import (
	"bytes"
	"errors"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestCheckDoesNotDependOnEarlierMessages(t *testing.T) {
	checker := decoding.NewChecker[wire.ListValue]()
	text := func(s string) []byte {
		return (&wire.ListValue{Values: []wire.Value{{Kind: &wire.Value_StringValue{StringValue: s}}}}).AppendTo(nil)
	}
	dense := bytes.Repeat([]byte{0x0a, 0}, 1000)
	for range 3 {
		for _, encoded := range [][]byte{text("café"), text("caf\xc3"), text("caf\xc3"), dense, dense, dense[1:], nil} {
			want := new(wire.ListValue).Unmarshal(encoded)
			if err := checker.Check(encoded); !errors.Is(err, want) {
				t.Errorf("%.20q: the writer says %v, and a reader %v", encoded, err, want)
			}
		}
	}
	if err := decoding.NewChecker[hearsayv1.OwnerPart]().Check(dense); !errors.Is(err, wire.ErrLimit) {
		t.Errorf("above max_items: %v", err)
	}
}

// wiping replaces the decoder of a generated message by one that overwrites its input.
type wiping struct{ wire.BytesValue }

func (*wiping) Unmarshal(b []byte) error {
	clear(b)
	return nil
}

func TestCheckLeavesItsInputAlone(t *testing.T) {
	encoded := []byte{0xff}
	if err := decoding.NewChecker[wiping]().Check(encoded); err != nil || encoded[0] != 0xff {
		t.Errorf("the input is %x, and the error %v", encoded, err)
	}
}

func BenchmarkCheck(b *testing.B) {
	for name, size := range map[string]int{"100B": 100, "200KiB": 200 << 10} {
		b.Run(name, func(b *testing.B) {
			checker, encoded := decoding.NewChecker[wire.BytesValue](), (&wire.BytesValue{Value: make([]byte, size)}).AppendTo(nil)
			b.ReportAllocs()
			for b.Loop() {
				_ = checker.Check(encoded)
			}
		})
	}
}
