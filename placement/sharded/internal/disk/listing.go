package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/hearsay-gossip/hearsay/placement"
)

// Store is the part of a sharded.DurableStore that lists its keys and its notes, which are the service's metadata.
type Store interface {
	// Keys returns the keys that have data.
	Keys() ([]string, error)
	// Notes returns all notes by their names.
	Notes() (map[string][]byte, error)
}

// scanner is a Store that can list its contents without collecting them first, as package diskstore can.
type scanner interface {
	Scan(visitKey func(key []byte), visitNote func(name, note []byte)) error
}

// Listing has the keys and notes of a Store, grouped by shard, so that a starting service can rebuild each shard by itself.
// Different shards may be taken at the same time.
type Listing struct {
	// OtherNotes has the notes that belong to no key, by name.
	OtherNotes map[string][]byte
	// keys has the keys with data, by shard.
	keys []PackedKeys
	// keyNotes has the keys with a note, and these notes, by shard.
	keyNotes      []PackedKeys
	keyNotePrefix []byte
}

// List reads the keys and notes of a Store. The note of a key has the name keyNotePrefix + key.
func List(store Store, shards int, keyNotePrefix string) (*Listing, error) {
	l := &Listing{
		OtherNotes:    map[string][]byte{},
		keys:          make([]PackedKeys, shards),
		keyNotes:      make([]PackedKeys, shards),
		keyNotePrefix: []byte(keyNotePrefix),
	}
	if s, ok := store.(scanner); ok {
		return l, s.Scan(l.addKey, l.addNote)
	}
	notes, notesErr := store.Notes()
	for name, note := range notes {
		l.addNote([]byte(name), note)
	}
	keys, keysErr := store.Keys()
	for _, key := range keys {
		l.addKey([]byte(key))
	}
	return l, errors.Join(notesErr, keysErr)
}

// Take removes the keys of a shard, and returns those that have a note and those that have data. The latter come without notes.
func (l *Listing) Take(shard int) (noted, stored PackedKeys) {
	noted, stored = l.keyNotes[shard], l.keys[shard]
	l.keyNotes[shard], l.keys[shard] = PackedKeys{}, PackedKeys{}
	return noted, stored
}

// IsUnused reports whether the Store has no key, and at most the one note that each service writes at its first start.
func (l *Listing) IsUnused() bool {
	hasKeys := func(p PackedKeys) bool { return p.Count > 0 }
	return len(l.OtherNotes) <= 1 && !slices.ContainsFunc(l.keys, hasKeys) && !slices.ContainsFunc(l.keyNotes, hasKeys)
}

func (l *Listing) addKey(key []byte) { l.keys[placement.ShardOf(key, len(l.keys))].add(key, nil) }

func (l *Listing) addNote(name, note []byte) {
	if key, ok := bytes.CutPrefix(name, l.keyNotePrefix); ok {
		l.keyNotes[placement.ShardOf(key, len(l.keyNotes))].add(key, note)
	} else {
		l.OtherNotes[string(name)] = bytes.Clone(note)
	}
}

// PackedKeys has keys and their notes side by side, each after its length. As millions of objects all over the heap, they
// would miss the caches and occupy the garbage collector, so each key would take longer in a larger store.
type PackedKeys struct {
	// Count is the number of keys, and KeyBytes the sum of their lengths.
	Count, KeyBytes int
	// chunks has the keys and notes.
	chunks [][]byte
}

func (p *PackedKeys) add(key, note []byte) {
	const chunkBytes = 4 << 10
	size := len(key) + len(note) + 2*binary.MaxVarintLen32
	last := len(p.chunks) - 1
	if last < 0 || len(p.chunks[last])+size > chunkBytes {
		p.chunks = append(p.chunks, make([]byte, 0, max(size, chunkBytes)))
		last++
	}
	p.chunks[last] = appendSized(appendSized(p.chunks[last], key), note)
	p.Count++
	p.KeyBytes += len(key)
}

// All iterates over the keys and their encoded notes, in the order in which the Store has listed them.
func (p PackedKeys) All(yield func(key, note []byte) bool) {
	for _, rest := range p.chunks {
		for len(rest) > 0 {
			var key, note []byte
			key, rest = cutSized(rest)
			note, rest = cutSized(rest)
			if !yield(key, note) {
				return
			}
		}
	}
}

// Sorted returns a copy that is ordered by key.
func (p PackedKeys) Sorted() (sorted PackedKeys) {
	type pair struct{ key, note []byte }
	pairs := make([]pair, 0, p.Count)
	for key, note := range p.All {
		pairs = append(pairs, pair{key, note})
	}
	slices.SortFunc(pairs, func(a, b pair) int { return bytes.Compare(a.key, b.key) })
	for _, next := range pairs {
		sorted.add(next.key, next.note)
	}
	return sorted
}

func appendSized(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

func cutSized(b []byte) (field, rest []byte) {
	size, n := binary.Uvarint(b)
	return b[n:][:size], b[n:][size:]
}
