package ledger

import (
	"iter"
	"slices"
	"sync"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file has the arithmetic that lets a counter be removed while other members add to it. Readers use it through
// Amounts, and counter.go has the writes.
//
// A counter has one entry for each writer (process), the subtotal, which each addition of that writer replaces. The schema
// calls it a part. Deleting the subtotals is not enough to remove a counter. Suppose that A has added 5, and B deletes that
// subtotal while A adds 1. A's new subtotal of 6 survives, but the counter should be 1. Therefore:
//
//   - A run is the series of additions by one writer to one counter, until the writer learns that its subtotal was deleted.
//     The subtotal records their count and total.
//   - A removal leaves a reset for each subtotal of another writer: an entry with the count and total that it has seen of
//     the run.
//   - Readers subtract only the furthest reset of each run, the reset with the highest count. So concurrent removals
//     subtract nothing twice. The run's writer later folds the reset into its subtotal, and deletes the reset.
//   - When a process closes, another process adds the whole run to its own run, which is called the heir. The subtotal
//     keeps a record of the inherited run, because a concurrent removal still names that run in its reset.

// run is one element of a tally. clusterstate.proto documents its fields.
type run = clusterstatev1.Run

// runID identifies a run by its first write.
type runID struct {
	// writer is the ID of the process that made the additions.
	writer uint64
	// first is the sequence number of the first write of the run.
	first uint64
}

func idOf(r *run) runID { return runID{r.Writer, r.First} }

// tally lists the runs of a subtotal. Element 0 is the run of the subtotal's writer, whose Count and Total include all
// inherited additions. The other elements are the records of inherited runs. They form a tree: Heir is the index of an
// earlier element, and InheritedAt was the Count of that element just after the inheritance.
type tally []run

// maxRuns limits the length of a tally, because each addition sends the whole tally to all members.
const maxRuns = 32

// tallyReader decodes the tallies of one counter. Readers are pooled, so that reading a counter does not allocate.
type tallyReader struct {
	// resets has the furthest reset of each run. readResets fills it.
	resets map[runID]additions
	// buffer is a copy of the entry that was decoded last.
	buffer []byte
	// decoded is the tally of that entry.
	decoded clusterstatev1.Tally
}

// additions summarises a series of additions.
type additions struct {
	// count is the number of additions. It tells a counter with the sum 0 from a removed counter.
	count uint64
	// total is the sum of their amounts.
	total int64
}

var tallyReaders = sync.Pool{New: func() any { return &tallyReader{resets: map[runID]additions{}} }}

// readResets returns a reader that knows the resets among slots, the entries of a counter. slots may be nil if the caller
// does not use the method read. Put the reader back into tallyReaders afterwards.
func readResets(slots []Slot) *tallyReader {
	reader := tallyReaders.Get().(*tallyReader)
	clear(reader.resets)
	for _, s := range slots {
		if !s.IsReset() {
			continue
		}
		if r := &reader.decode(s.Entry)[0]; r.Count > reader.resets[idOf(r)].count {
			reader.resets[idOf(r)] = additions{r.Count, r.Total}
		}
	}
	return reader
}

// decode returns the tally of a subtotal or reset, which is valid until the next call. An entry without a valid tally
// counts as a run of one addition.
func (reader *tallyReader) decode(e *Entry) tally {
	reader.buffer = append(reader.buffer[:0], e.raw...)
	scanned, _ := scanEntry(reader.buffer)
	encoded := reader.buffer[scanned.tally.from:scanned.tally.to]
	budget := wire.TightLimits(len(encoded)).Budget(len(encoded))
	err := reader.decoded.UnmarshalWithin(encoded, &budget)
	if err != nil || !tally(reader.decoded.Runs).isValid() {
		reader.decoded.Runs = append(reader.decoded.Runs[:0], run{First: e.number, Count: 1, Total: e.Amount()})
	}
	if own := &reader.decoded.Runs[0]; own.Writer == 0 {
		own.Writer = e.writer
	}
	return reader.decoded.Runs
}

// runsOfSubtotals returns the set of the runs in all subtotals among slots.
func (reader *tallyReader) runsOfSubtotals(slots []Slot) map[runID]bool {
	runs := map[runID]bool{}
	for _, s := range slots {
		if s.IsSubtotal() {
			for _, r := range reader.decode(s.Entry) {
				runs[idOf(&r)] = true
			}
		}
	}
	return runs
}

// resetsOf yields each reset among slots, with the run to which it applies.
func (reader *tallyReader) resetsOf(slots []Slot) iter.Seq2[*Entry, runID] {
	return func(yield func(*Entry, runID) bool) {
		for _, s := range slots {
			if !s.IsReset() {
				continue
			}
			if !yield(s.Entry, idOf(&reader.decode(s.Entry)[0])) {
				return
			}
		}
	}
}

// isValid reports whether t has an allowed length, and each heir precedes the runs that it has inherited.
func (t tally) isValid() bool {
	for i := 1; i < len(t); i++ {
		if t[i].Heir >= uint32(i) {
			return false
		}
	}
	return len(t) > 0 && len(t) <= maxRuns
}

// read decodes the tally of a subtotal, and enters the reader's resets into its runs. isChanged is true if a reset goes
// further than the subtotal had recorded.
func (reader *tallyReader) read(part *Entry) (t tally, isChanged bool) {
	t = reader.decode(part)
	for i := range t {
		if r, reset := &t[i], reader.resets[idOf(&t[i])]; reset.count > r.ResetCount {
			r.ResetCount = reset.count
			r.ResetTotal = reset.total
			isChanged = true
		}
	}
	return t, isChanged
}

// isCovered reports whether a direct or indirect heir of run i was reset after the inheritance. That reset includes all of
// run i, so the run's own reset must not be subtracted as well.
func (t tally) isCovered(i int) bool {
	for ; i > 0; i = int(t[i].Heir) {
		if t[t[i].Heir].ResetCount >= t[i].InheritedAt {
			return true
		}
	}
	return false
}

// remaining returns the additions that no reset has seen.
func (t tally) remaining() additions {
	p := additions{t[0].Count, t[0].Total}
	for i := range t {
		if !t.isCovered(i) {
			p.count -= min(p.count, t[i].ResetCount)
			p.total -= t[i].ResetTotal
		}
	}
	return p
}

func (t tally) has(id runID) bool {
	return slices.ContainsFunc(t, func(r run) bool { return idOf(&r) == id })
}

// inherit returns t with the runs of other as inherited runs. It modifies both tallies.
func (t tally) inherit(other tally) tally {
	t[0].Count += other[0].Count
	t[0].Total += other[0].Total
	for i := range other {
		other[i].Heir += uint32(len(t))
	}
	other[0].Heir = 0
	other[0].InheritedAt = t[0].Count
	other[0].Count = 0
	other[0].Total = 0
	return append(t, other...)
}

// forget returns t without the records of inherited runs that only a future reset would need. A record stays if its reset
// is being subtracted. It is then attached directly to run 0, because the heirs in between may be dropped.
func (t tally) forget() tally {
	kept := tally{t[0]}
	for i := 1; i < len(t); i++ {
		if r := t[i]; r.ResetCount > 0 && !t.isCovered(i) {
			for r.Heir > 0 {
				heir := &t[r.Heir]
				r.Heir = heir.Heir
				r.InheritedAt = heir.InheritedAt
			}
			kept = append(kept, r)
		}
	}
	return kept
}

// encode returns the encoded tally for a subtotal that gets the given sequence number. It omits what decode can infer from
// the entry, and modifies t.
func (t tally) encode(number uint64) []byte {
	own := &t[0]
	// First is 0 until a run is stored for the first time.
	if own.First == 0 && len(t) == 1 {
		return nil // the first addition
	}
	own.Writer = 0
	if own.First == 0 {
		own.First = number
	}
	return (&clusterstatev1.Tally{Runs: t}).AppendTo(nil)
}

// Amounts calls yield with each value and subtotal among slots, the entries of one key. For a subtotal, amount is what
// remains after resets; for a value it has no meaning. A subtotal whose additions are all cancelled is skipped. Amounts
// does not allocate.
func Amounts(slots []Slot, yield func(e *Entry, amount int64)) {
	var reader *tallyReader
	if slices.ContainsFunc(slots, Slot.IsReset) {
		reader = readResets(slots)
		defer tallyReaders.Put(reader)
	}
	for _, s := range slots {
		switch {
		case s.IsReset():
			// A reset only lowers the amount of a subtotal.
		case reader == nil || !s.IsSubtotal():
			yield(s.Entry, s.Amount())
		default:
			t, _ := reader.read(s.Entry)
			if left := t.remaining(); left.count > 0 {
				yield(s.Entry, left.total)
			}
		}
	}
}
