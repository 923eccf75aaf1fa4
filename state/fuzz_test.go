package state

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// FuzzApply applies deltas that no correct owner sends. The store must keep its
// counts and limits, and another store must be able to synchronise with it.
func FuzzApply(f *testing.F) { f.Fuzz(rapid.MakeFuzz(checkInvalidDeltas)) }

func TestInvalidDeltasKeepCountsAndLimits(t *testing.T) { property.Check(t, checkInvalidDeltas) }

func checkInvalidDeltas(t *rapid.T) {
	c := NewStore(Config{Limit: 2000})
	for range rapid.IntRange(1, 20).Draw(t, "deltas") {
		d := Delta{
			From: rapid.Uint64().Draw(t, "from"), To: rapid.Uint64().Draw(t, "to"),
			GCVersion: rapid.OneOf(rapid.Just(uint64(0)), rapid.Uint64Range(0, 9), rapid.Uint64()).Draw(t, "GC version"),
		}
		for range rapid.IntRange(0, 5).Draw(t, "changes") {
			d.Changes = append(d.Changes, Change{
				Slot:    Slot{rapid.Uint32Range(0, 2).Draw(t, "type"), rapid.Uint32Range(0, 2).Draw(t, "field"), rapid.StringN(0, 3, 200).Draw(t, "key")},
				Version: rapid.OneOf(rapid.Uint64Range(0, 9), rapid.Uint64()).Draw(t, "version"),
				Value:   rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "value"),
				Deleted: rapid.Bool().Draw(t, "deleted"), Priority: Priority(rapid.Uint32().Draw(t, "priority")),
				Offset: rapid.Uint32Range(0, 600).Draw(t, "offset"), TotalSize: rapid.OneOf(rapid.Just(uint32(0)), rapid.Uint32Range(0, 600), rapid.Uint32()).Draw(t, "size"),
			})
		}
		c.Apply(&d, nil)
		bytes := len(c.assembling().change.Value)
		for _, chunk := range c.assembling().outOfOrder {
			bytes += len(chunk.Value)
		}
		for r := range c.registers.all() {
			bytes += r.cost()
		}
		if bytes != c.Bytes() || bytes > c.cfg.Limit || len(c.appliedRanges) > maxAppliedRanges || len(c.assembling().outOfOrder) > maxOutOfOrder {
			t.Fatalf("%d bytes of %d are counted as %d, %d ranges", bytes, c.cfg.Limit, c.Bytes(), len(c.appliedRanges))
		}
	}
	other := NewStore(Config{})
	pull(t, c, other, 400)
	if other.contiguous < c.contiguous {
		t.Fatalf("the other store reaches version %d of %d", other.contiguous, c.contiguous)
	}
}
