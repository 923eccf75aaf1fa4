package ledger

import (
	"fmt"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// This file has what the import of a backup (clusterstate.Store.Import) needs from a ledger.
//
// An import writes many batches, and should not run out of memory halfway. So it first adds up GrowthOf for all keys,
// passes the sum to CheckRestore, and only then calls Restore for each batch. Overwriting a counter leaves resets,
// temporary entries that cancel its old additions (counter_tally.go), so the check tells peak memory from lasting memory.
//
// If the backup is a copy of a store's file, package backup first replays it into a scratch ledger. Reduce, WithoutValue
// and LoadDeletions keep that ledger small.

// restoreSlack is the bytes by which an import may exceed the memory limit. It lets the backup of a full ledger fit another
// ledger with the same limit, which also spends memory on its own writers and internal entries.
const restoreSlack = 4 << 10

// Growth is the bytes of memory that a write adds. It is negative if the write frees memory.
type Growth struct {
	// Total is the growth right after the write.
	Total int
	// Lasting is the growth without resets, which the store deletes later.
	Lasting int
}

// count accounts for an entry that is added (sign 1) or deleted (sign -1).
func (g *Growth) count(e *Entry, sign int) {
	g.Total += sign * e.memory()
	if !e.IsReset() {
		g.Lasting += sign * e.memory()
	}
}

// GrowthOf returns the memory that ops would add, without applying them. It fails with ErrTooLarge for an oversized key or
// entry. stamp is the wall clock in milliseconds since 1970.
func (l *Ledger) GrowthOf(stamp int64, ops []Op) (g Growth, err error) {
	w := l.newWrite(stamp)
	w.applyAll(ops)
	for _, c := range w.created {
		g.count(c.entry, 1)
	}
	for _, e := range w.deleted {
		g.count(e, -1)
	}
	return g, w.err
}

// LastingMemory is Memory without the resets. It looks at all entries.
func (l *Ledger) LastingMemory() int {
	present := Growth{Lasting: len(l.writers) * writerMemory}
	for _, w := range l.writers {
		for _, c := range w.cells {
			if c.entry != nil {
				present.count(c.entry, 1)
			}
		}
	}
	return present.Lasting
}

// CheckRestore returns ErrFull unless there is room for an import with the growth g. The lasting memory must fit the limit.
// The peak must stay below twice the limit, because peers refuse deltas beyond that.
func (l *Ledger) CheckRestore(g Growth) error {
	if need := l.LastingMemory() + g.Lasting; g.Lasting > 0 && need > l.limit+restoreSlack {
		return l.tooFullFor(need)
	}
	if need := l.memory + g.Total; g.Total > 0 && need > 2*l.limit-restoreSlack {
		return l.tooFullFor(need)
	}
	return nil
}

func (l *Ledger) tooFullFor(need int) error {
	return fmt.Errorf("%w: it would take %d bytes, but the limit is %d", ErrFull, need, l.limit)
}

// Restore is Write for a batch that CheckRestore has accepted. It fails only at twice the memory limit, so that other
// writes between the batches do not stop an import halfway.
func (l *Ledger) Restore(stamp int64, ops ...Op) error {
	w := l.newWrite(stamp)
	w.applyAll(ops)
	if w.err != nil {
		return w.err
	}
	delta := w.delta()
	// The first write of a process adds writerMemory bytes for its record. That alone is no reason to refuse a batch.
	if growth, _ := l.growth(delta); growth > writerMemory && l.memory+growth > 2*l.limit {
		return l.tooFullFor(l.memory + growth)
	}
	l.merge(delta, 0)
	return nil
}

// Reduce replaces each entry of the delta by the result of reduce; nil marks the write as deleted. It returns the bytes of
// memory that the remaining entries take. The delta then misstates what was written, so merge it only into a scratch
// ledger.
func (d Delta) Reduce(reduce func(*Entry) *Entry) (memory int) {
	for i := range d {
		kept := d[i].live[:0]
		for _, c := range d[i].live {
			if c.entry == nil {
				kept = append(kept, c)
				continue
			}
			c.entry = reduce(c.entry)
			if c.entry != nil {
				kept = append(kept, c)
				memory += c.entry.memory()
			}
		}
		d[i].live = kept
	}
	return memory
}

// WithoutValue returns a copy of an entry that has only its field, key and expiry.
func (e *Entry) WithoutValue() *Entry {
	field := e.Field()
	raw := encodeEntry(clusterstatev1.Entry{Type: field.Type, Field: field.Number, Key: []byte(e.Key()), Expires: e.expires})
	smaller, _ := newEntry(e.writer, e.number, raw) // the key was valid in e
	return smaller
}

// LoadDeletions applies only the deletions of a delta. Called before Load, it frees old entries before their replacements
// take memory.
func (l *Ledger) LoadDeletions(delta Delta) {
	var deleted []*Entry
	for i := range delta {
		s := &delta[i]
		l.writers.find(s.writer).eachDeletedBy(s, func(c *cell) { deleted = append(deleted, c.entry) })
	}
	l.Delete(deleted)
}
