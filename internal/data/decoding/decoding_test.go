package decoding_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestMergeMeasuresUpToTheLimit(t *testing.T) {
	const perValue = 2 + 48 // encoded, and in memory
	const most = wire.DefaultMemory / perValue
	values := func(n int) []byte { return bytes.Repeat([]byte{0x0a, 0}, n) }
	if memory, err := decoding.Merge(new(wire.ListValue), values(most)); memory != most*perValue || err != nil {
		t.Errorf("the most elements take %d bytes, want %d: %v", memory, most*perValue, err)
	}
	if _, err := decoding.Merge(new(wire.ListValue), values(most+1)); !errors.Is(err, wire.ErrLimit) || !strings.Contains(err.Error(), "32 MiB") {
		t.Errorf("one element more: %v", err)
	}
	if _, err := decoding.Merge(new(int), nil); !errors.Is(err, wire.ErrLimit) {
		t.Errorf("a type that is not generated: %v", err)
	}
}
