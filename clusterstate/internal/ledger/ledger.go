package ledger

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync/atomic"
)

// Ledger is one process's replica of the cluster state, a delta CRDT. Each process is a writer with a random ID, and
// numbers its writes. For each writer, the ledger has the head (the highest sequence number seen) and the live entries. A
// number up to the head without an entry was deleted. doc.go has the whole model.
//
// Local writes, other members and the file all change the ledger through merge. clusterstate.Store owns the ledger and
// calls it under its lock; only Snapshot is safe for concurrent use.
type Ledger struct {
	// IsLoaded is true once the ledger has the existing state of the cluster. A delta from a loaded ledger sets it, and so
	// does the store if it is the first in the cluster.
	IsLoaded bool
	// IsClosing is set by the store when it begins to close. Requests to peers carry it.
	IsClosing bool

	// id is the writer ID of local writes. It is never 0, and only Renew changes it.
	id uint64
	// newID returns a random number for the next id.
	newID func() uint64
	// memory is the bytes that all live entries and all writers take.
	memory int
	// limit bounds memory. Local writes may raise memory to limit, and deltas from peers to twice as much.
	limit int
	// sizes is defaultSizes, except in tests.
	sizes sizes

	// writers has the live entries by writer and sequence number, for replication. Merges never remove a writer.
	writers writerList
	// snapshot has the same entries by key, for reads. It is never nil.
	snapshot atomic.Pointer[Snapshot]
	// version counts the changes of the ledger. It has a meaning only in this process.
	version uint64

	// transfers counts the deltas that all links have begun to send, and so gives each a unique number.
	transfers uint64
	// backlogs track what each peer, and the file, still lack.
	backlogs []*Backlog
	// receiver is the state of the transfers from peers.
	receiver receiver
	// arrivedResets has the resets of counters (counter_tally.go) that peers have sent since the last FoldResets.
	arrivedResets []*Entry
}

// sizes tune replication (link.go). They affect its cost but not its result, so tests make them small to reach every path.
type sizes struct {
	// pageBytes is the size at which a page of a delta is full. The last entry may exceed it.
	pageBytes int
	// smallBytes is the largest delta that a link sends without asking the receiver for permission.
	smallBytes int
	// fanout is the number of subranges into which a link divides a range that differs from the peer's.
	fanout int
	// leafCells is the number of writes up to which such a range is sent instead of being divided.
	leafCells int
	// questions is the most ranges that one request compares.
	questions int
	// deletionRanges is the most ranges with deletions that a backlog keeps for one writer.
	deletionRanges int
}

// maxQuestions is the most ranges that a request may have.
const maxQuestions = 2048

var defaultSizes = sizes{
	pageBytes:      188 << 10, // a page with the largest entry at its end still fits a call
	smallBytes:     900,
	fanout:         16,
	leafCells:      64,
	questions:      maxQuestions,
	deletionRanges: 4096,
}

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

// Renew gives the process a new writer ID. That is needed if it may have been restored from a memory snapshot, because the
// original process may have used the next sequence numbers. What peers believe this process to have may be wrong too; the
// new ID makes their links start over.
func (l *Ledger) Renew() {
	l.id = max(l.newID(), 1)
	l.receiver = receiver{}
}

// ID returns the present writer ID of the process. It is never 0.
func (l *Ledger) ID() uint64 { return l.id }

// Snapshot returns the present entries.
func (l *Ledger) Snapshot() *Snapshot { return l.snapshot.Load() }

// Head returns the highest sequence number that the ledger has seen from a writer, or 0 for an unknown writer.
func (l *Ledger) Head(writer uint64) uint64 { return l.writers.find(writer).head }

// Memory returns the bytes that the entries and the writers take.
func (l *Ledger) Memory() int { return l.memory }

// EncodedBytes estimates the size of the whole state in a file.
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

// OldestStamp returns the time of the oldest live write in milliseconds since 1970, or 0. It looks only at the first live
// entry of each writer.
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
	l.writers = nil
	l.memory = 0
	l.version++
	l.publish(&Snapshot{outdated: make(chan struct{})})
}

// Version returns a number that rises with each change. Versions of different ledgers cannot be compared.
func (l *Ledger) Version() uint64 { return l.version }

// Fingerprint returns a hash that is equal for ledgers that have seen the same writes and deletions.
func (l *Ledger) Fingerprint() uint64 { return l.writers.fingerprint() }

// Everything returns the delta that makes an empty ledger equal to this one.
func (l *Ledger) Everything() Delta {
	delta := make(Delta, len(l.writers))
	for i, w := range l.writers {
		delta[i] = w.span(0, w.head, withEntries)
	}
	return delta
}

// Load merges a delta that was read from a file. It ignores the memory limit.
func (l *Ledger) Load(delta Delta) error {
	if _, err := l.growth(delta); err != nil {
		return err
	}
	l.merge(delta, 0)
	return nil
}

var errGap = errors.New("a delta builds on writes that are missing")

// growth returns the bytes by which merging a delta would raise the memory, which can be negative. It fails if the delta
// skips writes that the ledger has not seen: a raised head would make them look deleted.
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
		w.eachDeletedBy(s, func(c *cell) { bytes -= c.entry.memory() })
		head = max(head, s.to)
	}
	return bytes, nil
}

// merge applies a delta, which must pass the check of growth. For each span, it deletes the known entries that the span
// does not list, and adds the entries above the writer's head. Readers see the whole delta at once, in one new snapshot.
// source is the writer ID of the peer that sent the delta, or 0 for a local change.
func (l *Ledger) merge(delta Delta, source uint64) {
	var w *writer
	var added writerList
	var created, deleted []*Entry
	hasRisen := false
	for i := range delta {
		s := &delta[i]
		if w == nil || w.id != s.writer {
			w = l.writers.find(s.writer)
			if w.head == 0 {
				added = append(added, w)
				l.memory += writerMemory
			}
		}
		w.eachDeletedBy(s, func(c *cell) {
			l.updateBacklogs(source, func(b *Backlog) { b.addDeletions(w, c.number-1, c.number) })
			deleted = append(deleted, c.entry)
			l.memory -= c.entry.memory()
			w.delete(c)
		})
		w.compact()
		if s.to <= w.head {
			continue
		}
		// This must precede the rise of the head: it records the old head as what the peers have.
		l.updateBacklogs(source, func(b *Backlog) { b.forWriter(w) })
		unseen := s.above(w.head)
		for _, c := range unseen {
			created = append(created, c.entry)
			l.memory += c.entry.memory()
			w.sum += mix(w.id + c.number)
			if source != 0 && c.entry.IsReset() {
				l.arrivedResets = append(l.arrivedResets, c.entry)
			}
		}
		w.cells = append(w.cells, unseen...)
		w.head = s.to
		hasRisen = true
	}
	l.writers = l.writers.with(added)
	if hasRisen || len(deleted) > 0 {
		l.version++
	}
	if len(created)+len(deleted) > 0 {
		l.publish(l.Snapshot().with(created, deleted))
	}
}

// publish shows readers a new snapshot, and wakes the watchers of the previous snapshot.
func (l *Ledger) publish(next *Snapshot) {
	previous := l.snapshot.Swap(next)
	close(previous.outdated)
}

// updateBacklogs calls note with the backlog of each peer except source, which has the change already.
func (l *Ledger) updateBacklogs(source uint64, note func(*Backlog)) {
	for _, b := range l.backlogs {
		if source == 0 || b.peerID != source {
			note(b)
		}
	}
}
