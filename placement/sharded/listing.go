package sharded

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/hearsay-gossip/hearsay/placement"
)

// scanner is a DurableStore that can list its contents without collecting them, like that of package diskstore.
type scanner interface {
	Scan(visitKey func(key []byte), visitNote func(name, note []byte)) error
}

// listing has the keys and notes of a DurableStore during the start.
type listing struct {
	// keys has the keys with data, and keyNotes those with a note, by shard.
	keys, keyNotes []packedKeys
	otherNotes     map[string][]byte
}

func listStore(store DurableStore, shards int) (*listing, error) {
	l := &listing{make([]packedKeys, shards), make([]packedKeys, shards), map[string][]byte{}}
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

// isUnused reports whether the Store has nothing but the note of its member.
func (l *listing) isUnused() bool {
	hasKeys := func(p packedKeys) bool { return len(p.chunks) > 0 }
	return len(l.otherNotes) <= 1 && !slices.ContainsFunc(l.keys, hasKeys) && !slices.ContainsFunc(l.keyNotes, hasKeys)
}

func (l *listing) addKey(key []byte) { l.keys[placement.ShardOf(key, len(l.keys))].add(key, nil) }

func (l *listing) addNote(name, note []byte) {
	if key, ok := bytes.CutPrefix(name, []byte(keyNotePrefix)); ok {
		l.keyNotes[placement.ShardOf(key, len(l.keyNotes))].add(key, note)
	} else {
		l.otherNotes[string(name)] = bytes.Clone(note)
	}
}

// packedKeys has keys and their notes side by side, each after its length. As millions of objects all over the heap, they
// would miss the caches and occupy the garbage collector, so each key would take longer in a larger store.
type packedKeys struct{ chunks [][]byte }

type listedKey struct{ key, note []byte }

func (p *packedKeys) add(key, note []byte) {
	const chunkBytes = 4 << 10
	size, last := len(key)+len(note)+2*binary.MaxVarintLen32, len(p.chunks)-1
	if last < 0 || len(p.chunks[last])+size > chunkBytes {
		p.chunks = append(p.chunks, make([]byte, 0, max(size, chunkBytes)))
		last++
	}
	p.chunks[last] = appendSized(appendSized(p.chunks[last], key), note)
}

// take removes all keys, and returns them sorted, in the memory of an earlier result.
func (p *packedKeys) take(reused []listedKey) []listedKey {
	all := reused[:0]
	for _, rest := range p.chunks {
		for len(rest) > 0 {
			var k listedKey
			k.key, rest = cutSized(rest)
			k.note, rest = cutSized(rest)
			all = append(all, k)
		}
	}
	p.chunks = nil
	slices.SortFunc(all, func(a, b listedKey) int { return bytes.Compare(a.key, b.key) })
	return all
}

func appendSized(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

func cutSized(b []byte) (field, rest []byte) {
	size, n := binary.Uvarint(b)
	return b[n:][:size], b[n:][size:]
}
