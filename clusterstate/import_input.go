package clusterstate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/backup"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// This file groups the entries of an imported backup by key, for import_plan.go, and turns each key into write operations.
//
// A key has several entries if it was written concurrently, or if it is a counter: a counter has a part (subtotal) for each
// writer, each process that has added to it. Exported entries without a Shape do not mark parts, so their integers are flagged
// MayBePart. An entry's Shape records its types and merge rule (schema_shape.go).

// importInput collects the selected entries of an input. It keeps only what the import will write, so it can refuse an
// input as soon as that alone is too much for the store.
type importInput struct {
	// now decides which values have expired.
	now *lazyClock
	// keys has the completely read keys, each with normalized entries.
	keys []*importKey
	// expired counts the keys that were dropped because all their values had expired.
	expired int
	// open is the key being read, to which the next entry may also belong. It has no entries at first.
	open importKey
	// memory estimates the bytes that keys and open would take in a store.
	memory int
	// maxMemory is the value of memory above which add fails with ErrFull.
	maxMemory int
}

// importEntryMemory is the least that an entry takes in a store besides its key, value and shape.
const importEntryMemory = 156

func importMemoryOf(key string, entries ...backup.Content) (bytes int) {
	for _, e := range entries {
		bytes += len(key) + len(e.Value) + len(e.Shape) + importEntryMemory
	}
	return bytes
}

// add takes the next entry. The entries of one key must be adjacent in the input.
func (in *importInput) add(e backup.Entry) error {
	switch at := (fieldKey{e.Field, e.Key}); {
	case at != in.open.fieldKey || len(in.open.entries) == 0 || in.open.isReplacedBy(e.Content):
		in.closeKey()
		in.open.fieldKey = at
	case e.Line > 0 && !in.open.isContinuedBy(e.Content):
		// Only JSON input, whose entries have a Line, can repeat an entry. Replaying a store's file cannot.
		return in.open.repeatedError()
	}
	in.open.entries = append(in.open.entries, e.Content)
	in.memory += importMemoryOf(e.Key, e.Content)
	if in.memory > in.maxMemory {
		return ErrFull
	}
	return nil
}

// closeKey normalizes the open key and moves it to keys, unless all its values have expired.
func (in *importInput) closeKey() {
	if len(in.open.entries) == 0 {
		return
	}
	in.memory -= importMemoryOf(in.open.key, in.open.entries...)
	entries := slices.Clone(normalize(in.open.entries, in.now))
	in.memory += importMemoryOf(in.open.key, entries...)
	in.open.entries = nil
	if len(entries) == 0 {
		in.expired++
		return
	}
	in.keys = append(in.keys, &importKey{fieldKey: in.open.fieldKey, entries: entries})
}

// finish sorts the keys, and keeps the later of two entries for one key. It refuses a repeated raw entry.
func (in *importInput) finish() error {
	in.closeKey()
	slices.SortFunc(in.keys, func(a, b *importKey) int {
		return cmp.Or(a.compareTo(b.fieldKey), cmp.Compare(a.line(), b.line()))
	})
	kept := in.keys[:0]
	for _, k := range in.keys {
		switch last := len(kept) - 1; {
		case last < 0 || kept[last].fieldKey != k.fieldKey:
			kept = append(kept, k)
		case kept[last].isReplacedBy(k.entries[0]):
			kept[last] = k
		default:
			return fmt.Errorf("line %d: %w", k.line(), kept[last].repeatedError())
		}
	}
	in.keys = kept
	return nil
}

// importKey is a key that an import writes or removes.
type importKey struct {
	fieldKey
	// entries is what the key holds after the import. If it is empty, the import removes the key.
	entries []backup.Content
}

// importEffect compares an importKey with the same key in the store.
type importEffect struct {
	// isNew is true if the store has no value for the key.
	isNew bool
	// isSame is true if the store already has the imported content.
	isSame bool
	// freesMemory is true if writing the key makes the state smaller.
	freesMemory bool
}

// origin names the key in an error.
func (k *importKey) origin() string {
	if len(k.entries) > 0 && k.entries[0].Line > 0 {
		return fmt.Sprintf("line %d, key %.60q", k.entries[0].Line, k.key)
	}
	return fmt.Sprintf("key %.60q", k.key)
}

// line returns the line in the input of a key that has entries.
func (k *importKey) line() uint32 { return k.entries[0].Line }

func (k *importKey) repeatedError() error {
	return fmt.Errorf("the key %.256q is already in line %d: remove one of the two", k.key, k.line())
}

// compareTo orders keys by field and name.
func (k *importKey) compareTo(at fieldKey) int {
	return cmp.Or(k.field.Compare(at.field), cmp.Compare(k.key, at.key))
}

