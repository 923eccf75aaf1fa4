package ledger

import (
	"encoding/binary"
	"slices"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// This file writes counters. A counter is a key with one entry for each writer (process) that has added to it: that
// writer's subtotal. The value of the counter is the sum of the subtotals. Three things change them:
//
//   - An addition replaces the local subtotal.
//   - A removal deletes all subtotals and leaves resets: entries that say how many additions of another writer it has seen.
//   - A process that closes its store lets one other process inherit its subtotals, so that restarts do not pile up
//     entries.
//
// A subtotal carries a tally, the list of the runs (series of additions by one writer) that it consists of.
// counter_tally.go explains why, and has the arithmetic. The store calls the exported functions here, and write.go the
// others. Each stamp is the wall clock in milliseconds since 1970.

// Inherit moves all subtotals of another writer into the local subtotals, in one write. The other writer must have made its
// last write, with the sequence number head, and must not have asked another ledger to inherit. Inherit does nothing and
// returns false unless this ledger has seen exactly the writes up to head.
//
// A subtotal stays with its writer if the combined tally would exceed maxRuns. mayForget allows making room first, as
// CompactSubtotals does.
func (l *Ledger) Inherit(stamp int64, writer, head uint64, mayForget bool) bool {
	if writer == l.id || l.Head(writer) != head {
		return false
	}
	w := l.newWrite(stamp)
	for _, e := range l.Subtotals(writer) {
		w.inherit(e, mayForget)
	}
	w.mergeUnlessEmpty()
	return true
}

// Subtotals returns a writer's live subtotals of all counters.
func (l *Ledger) Subtotals(writer uint64) (subtotals []*Entry) {
	for _, c := range l.writers.find(writer).cells {
		if c.entry != nil && c.entry.IsSubtotal() {
			subtotals = append(subtotals, c.entry)
		}
	}
	return subtotals
}

// FoldResets applies the resets that peers have sent since the last call to the local subtotals, and deletes the resets
// that it has applied. No counter changes its value, because readers already subtract resets.
func (l *Ledger) FoldResets(stamp int64) {
	if len(l.arrivedResets) == 0 {
		return
	}
	w := l.newWrite(stamp)
	isDone := map[fieldKey]bool{}
	for _, e := range l.arrivedResets {
		if at := fieldKeyOf(e); !isDone[at] {
			isDone[at] = true
			w.finishSubtotal(w.openSubtotal(at))
		}
	}
	l.arrivedResets = nil
	w.mergeUnlessEmpty()
}

// CompactSubtotals drops the records of inherited runs from the local subtotals. The records serve removals that were
// concurrent with an inheritance, so call it when all such removals must have arrived.
func (l *Ledger) CompactSubtotals(stamp int64) {
	w := l.newWrite(stamp)
	for _, e := range l.Subtotals(l.id) {
		p := w.openSubtotal(fieldKeyOf(e))
		if kept := p.tally.forget(); len(kept) < len(p.tally) {
			p.tally = kept
			p.isChanged = true
			w.finishSubtotal(p)
		}
	}
	w.mergeUnlessEmpty()
}

// UnusedResets returns the resets that match no live subtotal, and that are meant for a writer for which isGone is true.
// Such a reset matters only if a later subtotal of that writer is still on its way to this ledger.
func (s *Snapshot) UnusedResets(isGone func(writer uint64) bool) (unused []*Entry) {
	if s.resets == 0 {
		return nil
	}
	reader := readResets(nil)
	defer tallyReaders.Put(reader)
	for _, field := range s.Fields() {
		for slots := range s.All(field) {
			if !slices.ContainsFunc(slots, Slot.IsReset) {
				continue
			}
			isLive := reader.runsOfSubtotals(slots)
			for reset, id := range reader.resetsOf(slots) {
				if isGone(id.writer) && !isLive[id] {
					unused = append(unused, reset)
				}
			}
		}
	}
	return unused
}

// subtotal is a working copy of the local subtotal of one counter. It lives for one write, until finishSubtotal.
type subtotal struct {
	fieldKey
	// slots has all entries of the counter before the write. It is nil if the write has cleared the key.
	slots []Slot
	// entry is the stored local subtotal among slots, or nil if there is none.
	entry *Entry
	// shape is the Op.Shape with which the subtotal is written.
	shape []byte
	// tally has the additions. It is never empty, and begins with the run of the local writer.
	tally tally
	// isChanged is true if tally differs from what is stored, so that entry must be replaced.
	isChanged bool
}

// newSubtotal returns a subtotal without additions, which begins a new run.
func (w *localWrite) newSubtotal(at fieldKey) *subtotal {
	return &subtotal{fieldKey: at, tally: tally{{Writer: w.ledger.id}}}
}

// openSubtotal returns the stored local subtotal of a counter with its resets applied, or else a new subtotal.
func (w *localWrite) openSubtotal(at fieldKey) *subtotal {
	p := w.newSubtotal(at)
	p.slots = w.snapshot.Get(at.field, at.key)
	for _, s := range p.slots {
		if s.writer == w.ledger.id && s.IsSubtotal() {
			p.entry = s.Entry
			p.shape = []byte(s.Shape())
			p.tally, p.isChanged = readTally(p.slots, s.Entry)
		}
	}
	return p
}

// readTally is tallyReader.read, but returns a tally that the caller may keep. part is a subtotal among slots.
func readTally(slots []Slot, part *Entry) (t tally, isChanged bool) {
	reader := readResets(slots)
	defer tallyReaders.Put(reader)
	t, isChanged = reader.read(part)
	return slices.Clone(t), isChanged
}

// add counts one Add operation.
func (p *subtotal) add(op *Op) {
	own := &p.tally[0]
	own.Count++
	own.Total += op.Amount
	p.shape = op.Shape
	p.isChanged = true
}

// finishSubtotal stores p if it has changed, or just deletes its entry if resets have cancelled all its additions. It also
// deletes the resets that have done their work: p includes them, or they concern earlier runs of the local writer.
func (w *localWrite) finishSubtotal(p *subtotal) {
	reader := readResets(nil)
	defer tallyReaders.Put(reader)
	for reset, id := range reader.resetsOf(p.slots) {
		if id.writer == w.ledger.id || p.tally.has(id) {
			w.deleted = append(w.deleted, reset)
		}
	}
	if !p.isChanged {
		return
	}
	if p.entry != nil {
		w.deleted = append(w.deleted, p.entry)
	}
	if left := p.tally.remaining(); left.count > 0 {
		w.put(p.fieldKey, clusterstatev1.Entry{
			Value:  binary.AppendVarint(nil, left.total),
			IsPart: true,
			Shape:  p.shape,
			Tally:  p.tally.encode(w.nextNumber()),
		})
	}
}

// inherit moves e, another writer's subtotal, into the local subtotal of the same counter. It leaves e alone if the tally
// would get too long, or if the two were written with different schemas.
func (w *localWrite) inherit(e *Entry, mayForget bool) {
	p := w.openSubtotal(fieldKeyOf(e))
	other, _ := readTally(p.slots, e)
	if len(p.tally)+len(other) > maxRuns && mayForget {
		p.tally = p.tally.forget()
		other = other.forget()
	}
	if len(p.shape) == 0 {
		p.shape = []byte(e.Shape())
	}
	fits := len(p.tally)+len(other) <= maxRuns
	hasSameShape := e.Shape() == "" || e.Shape() == string(p.shape)
	if fits && hasSameShape {
		p.tally = p.tally.inherit(other)
		p.isChanged = true
		w.deleted = append(w.deleted, e)
		w.finishSubtotal(p)
	}
}

// writeResets completes the removal of a counter, whose entries were slots. For each subtotal of another writer it writes a
// reset that covers all additions in that subtotal, and it deletes the older resets that this supersedes. The local
// subtotal needs no reset, because nobody can have replaced it concurrently.
func (w *localWrite) writeResets(at fieldKey, slots []Slot) {
	reader := readResets(nil)
	defer tallyReaders.Put(reader)
	isCovered := reader.runsOfSubtotals(slots)
	for reset, id := range reader.resetsOf(slots) {
		if isCovered[id] {
			w.deleted = append(w.deleted, reset)
		}
	}
	for _, s := range slots {
		if s.IsSubtotal() && s.writer != w.ledger.id {
			r := &reader.decode(s.Entry)[0]
			seen := clusterstatev1.Tally{Runs: []run{{Writer: s.writer, First: r.First, Count: r.Count, Total: r.Total}}}
			w.put(at, clusterstatev1.Entry{Tally: seen.AppendTo(nil)})
		}
	}
}
