package clusterstate

import (
	"iter"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// RawEntry is a write as the store keeps it, without the meaning that its schema gives it.
type RawEntry struct {
	// Type is the state.TypeID of the message, and Field the number of the field.
	Type  uint32 `json:"type"`
	Field uint32 `json:"field"`
	// Key and Value are encoded. Key is empty in a field that is no map.
	Key   []byte `json:"key_base64"`
	Value []byte `json:"base64"`
	// Writer is the random ID of the process that has written the entry.
	Writer uint64 `json:"writer,string"`
	// Written is the writer's clock at the write, and Expires the time of the expiry or 0. Both are in milliseconds since 1970.
	Written int64 `json:"written_ms"`
	Expires int64 `json:"expires_ms,omitempty"`
}

// Export returns the entries of all types, also of those that this program does not know. They are of the instant at which
// the loop begins, and sorted by type, field, key and writer. No rule is applied: a key has several entries after
// concurrent writes and in a counter, and an expired entry appears until the store has removed it.
func (s *Store) Export() iter.Seq[RawEntry] {
	return func(yield func(RawEntry) bool) {
		snapshot := s.snapshot()
		for _, field := range snapshot.Fields() {
			keys := slices.SortedFunc(snapshot.All(field), func(a, b []ledger.Slot) int { return strings.Compare(a[0].Key(), b[0].Key()) })
			for _, slots := range keys {
				for _, e := range slots {
					if !yield(RawEntry{field.Type, field.Number, []byte(e.Key()), []byte(e.Value()), e.Writer(), e.Stamp(), e.Expires()}) {
						return
					}
				}
			}
		}
	}
}
