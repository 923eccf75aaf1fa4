package backup

import (
	"iter"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// This file converts the stored entries of a ledger to the form of backups. Exports write the result, and imports compare
// their input with it. The store's bookkeeping is left out.

// ownType is the ledger.Field.Type of the store's internal entries. They are never exported or imported.
const ownType = 0

// isFork reports whether e is the internal entry that records a state's move to another cluster (clusterstatev1.Fork).
// An export without shapes may have it, so an import must skip it without an error.
func (e *Entry) isFork() bool {
	return e.Field == ledger.Field{Type: ownType, Number: 1} && e.Value != ""
}

// All yields the result of EntriesOf for all keys, sorted by field and key.
func All(snapshot *ledger.Snapshot) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for _, field := range snapshot.Fields() {
			for slots := range snapshot.Ascending(field, ledger.Range{}) {
				for _, e := range EntriesOf(field, slots) {
					if !yield(Entry{field, slots[0].Key(), e}) {
						return
					}
				}
			}
		}
	}
}

// EntriesOf converts slots, the stored entries of one key, and keeps their order. Each subtotal of a counter has only the
// amount that removals have left of it.
func EntriesOf(field ledger.Field, slots []ledger.Slot) (entries []Content) {
	if field.Type == ownType {
		return nil
	}
	ledger.Amounts(slots, func(e *ledger.Entry, amount int64) {
		// The shape encodes the field's types and merge rule in the writer's schema.
		entry := Content{
			Value: e.Value(), Shape: e.Shape(),
			Writer: e.Writer(), Written: e.Stamp(), Expires: e.Expires(), IsPart: e.IsSubtotal(),
		}
		if e.IsSubtotal() {
			entry.SetAmount(amount)
		}
		entries = append(entries, entry)
	})
	return entries
}
