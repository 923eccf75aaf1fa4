package ledger

import (
	"cmp"
	"maps"
	"slices"
)

// Backlog tracks which changes of a ledger one peer may lack. The peer is another member (see Link) or the store's file.
// Ledger.merge adds each change to the backlogs, and Take turns a backlog into a delta.
//
// Each writer (process) numbers its writes, and its head is the highest sequence number seen. A backlog holds only ranges
// of these numbers and no entries. So a slow peer fills no queue, and a key that changes a thousand times between two calls
// of Take is sent once.
type Backlog struct {
	ledger *Ledger
	// peerID is the writer ID of the peer, or 0 for a file. Changes that came from the peer are not added.
	peerID uint64
	// byWriter has what the peer lacks, by writer ID. A writer without an element is up to date.
	byWriter map[uint64]*writerBacklog
}

// writerBacklog is what a peer lacks of the writes of one writer.
type writerBacklog struct {
	// peerHead is the sequence number up to which the peer has seen the writes. It needs all later writes.
	peerHead uint64
	// deletions has ranges in which the peer may still hold entries that this ledger has deleted. They are not sorted, and
	// may overlap.
	deletions []numberRange
}

// numberRange is the interval (from, to] of one writer's sequence numbers.
type numberRange struct {
	from uint64 // exclusive
	to   uint64 // inclusive
}

// NewBacklog returns an empty backlog that collects every later change of the ledger, until it is closed.
func (l *Ledger) NewBacklog() *Backlog {
	b := &Backlog{ledger: l}
	l.backlogs = append(l.backlogs, b)
	return b
}

// Close stops collecting changes.
func (b *Backlog) Close() {
	b.ledger.backlogs = slices.DeleteFunc(b.ledger.backlogs, func(other *Backlog) bool { return other == b })
}

// IsEmpty reports whether there is nothing to send.
func (b *Backlog) IsEmpty() bool { return len(b.byWriter) == 0 }

// forWriter returns the backlog of w, and creates it if needed. A new backlog assumes that the peer has everything up to
// the present head of w. So calling forWriter just before that head rises marks the new writes as pending.
func (b *Backlog) forWriter(w *writer) *writerBacklog {
	pending := b.byWriter[w.id]
	if pending == nil {
		if b.byWriter == nil {
			b.byWriter = make(map[uint64]*writerBacklog)
		}
		pending = &writerBacklog{peerHead: w.head}
		b.byWriter[w.id] = pending
	}
	return pending
}

// addDeletions notes that the range (from, to] of w has deletions that the peer may lack. To bound the memory, too many
// ranges are replaced by one that covers the whole writer.
func (b *Backlog) addDeletions(w *writer, from, to uint64) {
	pending := b.forWriter(w)
	if from >= pending.peerHead {
		return // Take sends the full state of this range anyway
	}
	pending.deletions = append(pending.deletions, numberRange{from, to})
	if len(pending.deletions) > b.ledger.sizes.deletionRanges {
		pending.deletions = []numberRange{{0, w.head}}
	}
}

// writers returns the sorted IDs of the writers with pending changes.
func (b *Backlog) writers() []uint64 { return slices.Sorted(maps.Keys(b.byWriter)) }

// Take empties the backlog into a delta. After merging that delta, the peer has all that the ledger has now.
func (b *Backlog) Take() (delta Delta) {
	for _, id := range b.writers() {
		w := b.ledger.writers.find(id)
		pending := b.byWriter[id]
		for _, r := range pending.joinedDeletions() {
			delta = append(delta, w.span(r.from, r.to, numbersOnly))
		}
		if pending.peerHead < w.head {
			delta = append(delta, w.span(pending.peerHead, w.head, withEntries))
		}
	}
	b.byWriter = nil
	return delta
}

// Borrow is Take for a delta that may be lost, as when a write to the file fails. In that case, call putBack to make the
// ranges of the delta pending again.
func (b *Backlog) Borrow() (delta Delta, putBack func()) {
	before := b.byWriter
	return b.Take(), func() {
		for id, old := range before {
			w := b.ledger.writers.find(id)
			b.forWriter(w).peerHead = old.peerHead
			for _, r := range old.deletions {
				b.addDeletions(w, r.from, r.to)
			}
		}
	}
}

// AddEverything makes the whole ledger pending, for a peer that has lost its data.
func (b *Backlog) AddEverything() {
	for _, w := range b.ledger.writers {
		b.forWriter(w).peerHead = 0
	}
}

// joinedDeletions returns the ranges of deletions in the form that a delta requires: sorted, cut off at peerHead, and
// joined where they touch or overlap.
func (b *writerBacklog) joinedDeletions() (joined []numberRange) {
	slices.SortFunc(b.deletions, func(a, b numberRange) int { return cmp.Compare(a.from, b.from) })
	for _, r := range b.deletions {
		r.to = min(r.to, b.peerHead)
		if last := len(joined) - 1; last >= 0 && r.from <= joined[last].to {
			joined[last].to = max(joined[last].to, r.to)
		} else if r.from < r.to {
			joined = append(joined, r)
		}
	}
	return joined
}

// exceeds estimates whether the new writes in the backlog take more than the given bytes in a delta.
func (b *Backlog) exceeds(bytes int) bool {
	const spanBytes = 16 // estimate for an encoded span without its entries
	for id, pending := range b.byWriter {
		w := b.ledger.writers.find(id)
		if pending.peerHead < w.head {
			bytes -= spanBytes
		}
		for _, c := range w.between(pending.peerHead, w.head) {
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
