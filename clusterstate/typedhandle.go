package clusterstate

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
)

// typedHandle is the handle of a described field. It shares all rules with the generated handles.
type typedHandle struct {
	field field[any]
	keys  keyType
}

func (h *typedHandle) rowOf(slots []ledger.Slot, now *clock) typedstate.Row {
	key, isKey := h.keys.decode(slots[0].Key())
	if value, r := h.field.read(slots, nil, now); isKey && r.isPresent {
		return typedstate.Row{Key: key, Value: value}
	}
	return typedstate.Row{Key: key}
}

// Get implements typedstate.Handle.
func (h *typedHandle) Get(key any) (typedstate.Row, bool) {
	slots, _ := h.field.binding.lookUp(place{h.field.id, h.keys.encode(key)})
	if now := h.field.clock(); hasValue(slots, &now) {
		return h.rowOf(slots, &now), true
	}
	return typedstate.Row{}, false
}

// Rows implements typedstate.Handle.
func (h *typedHandle) Rows(filter func(any) bool, after any, limit int) iter.Seq[typedstate.Row] {
	return func(yield func(typedstate.Row) bool) {
		snapshot, now, start := h.field.binding.store.snapshot(), h.field.clock(), ""
		if after != nil {
			start = h.keys.encode(after) + "\x00"
		}
		rows := firstRows(snapshot.All(h.field.id), limit, func(r row) bool {
			key, _ := h.keys.decode(r.key)
			return r.key >= start && filter(key) && hasValue(r.slots, &now)
		})
		for _, r := range rows {
			if !yield(h.rowOf(r.slots, &now)) {
				return
			}
		}
	}
}

// firstRows returns the wanted keys in their order, and at most limit unless that is 0. For a page of a large map, it
// neither keeps nor sorts the rest.
func firstRows(keys iter.Seq[[]ledger.Slot], limit int, isWanted func(row) bool) (rows []row) {
	isFull := false
	trim := func() {
		slices.SortFunc(rows, func(a, b row) int { return strings.Compare(a.key, b.key) })
		if limit > 0 && len(rows) > limit {
			rows, isFull = rows[:limit], true
		}
	}
	for slots := range keys {
		r := row{slots[0].Key(), slots}
		if isFull && r.key > rows[limit-1].key || !isWanted(r) {
			continue
		}
		rows = append(rows, r)
		if limit > 0 && len(rows)/2 >= limit {
			trim()
		}
	}
	trim()
	return rows
}

// Batches implements typedstate.Handle.
func (h *typedHandle) Batches(ctx context.Context, filter func(any) bool) iter.Seq[[]typedstate.Row] {
	watched := func(encoded string) (any, bool) {
		key, ok := h.keys.decode(encoded)
		return key, ok && filter(key)
	}
	return func(yield func([]typedstate.Row) bool) {
		for batch := range batchesOf(ctx, &h.field, watched) {
			rows := make([]typedstate.Row, len(batch))
			for i, change := range batch {
				rows[i].Key = change.Key
				if !change.Removed {
					rows[i].Value = change.Value
				}
			}
			if !yield(rows) {
				return
			}
		}
	}
}

// Set implements typedstate.Handle.
func (h *typedHandle) Set(key, value any) (typedstate.Outcome, error) {
	f, now := &h.field, h.field.clock()
	if err := f.set(h.keys.encode(key), value); err != nil {
		return "", err
	}
	switch present, _ := h.Get(key); {
	case present.Value != nil && f.compareValues(value, present.Value) < 0:
		return typedstate.Ignored, nil
	case f.Expires != nil && now.hasReached(expiryOf(f.Expires(value))):
		return typedstate.Expired, nil
	}
	return typedstate.Written, nil
}

// Add implements typedstate.Handle.
func (h *typedHandle) Add(key any, amount int64) error {
	return h.field.add(h.keys.encode(key), amount)
}

// Remove implements typedstate.Handle.
func (h *typedHandle) Remove(key any) error { return h.field.remove(h.keys.encode(key)) }
