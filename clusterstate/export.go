package clusterstate

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// RawEntry is a stored write, not interpreted by any schema.
type RawEntry struct {
	// Type is the state.TypeID of the message, and Field the number of the field.
	Type  uint32 `json:"type"`
	Field uint32 `json:"field"`
	// Key and Value are encoded. Key is empty unless the field is a map.
	Key   []byte `json:"key_base64"`
	Value []byte `json:"base64"`
	// Writer is the random ID of the process that has written the entry.
	Writer uint64 `json:"writer,string"`
	// Written is the time of the write by the writer's clock. Expires is the expiry time, or 0. Both are Unix times in
	// milliseconds.
	Written int64 `json:"written_ms"`
	Expires int64 `json:"expires_ms,omitempty"`
	// IsPart reports whether the entry is a subtotal of a counter.
	IsPart bool `json:"is_part,omitempty"`
	// Shape encodes the field's types and merge rule in the writer's schema. It is empty in entries of release 0.3.
	Shape []byte `json:"shape_base64,omitempty"`
}

// Export yields a snapshot of all entries, including those of types that this program does not know, sorted by type,
// field, key and writer. It applies no merge rules: counters and concurrently written keys have several entries, and
// an expired entry appears until the store deletes it.
func (s *Store) Export() iter.Seq[RawEntry] {
	return func(yield func(RawEntry) bool) {
		snapshot := s.snapshot()
		for _, field := range snapshot.Fields() {
			if field.Type == 0 { // the store's own
				continue
			}
			keys := slices.SortedFunc(snapshot.All(field), func(a, b []ledger.Slot) int { return strings.Compare(a[0].Key(), b[0].Key()) })
			for _, slots := range keys {
				for _, e := range rawEntries(field, slots) {
					if !yield(e) {
						return
					}
				}
			}
		}
	}
}

// rawEntries returns the entries of a key, after the resets of a counter.
func rawEntries(field ledger.Field, slots []ledger.Slot) (entries []RawEntry) {
	ledger.Amounts(slots, func(e *ledger.Entry, amount int64) {
		value := []byte(e.Value())
		if e.IsPart() {
			value = binary.AppendVarint(nil, amount)
		}
		entries = append(entries, RawEntry{field.Type, field.Number, []byte(e.Key()), value, e.Writer(), e.Stamp(), e.Expires(), e.IsPart(), []byte(e.Shape())})
	})
	return entries
}
