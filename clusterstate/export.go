package clusterstate

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"iter"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/backup"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// This file writes out the stored entries without interpreting them, for backups and "hearsay kv export". It reads one
// immutable snapshot, so the result is consistent and no write has to wait. import.go has the reverse.

// RawEntry is a stored write, not interpreted by any schema.
type RawEntry struct {
	// Type is the state.TypeID of the message.
	Type uint32 `json:"type"`
	// Field is the number of the field in that message.
	Field uint32 `json:"field"`
	// Key is the encoded map key. It is empty unless the field is a map.
	Key []byte `json:"key_base64"`
	// Value is the encoded value.
	Value []byte `json:"base64"`
	// Writer is the random ID of the process that has written the entry.
	Writer uint64 `json:"writer,string"`
	// Written is the time of the write by the writer's clock, as a Unix time in milliseconds.
	Written int64 `json:"written_ms"`
	// Expires is the expiry time in the same unit, or 0 for never.
	Expires int64 `json:"expires_ms,omitempty"`
	// IsPart reports whether the entry is a subtotal of a counter. Export sets it only in entries with a Shape.
	IsPart bool `json:"is_part,omitempty"`
	// Shape encodes the field's types and merge rule in the writer's schema. An entry can lack it.
	Shape []byte `json:"shape_base64,omitempty"`
	// Checksum lets an import notice a change to the other fields, unless it is 0.
	Checksum uint32 `json:"checksum,omitempty"`
}

// Export yields a snapshot of all entries, including those of types that this program does not know, sorted by type,
// field, key and writer. It applies no merge rules: counters and concurrently written keys have several entries, and
// an expired entry appears until the store deletes it.
func (s *Store) Export() iter.Seq[RawEntry] {
	return func(yield func(RawEntry) bool) {
		for e := range backup.All(s.snapshot()) {
			raw := rawEntryOf(e)
			if e.Shape == "" { // an import guesses such an entry's kind, so the export says nothing about it
				raw.IsPart = false
				raw.Checksum = 0
			}
			if !yield(raw) {
				return
			}
		}
	}
}

// WriteBackup writes a snapshot of all entries for [Store.Import], as JSON lines: a header, each [RawEntry], and a trailer
// by which an import notices missing lines. It fails with [ErrNotLoaded] until the store is loaded, and delays no write.
func (s *Store) WriteBackup(w io.Writer) error {
	if !s.IsLoaded() {
		return fmt.Errorf("clusterstate: %w: wait with Store.WaitLoaded", ErrNotLoaded)
	}
	return writeBackup(w, s.snapshot())
}

func writeBackup(w io.Writer, snapshot *ledger.Snapshot) error {
	out := bufio.NewWriter(w) // it keeps its first error
	lines := json.NewEncoder(out)
	entries := 0
	fmt.Fprintf(out, backup.Header, backup.Version)
	for e := range backup.All(snapshot) {
		if err := lines.Encode(rawEntryOf(e)); err != nil {
			return wrap(err)
		}
		entries++
	}
	fmt.Fprintf(out, backup.Trailer, entries)
	return wrap(out.Flush())
}

func rawEntryOf(e backup.Entry) RawEntry {
	return RawEntry{
		Type: e.Field.Type, Field: e.Field.Number, Key: []byte(e.Key), Value: []byte(e.Value),
		Writer: e.Writer, Written: e.Written, Expires: e.Expires, IsPart: e.IsPart, Shape: append([]byte(nil), e.Shape...),
		Checksum: e.Checksum(),
	}
}
