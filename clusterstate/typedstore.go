package clusterstate

import (
	"context"
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
)

// typedStore is a store as the admin API sees it, with fields that other members may have described.
type typedStore struct{ *Store }

// clearBatch is the number of keys that Clear removes in one write. Other writes get their turn in between.
const clearBatch = 1000

// hasValue reports whether a key exists for some schema. It does not if it has expired, or is a counter that was reset.
func hasValue(slots []ledger.Slot, now *clock) (found bool) {
	ledger.Amounts(slots, func(e *ledger.Entry, _ int64) { found = found || !now.hasReached(e.Expires()) })
	return found
}

// Keys implements typedstate.Store.
func (s typedStore) Keys() map[typedstate.FieldID]int {
	snapshot, now := s.snapshot(), clock{store: s.Store}
	counts := make(map[typedstate.FieldID]int)
	for _, field := range snapshot.Fields() {
		if field.Type == 0 { // the store's own
			continue
		}
		for slots := range snapshot.All(field) {
			if hasValue(slots, &now) {
				counts[typedstate.FieldID(field)]++
			}
		}
	}
	return counts
}

// Open implements typedstate.Store.
func (s typedStore) Open(f *typedstate.Field) typedstate.Handle { return newTypedHandle(s.Store, f) }

// Clear implements typedstate.Store.
func (s typedStore) Clear(ctx context.Context, id typedstate.FieldID, readers []*typedstate.Field) (count int, _ error) {
	var handles []*typedHandle
	for _, f := range readers {
		handles = append(handles, newTypedHandle(s.Store, f))
	}
	field, now := ledger.Field(id), clock{store: s.Store}
	isKept := func(slots []ledger.Slot) bool {
		return !hasValue(slots, &now) || slices.ContainsFunc(handles, func(h *typedHandle) bool { return h.rowOf(slots, &now).Value != nil })
	}
	rows := slices.DeleteFunc(sortedRows(s.snapshot(), field, nil), func(r row) bool { return isKept(r.slots) })
	for batch := range slices.Chunk(rows, clearBatch) {
		var ops []ledger.Op
		err := s.write(func(snapshot *ledger.Snapshot) ([]ledger.Op, error) {
			ops = nil
			for _, r := range batch {
				if !isKept(snapshot.Get(field, r.key)) { // it may have been written again
					ops = append(ops, ledger.Op{Kind: ledger.Remove, Field: field, Key: r.key})
				}
			}
			return ops, ctx.Err()
		})
		if err != nil {
			return count, err
		}
		count += len(ops)
	}
	return count, nil
}