// isReplacedBy reports whether the key and a later entry for it are both as people write them, without a writer.
func (k *importKey) isReplacedBy(e backup.Content) bool {
	return e.Line > 0 && e.Writer == 0 && k.entries[0].Writer == 0
}

// isContinuedBy reports whether e is a legitimate further entry of the key. Otherwise it is a duplicated line, which could
// inflate a counter.
func (k *importKey) isContinuedBy(e backup.Content) bool {
	if e.Writer == 0 || k.entries[0].Writer == 0 {
		return false // formats without writer IDs have one line for each key
	}
	if !e.IsPart && !e.MayBePart {
		return true
	}
	isDuplicate := func(other backup.Content) bool {
		if other.Writer != e.Writer || other.IsPart != e.IsPart || other.MayBePart != e.MayBePart {
			return false
		}
		return e.IsPart || other.Value == e.Value
	}
	return !slices.ContainsFunc(k.entries, isDuplicate)
}

// normalize reduces a key's entries to what an import writes: first the sum of its parts, and then the unexpired values
// from oldest to latest. Written in that order, a conflict keeps its winner. It overwrites its argument.
func normalize(entries []backup.Content, now *lazyClock) []backup.Content {
	var sums []backup.Content
	values := entries[:0]
	for _, e := range entries {
		if e.IsPart {
			sums = withPart(sums, e)
		} else if !now.hasReached(e.Expires) {
			values = append(values, e)
		}
	}
	slices.SortStableFunc(values, func(a, b backup.Content) int {
		return cmp.Or(cmp.Compare(a.Written, b.Written), cmp.Compare(a.Writer, b.Writer))
	})
	return slices.Insert(values, 0, sums...)
}

// withPart adds a part to the element of sums that has its shape, or appends it. There are several sums only if the
// writers' schemas disagree.
func withPart(sums []backup.Content, part backup.Content) []backup.Content {
	for i := range sums {
		if sum := &sums[i]; mayBeSameShape(sum.Shape, part.Shape) {
			sum.SetAmount(sum.Amount() + part.Amount())
			sum.Shape = cmp.Or(sum.Shape, part.Shape)
			return sums
		}
	}
	return append(sums, part)
}

// mayBeSameShape compares two encoded shapes. An unknown shape matches all.
func mayBeSameShape(a, b string) bool {
	isUnknown := func(shape string) bool { return shape == "" || shape == anyShape }
	return a == b || isUnknown(a) || isUnknown(b)
}

func (k *importKey) action(effect importEffect) ImportAction {
	switch {
	case len(k.entries) == 0:
		return ImportRemoves
	case effect.isNew:
		return ImportAdds
	case effect.isSame:
		return importKeeps
	}
	return ImportChanges
}

// equals reports whether the key has the same content as present, its normalized entries in the store.
func (k *importKey) equals(present []backup.Content) bool {
	isSame := func(a, b backup.Content) bool {
		hasSameType := a.IsPart == b.IsPart && mayBeSameShape(a.Shape, b.Shape)
		return hasSameType && a.Value == b.Value && a.Expires == b.Expires
	}
	if slices.EqualFunc(k.entries, present, isSame) {
		return true
	}
	return len(present) == 1 && present[0].IsPart && k.mayHaveSum(present[0].Amount())
}

// mayHaveSum reports whether all entries can be parts of a counter, and add up to sum.
func (k *importKey) mayHaveSum(sum int64) bool {
	for _, e := range k.entries {
		if !e.IsPart && !e.MayBePart {
			return false
		}
		sum -= e.Amount()
	}
	return sum == 0
}

// ops returns the operations that give the key its normalized entries. A counter is removed and its sum added again. The
// first value is set, and further values become its siblings, which conflict with it as concurrent writes do.
func (k *importKey) ops() []ledger.Op {
	ops := make([]ledger.Op, 0, len(k.entries))
	if len(k.entries) == 0 || k.entries[0].IsPart {
		ops = append(ops, ledger.Op{Kind: ledger.Remove, Field: k.field, Key: k.key})
	}
	for i, e := range k.entries {
		op := ledger.Op{
			Kind:    ledger.Set,
			Field:   k.field,
			Key:     k.key,
			Value:   []byte(e.Value),
			Expires: e.Expires,
			Shape:   []byte(e.Shape),
		}
		if e.MayBePart {
			// Readers of both counters and plain values accept anyShape.
			op.Shape = []byte(anyShape)
		}
		if i > 0 {
			op.Kind = ledger.Sibling
		} else if e.IsPart {
			op.Kind = ledger.Add
			op.Amount = e.Amount()
		}
		ops = append(ops, op)
	}
	return ops
}
