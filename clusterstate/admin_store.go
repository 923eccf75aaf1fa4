package clusterstate

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/backup"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
)

// This file gives the admin API (package typedstate, behind "hearsay field" and the web UI) access to all fields, including
// fields for which this program has no generated code. Unlike an application, an operator also sees keys whose values do
// not fit the schema, and can clear them. Throughout, slots are the stored entries of one key.

// typedStore implements fieldstore.Store. Its methods for exchanging schemas are in schema_registry.go.
type typedStore struct{ *Store }

// clearBatch is the number of keys that Clear removes in one write. Other writes get their turn in between.
const clearBatch = 1000

// hasValue reports whether a key exists, whatever its schema: it has an entry that is neither expired nor cancelled by the
// removal of a counter.
func hasValue(slots []ledger.Slot, now *lazyClock) (found bool) {
	ledger.Amounts(slots, func(e *ledger.Entry, _ int64) {
		if !found {
			found = !now.hasReached(e.Expires())
		}
	})
	return found
}

// Keys implements fieldstore.Store.
func (s typedStore) Keys() map[fieldstore.FieldID]int {
	snapshot := s.snapshot()
	now := lazyClock{store: s.Store}
	counts := make(map[fieldstore.FieldID]int)
	for _, field := range snapshot.Fields() {
		isInternal := field.Type == 0
		if isInternal || field.Type == backup.KVValues.Type {
			continue
		}
		if count := countValues(snapshot, field, &now); count > 0 {
			counts[fieldstore.FieldID(field)] = count
		}
	}
	return counts
}

// countValues returns the number of existing keys in a field. It looks at them only if some can expire, or are removed counters.
func countValues(snapshot *ledger.Snapshot, field ledger.Field, now *lazyClock) int {
	count, allHaveValues := snapshot.Keys(field)
	if allHaveValues {
		return count
	}
	for slots := range snapshot.All(field) {
		if !hasValue(slots, now) {
			count--
		}
	}
	return count
}

// Open implements fieldstore.Store.
func (s typedStore) Open(f *fieldstore.Field) fieldstore.Handle { return newTypedHandle(s.Store, f) }

// Clear implements fieldstore.Store. It removes the keys of a field that none of readers, the versions of the field that
// are still in use, can read. It returns the number of removed keys, also after an error.
func (s typedStore) Clear(ctx context.Context, id fieldstore.FieldID, readers []*fieldstore.Field) (count int, _ error) {
	var handles []*typedHandle
	for _, f := range readers {
		handles = append(handles, newTypedHandle(s.Store, f))
	}
	field := ledger.Field(id)
	now := lazyClock{store: s.Store}
	isKept := func(slots []ledger.Slot) bool {
		canRead := func(h *typedHandle) bool { return h.rowOf(slots, &now).Value != nil }
		return !hasValue(slots, &now) || slices.ContainsFunc(handles, canRead)
	}
	rows := slices.DeleteFunc(slices.Collect(sortedRows(s.snapshot(), field, "", nil)), func(r row) bool { return isKept(r.slots) })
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

// typedHandle reads and writes a field whose schema is known only at run time. admin_field.go builds it.
type typedHandle struct {
	// field is the implementation that generated accessors use too, so the same merge rules and limits apply.
	field field[any]
	keys  keyType
}

// rowOf decodes a key and its value. The row's Value is nil if either does not fit the schema.
func (h *typedHandle) rowOf(slots []ledger.Slot, now *lazyClock) fieldstore.Row {
	key, isKey := h.keys.decode(slots[0].Key())
	if value, r := h.field.read(slots, nil, now); isKey && r.isPresent {
		return fieldstore.Row{Key: key, Value: value}
	}
	return fieldstore.Row{Key: key}
}

// Get implements fieldstore.Handle.
func (h *typedHandle) Get(key any) (fieldstore.Row, bool) {
	slots, _ := h.field.binding.lookUp(fieldKey{h.field.id, h.keys.encode(key)})
	if now := h.field.clock(); hasValue(slots, &now) {
		return h.rowOf(slots, &now), true
	}
	return fieldstore.Row{}, false
}

// storedPrefix returns what the stored keys begin with if their text has a prefix. Only strings are stored as their text.
func (h *typedHandle) storedPrefix(prefix string) string {
	if h.keys.class == classOf[string]() {
		return prefix
	}
	return ""
}

// hasPrefix reports whether the text of a key begins with a prefix. An unreadable key, which is nil, has no text.
func hasPrefix(key any, prefix string) bool {
	if prefix == "" {
		return true
	}
	return key != nil && strings.HasPrefix(fmt.Sprint(key), prefix)
}

// Rows implements fieldstore.Handle.
func (h *typedHandle) Rows(prefix string, after any, limit int) iter.Seq[fieldstore.Row] {
	return func(yield func(fieldstore.Row) bool) {
		now := h.field.clock()
		keys := ledger.Range{Prefix: h.storedPrefix(prefix)}
		if after != nil {
			keys.From = h.keys.encode(after) + "\x00" // the least string above that key
		}
		count := 0
		for slots := range h.field.binding.store.snapshot().Ascending(h.field.id, keys) {
			if key, _ := h.keys.decode(slots[0].Key()); !hasPrefix(key, prefix) || !hasValue(slots, &now) {
				continue
			}
			count++
			if !yield(h.rowOf(slots, &now)) || count == limit {
				return
			}
		}
	}
}

// Batches implements fieldstore.Handle.
func (h *typedHandle) Batches(ctx context.Context, prefix string) iter.Seq[[]fieldstore.Row] {
	watched := func(encoded string) (any, bool) {
		key, ok := h.keys.decode(encoded)
		return key, ok && hasPrefix(key, prefix)
	}
	return func(yield func([]fieldstore.Row) bool) {
		for batch := range batchesOf(ctx, &h.field, h.storedPrefix(prefix), watched) {
			rows := make([]fieldstore.Row, len(batch))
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

// Set implements fieldstore.Handle.
func (h *typedHandle) Set(key, value any) (fieldstore.Outcome, error) {
	f := &h.field
	now := h.field.clock()
	if err := f.set(h.keys.encode(key), value); err != nil {
		return "", err
	}
	// A successful Set may still leave no trace: MERGE_MAX or MERGE_MIN prefers the present value, or the new value has
	// expired.
	switch present, _ := h.Get(key); {
	case present.Value != nil && f.compareValues(value, present.Value) < 0:
		return fieldstore.Ignored, nil
	case f.Expires != nil && now.hasReached(expiryOf(f.Expires(value))):
		return fieldstore.Expired, nil
	}
	return fieldstore.Written, nil
}

// Add implements fieldstore.Handle.
func (h *typedHandle) Add(key any, amount int64) error {
	return h.field.add(h.keys.encode(key), amount)
}

// Remove implements fieldstore.Handle.
func (h *typedHandle) Remove(key any) error { return h.field.remove(h.keys.encode(key)) }
