package state

import (
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// TestListOfFewRegistersEqualsIndexes compares a set that begins as a list with one that has indexes from the start.
func TestListOfFewRegistersEqualsIndexes(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		sets := [2]registerSet{1: {many: &manyRegisters{bySlot: map[Slot]*register{}}}}
		version, index := rapid.Uint64Range(1, 12), rapid.Uint8Range(0, indexCount-1)
		slots := rapid.Map(rapid.IntRange(0, maxFew+1), func(i int) Slot { return slot(1, strconv.Itoa(i)) })
		isSame := func(a, b *register) bool { return a.Slot == b.Slot && a.Version == b.Version && a.index == b.index }
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				content := register{Change: Change{Slot: slots.Draw(t, "slot"), Version: version.Draw(t, "version")}, index: index.Draw(t, "index")}
				for i := range sets {
					if r := sets[i].get(&content.Slot); r == nil {
						sets[i].add(new(content))
					} else {
						sets[i].unlink(r)
						*r = content
						sets[i].link(r)
					}
				}
			},
			"remove": func(t *rapid.T) {
				if s := slots.Draw(t, "slot"); sets[1].get(&s) != nil {
					sets[0].remove(sets[0].get(&s))
					sets[1].remove(sets[1].get(&s))
				}
			},
			"unconfirm and clone": func(t *rapid.T) {
				upTo := version.Draw(t, "up to")
				for i := range sets {
					sets[i].unconfirmUpTo(upTo)
					original := sets[i]
					sets[i] = original.clone()
					original.unconfirmUpTo(100) // must not affect the clone
				}
			},
			"": func(t *rapid.T) {
				a, b := &sets[0], &sets[1]
				of := rapid.SampledFrom([]indexRange{allIndexes, confirmedIndexes, indexOfRank(0), indexOfRank(2)}).Draw(t, "indexes")
				from, to := version.Draw(t, "from")-1, version.Draw(t, "to")
				switch {
				case a.len() != b.len(), a.lastConfirmed(to) != b.lastConfirmed(to):
					t.Fatalf("%d registers, the last confirmed one up to %d is %d; want %d and %d", a.len(), to, a.lastConfirmed(to), b.len(), b.lastConfirmed(to))
				case a.hasRank(int(of.first)) != b.hasRank(int(of.first)):
					t.Fatalf("only one set has the rank %d", of.first)
				case !slices.EqualFunc(slices.Collect(a.ascending(of, from, to)), slices.Collect(b.ascending(of, from, to)), isSame):
					t.Fatalf("other registers ascending in (%d, %d]", from, to)
				case !slices.EqualFunc(slices.Collect(a.descending(of, from)), slices.Collect(b.descending(of, from)), isSame):
					t.Fatalf("other registers descending above %d", from)
				}
			},
		})
	})
}
