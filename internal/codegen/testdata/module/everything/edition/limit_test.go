package edition_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/state/replica"

	"golden.test/everything/edition"
)

func TestFullMapChangesItsEntriesInAnyOrder(t *testing.T) {
	owner, reader := edition.NewAuxReplica(), edition.NewAuxReplica()
	pass := func(since uint64) {
		delta, err := owner.DeltaSince(since)
		if err != nil {
			t.Fatal(err)
		}
		for _, change := range slices.Backward(delta.Changes) {
			reader.Feed([]replica.Update{{Member: "owner", Change: change}})
		}
	}
	if err := errors.Join(owner.SetLevelsEntry("a", 0), owner.SetLevelsEntry("b", 0), owner.SetLevelsEntry("b", 1)); err != nil {
		t.Fatal(err)
	}
	if err := owner.SetLevelsEntry("c", 1); !errors.Is(err, replica.ErrInvalid) {
		t.Fatalf("a third entry: %v", err)
	}
	pass(0)
	full := owner.Version()
	if err := errors.Join(owner.RemoveLevelsEntry("a"), owner.SetLevelsEntry("c", 1)); err != nil {
		t.Fatal(err)
	}
	pass(full)
	if got, _ := reader.Of("owner"); !got.Equal(owner.Own()) {
		t.Errorf("the reader has %v, and the owner %v", got.Levels, owner.Own().Levels)
	}
}

func BenchmarkWriteToFullMap(b *testing.B) {
	r := edition.NewAuxReplica()
	for name, set := range map[string]func(int32, bool) error{"limited": r.SetLimitedEntry, "unlimited": r.SetUnlimitedEntry} {
		b.Run(name, func(b *testing.B) {
			for i := int32(0); b.Loop(); i++ {
				if err := set(i%10000, i/10000%2 == 0); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
