package ledger

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync/atomic"
)

// Ledger is the cluster state of one process. Only Snapshot is safe for concurrent use.
type Ledger struct {
	// IsLoaded reports whether the ledger has the state of the cluster. A delta of a loaded ledger sets it.
	IsLoaded bool
	// IsClosing makes the requests of links say that the ledger is about to end.
	IsClosing bool

	id    uint64
	newID func() uint64
	// memory is that of all entries and writers. Own writes may raise it to limit, and deltas to twice that.
	memory, limit int
	sizes         sizes

	writers  writerList
	snapshot atomic.Pointer[Snapshot]
	// changes counts the merges that have had an effect, and transfers the deltas of all links.
	changes, transfers uint64
	debts              []*Debts
	receiver           receiver
	// arrivedResets has those that links have brought since the last TakeResets.
	arrivedResets []*Entry
}

// sizes are constants of the protocol that only cost or save time. The checker makes them small.
type sizes struct {
	// A page ends with the entry with which it reaches pageBytes. A delta above smallBytes needs the receiver's turn.
	pageBytes, smallBytes int
	// A comparison splits a range that differs into fanout parts, unless it has at most leafCells writes.
	fanout, leafCells int
	// questions limits the ranges of a request, and ends those that are noted for one writer.
	questions, ends int
}

// maxQuestions is the most ranges that a request may have.
const maxQuestions = 2048

// A page with the largest entry at its end still fits a call.
var defaultSizes = sizes{pageBytes: 188 << 10, smallBytes: 900, fanout: 16, leafCells: 64, questions: maxQuestions, ends: 4096}

// MaxMemory is the largest limit. Sums of several times the limit must fit an int.
const MaxMemory = math.MaxInt / 4

// New returns an empty ledger. newID returns random numbers, and limit is the memory in bytes.
func New(newID func() uint64, limit int) *Ledger {
	l := &Ledger{newID: newID, limit: min(limit, MaxMemory), sizes: defaultSizes}
	l.snapshot.Store(&Snapshot{outdated: make(chan struct{})})
	l.Renew()
	return l
}

// SetLimit replaces the limit of New.
func (l *Ledger) SetLimit(limit int) { l.limit = min(limit, MaxMemory) }

// Renew makes the process a new writer, because a copy of it may have used its next numbers. What neighbours know about the
// old one may be wrong, too, so their links begin again.
func (l *Ledger) Renew() {
	l.id, l.receiver = max(l.newID(), 1), receiver{}
}

// ID returns the present writer ID of the process. It is never 0.
func (l *Ledger) ID() uint64 { return l.id }

// Snapshot returns the present entries.
func (l *Ledger) Snapshot() *Snapshot { return l.snapshot.Load() }

// Head returns the greatest number that the ledger has seen of a writer.
func (l *Ledger) Head(writer uint64) uint64 { return l.writers.find(writer).head }

// Memory returns the bytes that the entries and the writers take.
func (l *Ledger) Memory() int { return l.memory }

// EncodedBytes returns about the size of the pages of Everything.
func (l *Ledger) EncodedBytes() int {
	return l.memory - l.Snapshot().Len()*(entryOverhead-entryFrame) - len(l.writers)*(writerMemory-spanFrame)
}

// Writers returns the number of processes that have ever written.
func (l *Ledger) Writers() int { return len(l.writers) }

// BusiestWriters returns the writers with the most writes.
func (l *Ledger) BusiestWriters(count int) (ids []uint64) {
	sorted := slices.SortedStableFunc(slices.Values(l.writers), func(a, b *writer) int { return cmp.Compare(b.head, a.head) })
	for _, w := range sorted[:min(len(sorted), count)] {
		ids = append(ids, w.id)
	}
	return ids
}

