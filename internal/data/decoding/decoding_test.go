package decoding_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestErrorsNameTheLimit(t *testing.T) {
	const perValue = 2 + 96 // encoded, and in memory
	values := func(n int) []byte { return bytes.Repeat([]byte{0x0a, 0}, n) }
	groups := func(n int) []byte { return append(bytes.Repeat([]byte{0x13}, n), bytes.Repeat([]byte{0x14}, n)...) }
	for _, test := range []struct {
		name    string
		message any
		encoded []byte
		want    string
	}{
		{"the most elements", new(wire.ListValue), values(32 << 20 / perValue), ""},
		{"one element more", new(wire.ListValue), values(32<<20/perValue + 1), "32 MiB of memory"},
		{"the greatest depth", new(wire.Empty), groups(10_000), ""},
		{"one level more", new(wire.Empty), groups(10_001), "10000 nested messages"},
		{"above max_items", new(hearsayv1.OwnerPart), values(9), "max_items"},
		{"not generated", new(int), nil, "limits"},
	} {
		_, err := decoding.Merge(test.message, test.encoded)
		if test.want == "" && err != nil || test.want != "" && (!errors.Is(err, wire.ErrLimit) || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: the error is %v, want %q", test.name, err, test.want)
		}
	}
}
