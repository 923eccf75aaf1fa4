package wire_test

import (
	"errors"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestBudgetEnforcesLimits(t *testing.T) {
	tests := []struct {
		name   string
		limits wire.Limits
		size   int
		charge func(b *wire.Budget) bool
		want   bool
	}{
		{"input within memory", wire.Limits{Memory: 10}, 10, notExceeded, true},
		{"input beyond memory", wire.Limits{Memory: 9}, 10, notExceeded, false},
		{"defaults", wire.Limits{}, 10, charge(1, 32<<20-10), true},
		{"beyond the defaults", wire.Limits{}, 10, charge(1, 32<<20-9), false},
		{"defaults grow with a large input", wire.Limits{}, 64 << 20, charge(15, 64<<20), true},
		{"tight", wire.TightLimits(1000), 1000, charge(1, 1000*15+4096), true},
		{"beyond tight", wire.TightLimits(1000), 1000, charge(1, 1000*15+4097), false},
		{"too deep for tight", wire.TightLimits(10), 10, enter(101), false},
		{"negative limits are defaults", wire.Limits{Memory: -1, Depth: -1, Items: -1}, 10, charge(100, 1), true},
		{"items", wire.Limits{Items: 3}, 10, charge(3, 1), true},
		{"too many items", wire.Limits{Items: 3}, 10, charge(4, 1), false},
		{"depth", wire.Limits{Depth: 2}, 10, enter(2), true},
		{"too deep", wire.Limits{Depth: 2}, 10, enter(3), false},
		{"default depth", wire.Limits{}, 10, enter(wire.DefaultDepth + 1), false},
		{"unlimited", wire.Unlimited, math.MaxInt32, charge(math.MaxInt32, 1000), true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			b := test.limits.Budget(test.size)
			if got := test.charge(&b); got != test.want {
				t.Errorf("allowed: %v, want %v", got, test.want)
			}
			if b.Exceeded() == test.want {
				t.Errorf("exceeded: %v", b.Exceeded())
			}
		})
	}
}

func notExceeded(b *wire.Budget) bool { return !b.Exceeded() }

func charge(n, size int) func(b *wire.Budget) bool {
	return func(b *wire.Budget) bool { return b.Charge(n, size) }
}

func enter(depth int) func(b *wire.Budget) bool {
	return func(b *wire.Budget) bool {
		for range depth {
			if !b.EnterItem(1) {
				return false
			}
		}
		return true
	}
}

func TestLeaveReleasesDepth(t *testing.T) {
	b := wire.Limits{Depth: 1}.Budget(0)
	for range 10 {
		if !b.Enter(0) {
			t.Fatal("Enter failed after Leave")
		}
		b.Leave()
	}
}

// bombs returns encoded messages that take much more memory than their size.
func bombs(size int) map[string][]byte {
	fill := func(unit ...byte) []byte { return slices.Repeat(unit, size/len(unit)) }
	packed := protowire.AppendBytes(protowire.AppendTag(nil, 14, protowire.BytesType),
		protowire.AppendBytes(protowire.AppendTag(nil, 4, protowire.BytesType), make([]byte, size&^3)))
	return map[string][]byte{
		"empty accusations":       fill(10<<3|2, 0),
		"empty state":             fill(20<<3&0x7f|0x80|2, 1, 0),
		"empty deltas, merged":    fill(9<<3|2, 0),
		"records in merged delta": fill(9<<3|2, 2, 3<<3|2, 0),
		"alternating":             fill(10<<3|2, 0, 20<<3&0x7f|0x80|2, 1, 0, 9<<3|2, 2, 3<<3|2, 0),
		"unknown":                 fill(0xf8, 0x7f, 1),
		"tags":                    packed,
		"challenges":              fill(18<<3&0x7f|0x80|2, 1, 1, 7),
	}
}

