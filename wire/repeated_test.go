package wire_test

import (
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/wire"
)

func TestGrowCountsCompleteElements(t *testing.T) {
	const short = "\x0a\x02\x0a\x00"
	long := "\x0a\x80\x01" + strings.Repeat(short, 32)
	for _, test := range []struct {
		name, encoded string
		tag           uint64
		want          int
	}{
		{"short", short + short + "\x0a\x00", 0x0a, 3},
		{"long among short", short + long + short, 0x0a, 3},
		{"other field between", short + "\x12\x00" + short, 0x0a, 2},
		{"truncated value", short + short + short[:3], 0x0a, 2},
		{"no length", short + short + "\x0a", 0x0a, 2},
		{"varints", "\x08\x02\x08\x02\x08\x02", 0x08, 3},
		{"tag of two bytes", strings.Repeat("\x82\x01\x01a", 3), 0x82, 3},
	} {
		budget := wire.Limits{}.Budget(len(test.encoded))
		if got := cap(wire.Grow([]int(nil), []byte(test.encoded), test.tag, 8, &budget)); got != test.want {
			t.Errorf("%s: capacity %d, want %d", test.name, got, test.want)
		}
	}
}
