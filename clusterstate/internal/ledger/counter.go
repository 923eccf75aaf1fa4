package ledger

import (
	"encoding/binary"
	"slices"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// This file has the writes of counters. tally.go explains them.

// Inherit adds the parts of counters that a writer has to the own parts, in one write. That writer must have ended with the
// number head, and have asked no other ledger. Inherit reports whether this ledger has seen exactly its writes.
//
// A part with too many records of earlier inheritances stays as it is, unless mayForget allows to drop them.
func (l *Ledger) Inherit(stamp int64, writer, head uint64, mayForget bool) bool {
	if writer == l.id || l.Head(writer) != head {
		return false
	}
	w := l.newWrite(stamp)
	for _, e := range l.Parts(writer) {
		w.inherit(e, mayForget)
	}
	w.mergeUnlessEmpty()
	return true
}

// Parts returns a writer's parts of counters.
func (l *Ledger) Parts(writer uint64) (parts []*Entry) {
	for _, c := range l.writers.find(writer).cells {
		if c.entry != nil && c.entry.IsPart() {
			parts = append(parts, c.entry)
		}
	}
	return parts
}

// TakeResets moves the resets that have arrived since its last call into the own parts. That changes no sum.
func (l *Ledger) TakeResets(stamp int64) {
	if len(l.arrivedResets) == 0 {
		return
	}
	w, isDone := l.newWrite(stamp), map[place]bool{}
	for _, e := range l.arrivedResets {
		if at := placeOf(e); !isDone[at] {
			isDone[at] = true
			w.finishPart(w.openPart(at))
		}
	}
	l.arrivedResets = nil
	w.mergeUnlessEmpty()
}

// ForgetInheritances drops the records in the own parts. Call it when each removal that has not seen them must have arrived.
func (l *Ledger) ForgetInheritances(stamp int64) {
	w := l.newWrite(stamp)
	for _, e := range l.Parts(l.id) {
		p := w.openPart(placeOf(e))
		if kept := p.tally.forget(); len(kept) < len(p.tally) {
			p.tally, p.isChanged = kept, true
			w.finishPart(p)
		}
	}
	w.mergeUnlessEmpty()
}

// SpentResets returns the resets that apply to no part, and whose runs are of writers that isGone accepts. They only matter if
// a later part of such a writer is still on its way.
func (s *Snapshot) SpentResets(isGone func(writer uint64) bool) (spent []*Entry) {
	if s.resets == 0 {
		return nil
	}
	c := readResets(nil)
	defer tallyReaders.Put(c)
	for _, field := range s.Fields() {
		for slots := range s.All(field) {
			if !slices.ContainsFunc(slots, Slot.IsReset) {
				continue
			}
			isLive := c.runsOfParts(slots)
			for reset, id := range c.resetsOf(slots) {
				if isGone(id.writer) && !isLive[id] {
					spent = append(spent, reset)
				}
			}
		}
	}
	return spent
}

// part is the own part of a counter during a write.
type part struct {
	place
	// slots has the entries of the key, and entry is the own part among them, or nil.
	slots     []Slot
	entry     *Entry
	shape     []byte
	tally     tally
	isChanged bool
}

func (w *ownWrite) newPart(at place) *part {
	return &part{place: at, tally: tally{{Writer: w.ledger.id}}}
}

func (w *ownWrite) openPart(at place) *part {
	p := w.newPart(at)
	p.slots = w.snapshot.Get(at.field, at.key)
	for _, s := range p.slots {
		if s.writer == w.ledger.id && s.IsPart() {
			p.entry, p.shape = s.Entry, []byte(s.Shape())
			p.tally, p.isChanged = readTally(p.slots, s.Entry)
		}
	}
	return p
}

// readTally returns a copy of the result of tallyReader.read.
func readTally(slots []Slot, part *Entry) (t tally, isChanged bool) {
	c := readResets(slots)
	defer tallyReaders.Put(c)
	t, isChanged = c.read(part)
	return slices.Clone(t), isChanged
}

func (p *part) add(op *Op) {
	own := &p.tally[0]
	own.Count, own.Total, p.shape, p.isChanged = own.Count+1, own.Total+op.Amount, op.Shape, true
}

// finishPart writes a part, and ends the resets that it includes or that are for earlier runs of this writer.
func (w *ownWrite) finishPart(p *part) {
	c := readResets(nil)
	defer tallyReaders.Put(c)
	for reset, id := range c.resetsOf(p.slots) {
		if id.writer == w.ledger.id || p.tally.has(id) {
			w.ended = append(w.ended, reset)
		}
	}
	if !p.isChanged {
		return
	}
	if p.entry != nil {
		w.ended = append(w.ended, p.entry)
	}
	if left := p.tally.remaining(); left.count > 0 {
		w.put(p.place, clusterstatev1.Entry{Value: binary.AppendVarint(nil, left.total), IsPart: true, Shape: p.shape, Tally: p.tally.encode(w.nextNumber())})
	}
}

func (w *ownWrite) inherit(e *Entry, mayForget bool) {
	p := w.openPart(placeOf(e))
	other, _ := readTally(p.slots, e)
	if len(p.tally)+len(other) > maxRuns && mayForget {
		p.tally, other = p.tally.forget(), other.forget()
	}
	if len(p.shape) == 0 {
		p.shape = []byte(e.Shape())
	}
	if len(p.tally)+len(other) <= maxRuns && (e.Shape() == "" || e.Shape() == string(p.shape)) {
		p.tally, p.isChanged, w.ended = p.tally.inherit(other), true, append(w.ended, e)
		w.finishPart(p)
	}
}

// reset replaces the resets of a key's parts, which have ended, by ones that cover them whole. The own part needs none, because
// nobody can have replaced it.
func (w *ownWrite) reset(at place, slots []Slot) {
	c := readResets(nil)
	defer tallyReaders.Put(c)
	isCovered := c.runsOfParts(slots)
	for reset, id := range c.resetsOf(slots) {
		if isCovered[id] {
			w.ended = append(w.ended, reset)
		}
	}
	for _, s := range slots {
		if s.IsPart() && s.writer != w.ledger.id {
			r := &c.decode(s.Entry)[0]
			seen := clusterstatev1.Tally{Runs: []run{{Writer: s.writer, First: r.First, Count: r.Count, Total: r.Total}}}
			w.put(at, clusterstatev1.Entry{Tally: seen.AppendTo(nil)})
		}
	}
}
