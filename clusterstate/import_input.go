package clusterstate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/backup"
)

// importInput collects the selected entries of an input by key. It keeps only what the import will write, so it can refuse an
// input as soon as that alone is too much for the store.
type importInput struct {
	now *clock
	// keys has the settled keys, and expired counts those of which nothing was left.
	keys    []*importKey
	expired int
	// open is the key of the last entry, which the next one may continue.
	open importKey
	// memory is what the entries of keys and open would take in a store. It must not exceed maxMemory.
	memory, maxMemory int
}

// importEntryMemory is the least that an entry takes in a store besides its key, value and shape.
const importEntryMemory = 156

func importMemoryOf(key string, entries ...backup.Content) (bytes int) {
	for _, e := range entries {
		bytes += len(key) + len(e.Value) + len(e.Shape) + importEntryMemory
	}
	return bytes
}

// add takes the next entry. Those of one key must follow each other.
func (in *importInput) add(e backup.Entry) error {
	switch at := (place{e.Field, e.Key}); {
	case at != in.open.place || len(in.open.entries) == 0:
		in.closeKey()
		in.open.place = at
	case e.Line > 0 && !in.open.isContinuedBy(e.Content):
		return in.open.repeatedError()
	}
	in.open.entries = append(in.open.entries, e.Content)
	in.memory += importMemoryOf(e.Key, e.Content)
	if in.memory > in.maxMemory {
		return ErrFull
	}
	return nil
}

// closeKey moves what counts of the open key to the others.
func (in *importInput) closeKey() {
	if len(in.open.entries) == 0 {
		return
	}
	in.memory -= importMemoryOf(in.open.key, in.open.entries...)
	entries := slices.Clone(settled(in.open.entries, in.now))
	in.memory += importMemoryOf(in.open.key, entries...)
	in.open.entries = nil
	if len(entries) == 0 {
		in.expired++
		return
	}
	in.keys = append(in.keys, &importKey{place: in.open.place, entries: entries})
}

// finish sorts the keys, and refuses one that the input has twice.
func (in *importInput) finish() error {
	in.closeKey()
	slices.SortFunc(in.keys, func(a, b *importKey) int {
		return cmp.Or(a.compareTo(b.place), cmp.Compare(a.line(), b.line()))
	})
	for i := 1; i < len(in.keys); i++ {
		first, second := in.keys[i-1], in.keys[i]
		if first.place == second.place {
			return fmt.Errorf("line %d: %w", second.line(), first.repeatedError())
		}
	}
	return nil
}