// TestAllocationsAreLimited measures the total allocations for messages of 64 KiB, including
// those until an error.
func TestAllocationsAreLimited(t *testing.T) {
	const size = 64 << 10
	limits := wire.TightLimits(size)
	bound := 3 * uint64(limits.Memory)
	for name, b := range bombs(size) {
		t.Run(name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			var e hearsayv1.Envelope
			err := e.UnmarshalLimits(b, limits)
			runtime.ReadMemStats(&after)
			if got := after.TotalAlloc - before.TotalAlloc; got > bound {
				t.Errorf("the decoder allocated %d bytes for an input of %d, want at most %d (%v)", got, len(b), bound, err)
			}
			if err != nil && !errors.Is(err, wire.ErrLimit) {
				t.Errorf("unexpected error: %v", err)
			}
		})
	}
}

func TestMessagesBeyondMemoryLimitAreRejected(t *testing.T) {
	for _, name := range []string{"empty accusations", "empty state", "records in merged delta", "alternating"} {
		var e hearsayv1.Envelope
		if err := e.UnmarshalLimits(bombs(64 << 10)[name], wire.TightLimits(64<<10)); !errors.Is(err, wire.ErrLimit) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestTightLimitsAcceptNormalMessages decodes messages with small records, in all sizes up to
// 2,000 records.
func TestTightLimitsAcceptNormalMessages(t *testing.T) {
	var delta hearsayv1.MembershipDelta
	for i := range 2000 {
		delta.Records = append(delta.Records, hearsayv1.NodeRecord{
			ID: "n", Generation: uint64(i) + 1, Incarnation: 1, Version: 1, Owner: []byte("o"),
		})
	}
	for n := 1; n <= len(delta.Records); n *= 2 {
		e := hearsayv1.Envelope{Sender: 1, Delta: &hearsayv1.MembershipDelta{Records: delta.Records[:n]}}
		var decoded hearsayv1.Envelope
		if err := decoded.UnmarshalLimits(e.AppendTo(nil), wire.TightLimits(e.Size())); err != nil || !decoded.Equal(&e) {
			t.Errorf("%d small records: %v", n, err)
		}
	}
}

func TestMaxItemsIsEnforced(t *testing.T) {
	for n, want := range map[int]error{256: nil, 257: wire.ErrLimit} {
		sum := hearsayv1.BucketFingerprints{Salt: 1, Fingerprints: make([]uint32, n)}
		var decoded hearsayv1.BucketFingerprints
		if err := decoded.Unmarshal(sum.AppendTo(nil)); !errors.Is(err, want) {
			t.Errorf("%d buckets: %v, want %v", n, err, want)
		}
	}
}

func TestErrorsNameTheLimit(t *testing.T) {
	const perValue = 2 + 48 // encoded, and in memory
	values := func(n int) []byte { return slices.Repeat([]byte{0x0a, 0}, n) }
	groups := func(n int) []byte { return append(slices.Repeat([]byte{0x13}, n), slices.Repeat([]byte{0x14}, n)...) }
	for _, test := range []struct {
		name    string
		message wire.AnyMessage
		limits  wire.Limits
		encoded []byte
		want    string
	}{
		{"the most elements", new(wire.ListValue), wire.Limits{}, values(32 << 20 / perValue), ""},
		{"one element more", new(wire.ListValue), wire.Limits{}, values(32<<20/perValue + 1), "32 MiB of memory"},
		{"the greatest depth", new(wire.Empty), wire.Limits{}, groups(10_000), ""},
		{"one level more", new(wire.Empty), wire.Limits{}, groups(10_001), "10000 nested messages"},
		{"above max_items", new(hearsayv1.OwnerPart), wire.Limits{}, values(9), "max_items"},
		{"own memory", new(wire.ListValue), wire.Limits{Memory: 100}, values(3), "100 bytes of memory"},
		{"own items", new(wire.ListValue), wire.Limits{Items: 2}, values(3), "2 elements"},
	} {
		err := test.message.UnmarshalLimits(test.encoded, test.limits)
		if test.want == "" && err != nil || test.want != "" && (!errors.Is(err, wire.ErrLimit) || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: the error is %v, want %q", test.name, err, test.want)
		}
	}
}
