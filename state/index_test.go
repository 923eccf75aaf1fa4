package state

import (
	"cmp"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// TestIndexesEqualOneSortedList compares several indexes with one list that is
// sorted before each read.
func TestIndexesEqualOneSortedList(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var indexes [indexCount]versionIndex
		var naive []*register
		version, slots := rapid.Uint64Range(0, 400), 0
		drop := func(isDropped func(*register) bool) { naive = slices.DeleteFunc(naive, isDropped) }
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				for range rapid.IntRange(1, 150).Draw(t, "registers") {
					slots++
					r := &register{Change: Change{Slot: slot(1, strconv.Itoa(slots)), Version: version.Draw(t, "version")}}
					r.index = uint8(rapid.IntRange(0, indexCount-1).Draw(t, "index"))
					indexes[r.index].add(r)
					naive = append(naive, r)
				}
			},
			"remove": func(t *rapid.T) {
				for range rapid.IntRange(0, min(len(naive), 100)).Draw(t, "registers") {
					r := naive[rapid.IntRange(0, len(naive)-1).Draw(t, "which")]
					indexes[r.index].remove(r)
					drop(func(o *register) bool { return o == r })
				}
			},
			"remove up to": func(t *rapid.T) {
				index, upTo := rapid.IntRange(0, indexCount-1).Draw(t, "index"), version.Draw(t, "up to")
				isRemoved := func(r *register) bool { return int(r.index) == index && r.Version <= upTo }
				want := slices.DeleteFunc(slices.Clone(naive), func(r *register) bool { return !isRemoved(r) })
				slices.SortFunc(want, inOrder)
				got := indexes[index].removeUpTo(upTo)
				if !slices.EqualFunc(got, want, func(o indexEntry, r *register) bool { return o.reg == r }) {
					t.Fatalf("%d are removed, want %d", len(got), len(want))
				}
				drop(isRemoved)
			},
			"": func(t *rapid.T) {
				for i := range indexes {
					indexes[i].check(t)
				}
				slices.SortFunc(naive, inOrder)
				from, to := version.Draw(t, "from"), version.Draw(t, "to")
				some := rapid.IntRange(1, indexCount).Draw(t, "number of indexes")
				want := slices.DeleteFunc(slices.Clone(naive), func(r *register) bool { return int(r.index) >= some || r.Version <= from })
				down := slices.Collect(descending(indexes[:some], from))
				slices.Reverse(down)
				if !slices.Equal(down, want) {
					t.Fatalf("%d registers descending above %d, want %d", len(down), from, len(want))
				}
				want = slices.DeleteFunc(want, func(r *register) bool { return r.Version > to })
				if got := slices.Collect(ascending(indexes[:some], from, to)); !slices.Equal(got, want) {
					t.Fatalf("%d registers ascending in (%d, %d], want %d", len(got), from, to, len(want))
				}
			},
		})
	})
}

func inOrder(a, b *register) int {
	return cmp.Or(cmp.Compare(a.Version, b.Version), a.Slot.Compare(b.Slot))
}

// check fails if the size of a page is out of range.
func (x *versionIndex) check(t *rapid.T) {
	for i, page := range x.pages {
		if len(page) == 0 || len(page) > pageSize || i > 0 && len(page)+len(x.pages[i-1]) <= pageSize/2 {
			t.Fatalf("page %d of %d has %d entries", i, len(x.pages), len(page))
		}
	}
}
