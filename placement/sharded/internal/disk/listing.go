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
	keys []packedKeys
	// keyNotes has the keys with a note, and these notes, by shard.
	keyNotes []packedKeys
	// keyNotePrefix precedes the key in the name of its note.
	keyNotePrefix []byte
}

// List reads the keys and notes of a Store. The note of a key has the name keyNotePrefix + key.
func List(store Store, shards int, keyNotePrefix string) (*Listing, error) {
	l := &Listing{
		OtherNotes:    map[string][]byte{},
		keys:          make([]packedKeys, shards),
		keyNotes:      make([]packedKeys, shards),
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

// TakeNoted removes the keys of a shard that have a note, and returns them sorted. It overwrites reused, which may be nil.
func (l *Listing) TakeNoted(shard int, reused []ListedKey) []ListedKey {
	return sortByKey(l.keyNotes[shard].take(reused))
}

// TakeStored is like TakeNoted for the keys that have data, and leaves out the known ones. Their Note is empty.
func (l *Listing) TakeStored(shard int, reused []ListedKey, isKnown func(ListedKey) bool) []ListedKey {
	return sortByKey(slices.DeleteFunc(l.keys[shard].take(reused), isKnown))
}

// sortByKey makes simulations repeatable, whatever order a Store lists its keys in.
func sortByKey(all []ListedKey) []ListedKey {
	slices.SortFunc(all, func(a, b ListedKey) int { return bytes.Compare(a.Key, b.Key) })
	return all
}

// IsUnused reports whether the Store has no key, and at most the one note that each service writes at its first start.
func (l *Listing) IsUnused() bool {
	hasKeys := func(p packedKeys) bool { return len(p.chunks) > 0 }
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

// packedKeys has keys and their notes side by side, each after its length. As millions of objects all over the heap, they
// would miss the caches and occupy the garbage collector, so each key would take longer in a larger store.
type packedKeys struct{ chunks [][]byte }

// ListedKey is one key of a Listing.
type ListedKey struct {
	// Key is the application's key.
	Key []byte
	// Note is the encoded note of the key, or empty.
	Note []byte
}

func (p *packedKeys) add(key, note []byte) {
	const chunkBytes = 4 << 10
	size := len(key) + len(note) + 2*binary.MaxVarintLen32
	last := len(p.chunks) - 1
	if last < 0 || len(p.chunks[last])+size > chunkBytes {
		p.chunks = append(p.chunks, make([]byte, 0, max(size, chunkBytes)))
		last++
	}
	p.chunks[last] = appendSized(appendSized(p.chunks[last], key), note)
}

// take removes all keys, and returns them in the memory of an earlier result.
func (p *packedKeys) take(reused []ListedKey) []ListedKey {
	all := reused[:0]
	for _, rest := range p.chunks {
		for len(rest) > 0 {
			var k ListedKey
			k.Key, rest = cutSized(rest)
			k.Note, rest = cutSized(rest)
			all = append(all, k)
		}
	}
	p.chunks = nil
	return all
}

func appendSized(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

func cutSized(b []byte) (field, rest []byte) {
	size, n := binary.Uvarint(b)
	return b[n:][:size], b[n:][size:]
}
