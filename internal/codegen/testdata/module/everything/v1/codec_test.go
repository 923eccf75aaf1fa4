package everythingv1_test

import (
	"errors"
	"math"
	"testing"

	"github.com/hearsay-gossip/hearsay/wire"

	everythingv1 "golden.test/everything/v1"
)

// The generated tests compare the codecs with protobuf's. These tests cover
// presence, limits and other rules of the generated Go types.

func decode(t *testing.T, m interface{ Unmarshal(b []byte) error }, b []byte) {
	t.Helper()
	if err := m.Unmarshal(b); err != nil {
		t.Fatal(err)
	}
}

func TestOptionalFieldsRecordPresence(t *testing.T) {
	var m everythingv1.Optional
	decode(t, &m, (&everythingv1.Optional{AUint32: new(uint32(0)), AString: new("")}).AppendTo(nil))
	if m.AUint32 == nil || m.AString == nil || m.ABool != nil || m.SomeBytes != nil {
		t.Errorf("decoded as %+v", m)
	}
	if m.Equal(&everythingv1.Optional{}) {
		t.Error("a message with a present field equals one without")
	}
}

func TestEnumAliasesAreOneValue(t *testing.T) {
	if everythingv1.ColourRouge != everythingv1.ColourRed || everythingv1.ColourRouge.String() != "Red" {
		t.Errorf("ColourRouge is %v, want ColourRed", everythingv1.ColourRouge)
	}
}

func TestFloatsAreEqualIfTheirBitsAre(t *testing.T) {
	nan := everythingv1.Singular{ADouble: math.NaN()}
	if !nan.Equal(nan.Clone()) {
		t.Error("a message with NaN does not equal its clone")
	}
	if (&everythingv1.Singular{ADouble: math.Copysign(0, -1)}).Equal(&everythingv1.Singular{}) {
		t.Error("negative zero equals zero, but only negative zero is encoded")
	}
}

func TestDepthIsLimited(t *testing.T) {
	nest := func(depth int) []byte {
		tree := &everythingv1.Tree{}
		for range depth {
			tree = &everythingv1.Tree{Left: tree}
		}
		return tree.AppendTo(nil)
	}
	var tree everythingv1.Tree
	if err := tree.Unmarshal(nest(wire.DefaultDepth)); err != nil {
		t.Errorf("at the default depth: %v", err)
	}
	if err := tree.Unmarshal(nest(wire.DefaultDepth + 1)); !errors.Is(err, wire.ErrLimit) {
		t.Errorf("one level deeper than the default: %v", err)
	}
	if err := tree.UnmarshalLimits(nest(5), wire.Limits{Depth: 4}); !errors.Is(err, wire.ErrLimit) {
		t.Errorf("5 levels with a limit of 4: %v", err)
	}
}

func TestItemLimitCountsTheWholeMessage(t *testing.T) {
	m := everythingv1.Repeated{
		Bools: []bool{true, false}, Strings: []string{"a", "b"}, Empties: make([]everythingv1.Empty, 2), Sint64s: []int64{-1, 1},
	}
	b := m.AppendTo(nil)
	for limit, want := range map[int]error{8: nil, 7: wire.ErrLimit} {
		var decoded everythingv1.Repeated
		if err := decoded.UnmarshalLimits(b, wire.Limits{Items: limit}); !errors.Is(err, want) {
			t.Errorf("8 items with a limit of %d: %v", limit, err)
		}
	}
}
