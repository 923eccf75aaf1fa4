package ledger

import (
	"cmp"
	"maps"
	"slices"
)

// Debts are the changes of a ledger that a neighbour or a file may lack. They only name ranges, so a key that changes
// a thousand times before the next Take is sent once.
type Debts struct {
	ledger *Ledger
	// creditor is the writer ID of the neighbour, or 0. It is not owed the changes that it has sent.
	creditor uint64
	byWriter map[uint64]*debt
}

// debt is what is owed of one writer: the writes above has, and the ends of writes in some ranges.
type debt struct {
	has  uint64
	ends []numberRange
}

// numberRange has the numbers above from, up to to.
type numberRange struct{ from, to uint64 }

// NewDebts returns debts that have each later change, until Close.
func (l *Ledger) NewDebts() *Debts {
	d := &Debts{ledger: l}
	l.debts = append(l.debts, d)
	return d
}

// Close ends the noting of changes.
func (d *Debts) Close() {
	d.ledger.debts = slices.DeleteFunc(d.ledger.debts, func(other *Debts) bool { return other == d })
}

// IsEmpty reports whether nothing is owed.
func (d *Debts) IsEmpty() bool { return len(d.byWriter) == 0 }

// of returns the debt of a writer. A new one is empty, so a merge calls it before the head rises.
func (d *Debts) of(w *writer) *debt {
	owed := d.byWriter[w.id]
	if owed == nil {
		if d.byWriter == nil {
			d.byWriter = make(map[uint64]*debt)
		}
		owed = &debt{has: w.head}
		d.byWriter[w.id] = owed
	}
	return owed
}

func (d *Debts) oweEnds(w *writer, from, to uint64) {
	owed := d.of(w)
	if from >= owed.has {
		return // the writes above has are owed as they are
	}
	owed.ends = append(owed.ends, numberRange{from, to})
	if len(owed.ends) > d.ledger.sizes.ends {
		owed.ends = []numberRange{{0, w.head}}
	}
}

func (d *Debts) writers() []uint64 { return slices.Sorted(maps.Keys(d.byWriter)) }

// Take returns all debts as one delta, and forgets them. With it, the creditor has all that the ledger has now.
func (d *Debts) Take() (delta Delta) {
	for _, id := range d.writers() {
		w, owed := d.ledger.writers.find(id), d.byWriter[id]
		for _, r := range owed.joinedEnds() {
			delta = append(delta, w.span(r.from, r.to, false))
		}
		if owed.has < w.head {
			delta = append(delta, w.span(owed.has, w.head, true))
		}
	}
	d.byWriter = nil
	return delta
}

// Borrow is Take for a delta that may not arrive. giveBack then makes it owed again, without the writes that end meanwhile.
func (d *Debts) Borrow() (delta Delta, giveBack func()) {
	before := d.byWriter
	return d.Take(), func() {
		for id, old := range before {
			w := d.ledger.writers.find(id)
			d.of(w).has = old.has
			for _, r := range old.ends {
				d.oweEnds(w, r.from, r.to)
			}
		}
	}
}

// OweAll is for a creditor that has lost everything.
func (d *Debts) OweAll() {
	for _, w := range d.ledger.writers {
		d.of(w).has = 0
	}
}

// joinedEnds returns the ranges with ends up to has, sorted. Those that touch each other become one.
func (d *debt) joinedEnds() (joined []numberRange) {
	slices.SortFunc(d.ends, func(a, b numberRange) int { return cmp.Compare(a.from, b.from) })
	for _, r := range d.ends {
		r.to = min(r.to, d.has)
		if last := len(joined) - 1; last >= 0 && r.from <= joined[last].to {
			joined[last].to = max(joined[last].to, r.to)
		} else if r.from < r.to {
			joined = append(joined, r)
		}
	}
	return joined
}

// isLarge reports whether the owed writes have more than some bytes.
func (d *Debts) isLarge(bytes int) bool {
	const spanBytes = 16
	for id, owed := range d.byWriter {
		w := d.ledger.writers.find(id)
		if owed.has < w.head {
			bytes -= spanBytes
		}
		for _, c := range w.between(owed.has, w.head) {
			if c.entry != nil {
				bytes -= entryFrame + len(c.entry.raw)
			}
			if bytes < 0 {
				return true
			}
		}
	}
	return bytes < 0
}
