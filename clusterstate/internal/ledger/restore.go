package ledger

import "fmt"

// restoreSlack lets a state that has filled one ledger fit another, which has other writers and entries of its own.
const restoreSlack = 4 << 10

// Growth is the memory that a write adds. Lasting leaves out resets, which end by themselves.
type Growth struct{ Total, Lasting int }

func (g *Growth) count(e *Entry, sign int) {
	g.Total += sign * e.memory()
	if !e.IsReset() {
		g.Lasting += sign * e.memory()
	}
}

// GrowthOf returns the effect that operations would have, or ErrTooLarge.
func (l *Ledger) GrowthOf(stamp int64, ops []Op) (g Growth, err error) {
	w := l.newWrite(stamp)
	w.applyAll(ops)
	for _, c := range w.born {
		g.count(c.entry, 1)
	}
	for _, e := range w.ended {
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

// CheckRestore returns ErrFull unless there is room for a series of calls of Restore. Resets may exceed the limit as far as
// other members accept that.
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

// Restore is Write for operations that CheckRestore has accepted. It has only the limit of deltas, so that the writes in between
// do not stop an import halfway.
func (l *Ledger) Restore(stamp int64, ops ...Op) error {
	w := l.newWrite(stamp)
	w.applyAll(ops)
	if w.err != nil {
		return w.err
	}
	delta := w.delta()
	if growth, _ := l.growth(delta); growth > writerMemory && l.memory+growth > 2*l.limit {
		return l.tooFullFor(l.memory + growth)
	}
	l.merge(delta, 0)
	return nil
}