// OldestStamp returns the least stamp among the first live entries of the writers, or 0.
func (l *Ledger) OldestStamp() (oldest int64) {
	for _, w := range l.writers {
		if at := slices.IndexFunc(w.cells, func(c cell) bool { return c.entry != nil }); at >= 0 {
			stamp := w.cells[at].entry.Stamp()
			oldest = min(cmp.Or(oldest, stamp), stamp)
		}
	}
	return oldest
}

// Clear forgets all that Load has merged. Nothing else may have changed the ledger, and it has no links.
func (l *Ledger) Clear() {
	l.writers, l.memory, l.changes = nil, 0, l.changes+1
	close(l.snapshot.Swap(&Snapshot{outdated: make(chan struct{})}).outdated)
}

// Changes returns a number that rises with each change.
func (l *Ledger) Changes() uint64 { return l.changes }

// Fingerprint returns a hash that is equal for ledgers that have seen the same.
func (l *Ledger) Fingerprint() uint64 { return l.writers.fingerprint() }

// Everything returns the delta that makes an empty ledger equal to this one.
func (l *Ledger) Everything() Delta {
	delta := make(Delta, len(l.writers))
	for i, w := range l.writers {
		delta[i] = w.span(0, w.head, true)
	}
	return delta
}

// Load merges a delta of a file, whatever its size.
func (l *Ledger) Load(delta Delta) error {
	if _, err := l.growth(delta); err != nil {
		return err
	}
	l.merge(delta, 0)
	return nil
}

var errGap = errors.New("a delta builds on writes that are missing")

// growth checks that a delta can be merged, and returns by how much that would raise the memory.
func (l *Ledger) growth(delta Delta) (bytes int, err error) {
	var w *writer
	var head uint64
	for i := range delta {
		s := &delta[i]
		if w == nil || w.id != s.writer {
			w = l.writers.find(s.writer)
			head = w.head
			if head == 0 {
				bytes += writerMemory
			}
		}
		if s.from > head {
			return 0, errGap
		}
		for _, c := range s.above(head) {
			if c.entry == nil {
				return 0, errGap
			}
			bytes += c.entry.memory()
		}
		w.endedBy(s, func(c *cell) { bytes -= c.entry.memory() })
		head = max(head, s.to)
	}
	return bytes, nil
}

// merge is the only change of a ledger. growth has accepted the delta. source is the writer ID of its sender, or 0.
func (l *Ledger) merge(delta Delta, source uint64) {
	var w *writer
	var added writerList
	var born, dead []*Entry
	hasRisen := false
	for i := range delta {
		s := &delta[i]
		if w == nil || w.id != s.writer {
			w = l.writers.find(s.writer)
			if w.head == 0 {
				added, l.memory = append(added, w), l.memory+writerMemory
			}
		}
		w.endedBy(s, func(c *cell) {
			l.owe(source, func(d *Debts) { d.oweEnds(w, c.number-1, c.number) })
			dead, l.memory = append(dead, c.entry), l.memory-c.entry.memory()
			w.end(c)
		})
		w.compact()
		if s.to <= w.head {
			continue
		}
		l.owe(source, func(d *Debts) { d.of(w) })
		news := s.above(w.head)
		for _, c := range news {
			born, l.memory, w.sum = append(born, c.entry), l.memory+c.entry.memory(), w.sum+mix(w.id+c.number)
			if source != 0 && c.entry.IsReset() {
				l.arrivedResets = append(l.arrivedResets, c.entry)
			}
		}
		w.cells, w.head, hasRisen = append(w.cells, news...), s.to, true
	}
	l.writers = l.writers.with(added)
	if hasRisen || len(dead) > 0 {
		l.changes++
	}
	if len(born)+len(dead) > 0 {
		close(l.snapshot.Swap(l.Snapshot().with(born, dead)).outdated)
	}
}

// owe notes a change for all that lack it.
func (l *Ledger) owe(source uint64, note func(*Debts)) {
	for _, d := range l.debts {
		if source == 0 || d.creditor != source {
			note(d)
		}
	}
}
