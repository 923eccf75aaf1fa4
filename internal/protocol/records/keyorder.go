package records

import (
	"cmp"
	"iter"
	"slices"
)

// LiveByKey iterates over the live members with keys from first to last, both included, in the order of their keys.
// The table must not change during the iteration.
func (t *Table) LiveByKey(first, last uint64) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		var sorted []*Entry
		for b := int(first >> 56); b <= int(last>>56); b++ {
			sorted = sorted[:0]
			for m := range t.digest.group(b, maxBuckets).from(0) {
				if e := t.entryAt(m.number); first <= e.key && e.key <= last {
					sorted = append(sorted, e)
				}
			}
			slices.SortFunc(sorted, func(a, b *Entry) int { return cmp.Compare(a.key, b.key) })
			for _, e := range sorted {
				if !yield(e) {
					return
				}
			}
		}
	}
}
