package backup

import (
	"iter"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// ownType is the type of the entries that a store writes for itself. They are never exported or imported.
const ownType = 0

// isFork reports whether an entry is the one of that type that stores write. Release 0.3 exports it like any other.
func (e *Entry) isFork() bool {
	return e.Field == ledger.Field{Type: ownType, Number: 1} && e.Value != ""
}

// All yields the result of EntriesOf for all keys, sorted by field and key.
func All(snapshot *ledger.Snapshot) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for _, field := range snapshot.Fields() {
			keys := slices.SortedFunc(snapshot.All(field), func(a, b []ledger.Slot) int { return strings.Compare(a[0].Key(), b[0].Key()) })
			for _, slots := range keys {
				for _, e := range EntriesOf(field, slots) {
					if !yield(Entry{field, slots[0].Key(), e}) {
						return
					}
				}
			}
		}
	}
}

// EntriesOf returns the entries of a key by writer and number, after the resets of a counter.
func EntriesOf(field ledger.Field, slots []ledger.Slot) (entries []Content) {
	if field.Type == ownType {
		return nil
	}
	ledger.Amounts(slots, func(e *ledger.Entry, amount int64) {
		entry := Content{
			Value: e.Value(), Shape: e.Shape(),
			Writer: e.Writer(), Written: e.Stamp(), Expires: e.Expires(), IsPart: e.IsPart(),
		}
		if e.IsPart() {
			entry.SetAmount(amount)
		}
		entries = append(entries, entry)
	})
	return entries
}
