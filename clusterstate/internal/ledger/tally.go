package ledger

import (
	"iter"
	"slices"
	"sync"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// A counter has one part for each writer, which each addition replaces. Ending the parts would not reset it: a concurrent addition
// brings its writer's whole amount back. So a removal also says how much it has seen.
//
// A run is the additions of one writer to one key, until it learns that its part has ended. The part has their number and total.
// For each part of another writer, a removal leaves a reset entry with that number and total. Readers subtract the furthest reset of
// each run, so concurrent removals subtract nothing twice. The writer moves the reset into its part, and ends the entry.
//
// An heir adds a whole run to its own. It keeps a record of it, for the removals that have not seen the inheritance.

// run is one element of a tally.
type run = clusterstatev1.Run

// runID identifies a run.
type runID struct{ writer, first uint64 }

func idOf(r *run) runID { return runID{r.Writer, r.First} }

// tally has the run of a part, and then those that it has inherited, each after its heir.
type tally []run

// maxRuns limits the size of a part, which each addition sends.
const maxRuns = 32

// tallyReader reads the entries of a key. It reuses its memory.
type tallyReader struct {
	// resets has the furthest reset of each run.
	resets  map[runID]progress
	buffer  []byte
	decoded clusterstatev1.Tally
}

// progress is the number and the total of some additions.
type progress struct {
	count uint64
	total int64
}

var tallyReaders = sync.Pool{New: func() any { return &tallyReader{resets: map[runID]progress{}} }}

// readResets reads the resets of a key. Put the result back into tallyReaders.
func readResets(slots []Slot) *tallyReader {
	c := tallyReaders.Get().(*tallyReader)
	clear(c.resets)
	for _, s := range slots {
		if !s.IsReset() {
			continue
		}
		if r := &c.decode(s.Entry)[0]; r.Count > c.resets[idOf(r)].count {
			c.resets[idOf(r)] = progress{r.Count, r.Total}
		}
	}
	return c
}

// decode returns the tally of a part or a reset, which is valid until the next call. A part without one is a run of one addition.
func (c *tallyReader) decode(e *Entry) tally {
	c.buffer = append(c.buffer[:0], e.raw...)
	parts, _ := scanEntry(c.buffer)
	if c.decoded.Unmarshal(c.buffer[parts.tally.from:parts.tally.to]) != nil || !tally(c.decoded.Runs).isValid() {
		c.decoded.Runs = append(c.decoded.Runs[:0], run{First: e.number, Count: 1, Total: e.Part()})
	}
	if own := &c.decoded.Runs[0]; own.Writer == 0 {
		own.Writer = e.writer
	}
	return c.decoded.Runs
}

// runsOfParts returns the runs that the parts of a key include.
func (c *tallyReader) runsOfParts(slots []Slot) map[runID]bool {
	runs := map[runID]bool{}
	for _, s := range slots {
		if s.IsPart() {
			for _, r := range c.decode(s.Entry) {
				runs[idOf(&r)] = true
			}
		}
	}
	return runs
}

// resetsOf yields the resets of a key with their runs.
func (c *tallyReader) resetsOf(slots []Slot) iter.Seq2[*Entry, runID] {
	return func(yield func(*Entry, runID) bool) {
		for _, s := range slots {
			if s.IsReset() && !yield(s.Entry, idOf(&c.decode(s.Entry)[0])) {
				return
			}
		}
	}
}

func (t tally) isValid() bool {
	for i := 1; i < len(t); i++ {
		if t[i].Heir >= uint32(i) {
			return false
		}
	}
	return len(t) > 0 && len(t) <= maxRuns
}

// read is decode for a part, with the resets of its key. It reports whether they have changed the tally.
func (c *tallyReader) read(part *Entry) (t tally, isChanged bool) {
	t = c.decode(part)
	for i := range t {
		if r, reset := &t[i], c.resets[idOf(&t[i])]; reset.count > r.ResetCount {
			r.ResetCount, r.ResetTotal, isChanged = reset.count, reset.total, true
		}
	}
	return t, isChanged
}

// isCovered reports whether the reset of an heir includes all of a run.
func (t tally) isCovered(i int) bool {
	for ; i > 0; i = int(t[i].Heir) {
		if t[t[i].Heir].ResetCount >= t[i].InheritedAt {
			return true
		}
	}
	return false
}

// remaining returns the additions that no reset has seen.
func (t tally) remaining() progress {
	p := progress{t[0].Count, t[0].Total}
	for i := range t {
		if !t.isCovered(i) {
			p.count, p.total = p.count-min(p.count, t[i].ResetCount), p.total-t[i].ResetTotal
		}
	}
	return p
}

func (t tally) has(id runID) bool {
	return slices.ContainsFunc(t, func(r run) bool { return idOf(&r) == id })
}

// inherit adds the tally of another part, and changes that.
func (t tally) inherit(other tally) tally {
	t[0].Count, t[0].Total = t[0].Count+other[0].Count, t[0].Total+other[0].Total
	for i := range other {
		other[i].Heir += uint32(len(t))
	}
	other[0].Heir, other[0].InheritedAt, other[0].Count, other[0].Total = 0, t[0].Count, 0, 0
	return append(t, other...)
}

// forget drops the records that only a reset which is still on its way would need.
func (t tally) forget() tally {
	kept := tally{t[0]}
	for i := 1; i < len(t); i++ {
		if r := t[i]; r.ResetCount > 0 && !t.isCovered(i) {
			for r.Heir > 0 {
				r.Heir, r.InheritedAt = t[r.Heir].Heir, t[r.Heir].InheritedAt
			}
			kept = append(kept, r)
		}
	}
	return kept
}

// encode returns the bytes for the part with a number.
func (t tally) encode(number uint64) []byte {
	own := &t[0]
	if own.First == 0 && len(t) == 1 {
		return nil // the first addition
	}
	own.Writer = 0
	if own.First == 0 {
		own.First = number
	}
	return (&clusterstatev1.Tally{Runs: t}).AppendTo(nil)
}

// Amounts calls yield with each entry of a key that counts, and with its amount if it is a part. Resets do not count, nor do parts
// of which they leave nothing. It does not allocate.
func Amounts(slots []Slot, yield func(e *Entry, amount int64)) {
	var c *tallyReader
	if slices.ContainsFunc(slots, Slot.IsReset) {
		c = readResets(slots)
		defer tallyReaders.Put(c)
	}
	for _, s := range slots {
		switch {
		case s.IsReset():
		case c == nil || !s.IsPart():
			yield(s.Entry, s.Part())
		default:
			t, _ := c.read(s.Entry)
			if left := t.remaining(); left.count > 0 {
				yield(s.Entry, left.total)
			}
		}
	}
}
