package ledger

import (
	"cmp"
	"slices"
	"sort"
)

// This file indexes a ledger's entries by their dot: the ID of the process that wrote them, and the sequence number that it
// gave them. Replication works on this index. It compares ranges of dots by their fingerprints, which are sums of hashes
// and so can be updated write by write, and it sends ranges as spans (delta.go).

// writerMemory is the bytes that a writer without entries counts against the memory limit.
const writerMemory = 72

// writer is what a ledger has seen of the writes of one process. Only Ledger.merge changes it.
type writer struct {
	// id is the random ID of the process.
	id uint64
	// head is the highest sequence number seen. All lower numbers have been seen too, so a number up to head without an
	// entry was deleted.
	head uint64
	// cells has the live writes, and deleted writes that compact has not dropped yet, sorted by number.
	cells []cell
	// deleted counts the cells without an entry.
	deleted int
	// sum is the fingerprint of all live writes: the sum of mix(id + number).
	sum uint64
}

// cell is one write in a list that is sorted by sequence number.
type cell struct {
	number uint64
	// entry is the content. In a writer, nil means that the write was deleted. In a span, nil means that the write is live
	// and that the receiver has seen it before.
	entry *Entry
}

// mix hashes a number with the finalizer of SplitMix64. Members compare the results, so it must never change.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// between returns the cells with numbers in (from, to].
func (w *writer) between(from, to uint64) []cell {
	first := sort.Search(len(w.cells), func(i int) bool { return w.cells[i].number > from })
	end := sort.Search(len(w.cells), func(i int) bool { return w.cells[i].number > to })
	return w.cells[first:max(first, end)]
}

// fingerprint returns a hash of the numbers of the live writes in a range.
func (w *writer) fingerprint(from, to uint64) (sum uint64) {
	if from == 0 && to >= w.head {
		return w.sum
	}
	for _, c := range w.between(from, to) {
		if c.entry != nil {
			sum += mix(w.id + c.number)
		}
	}
	return sum
}

// spanContent selects what a span says about its live writes.
type spanContent uint8

const (
	// numbersOnly is for a receiver that has seen the writes, and only needs to learn which are deleted.
	numbersOnly spanContent = iota
	// withEntries is for a receiver to which the writes are new.
	withEntries
)

// span returns the live writes in (from, to] as an element of a delta.
func (w *writer) span(from, to uint64, content spanContent) span {
	cells := w.between(from, to)
	s := span{writer: w.id, from: from, to: to, live: make([]cell, 0, len(cells))}
	for _, c := range cells {
		if c.entry == nil {
			continue
		}
		if content == numbersOnly {
			c.entry = nil
		}
		s.live = append(s.live, c)
	}
	return s
}

// eachDeletedBy calls visit with each live cell that s deletes: the cell is in the range of s, but s does not list it.
func (w *writer) eachDeletedBy(s *span, visit func(*cell)) {
	cells := w.between(s.from, s.to)
	live := s.live
	for i := range cells {
		for len(live) > 0 && live[0].number < cells[i].number {
			live = live[1:]
		}
		isListed := len(live) > 0 && live[0].number == cells[i].number
		if cells[i].entry != nil && !isListed {
			visit(&cells[i])
		}
	}
}

// delete drops the entry of a live cell. The cell stays until compact, so that a deletion does not shift the slice.
func (w *writer) delete(c *cell) {
	c.entry = nil
	w.deleted++
	w.sum -= mix(w.id + c.number)
}

// compact drops the deleted cells once they are more than a quarter of all cells.
func (w *writer) compact() {
	if w.deleted > len(w.cells)/4 {
		w.cells = append([]cell(nil), slices.DeleteFunc(w.cells, func(c cell) bool { return c.entry == nil })...)
		w.deleted = 0
	}
}

// writerList is sorted by ID.
type writerList []*writer

func (l writerList) search(id uint64) (int, bool) {
	return slices.BinarySearchFunc(l, id, func(w *writer, id uint64) int { return cmp.Compare(w.id, id) })
}

// find returns the writer with an ID. For an unknown ID it returns a new writer with head 0, without adding it to l.
func (l writerList) find(id uint64) *writer {
	if i, ok := l.search(id); ok {
		return l[i]
	}
	return &writer{id: id}
}

// between returns the writers with IDs from first to last.
func (l writerList) between(first, last uint64) writerList {
	from, _ := l.search(first)
	to, hasLast := l.search(last)
	if hasLast {
		to++
	}
	return l[from:max(from, to)]
}

// fingerprint returns a hash of the heads and the live writes.
func (l writerList) fingerprint() (sum uint64) {
	for _, w := range l {
		sum += mix(mix(w.id)^w.head) + w.sum
	}
	return sum
}

// with merges added, which must be sorted and new, into l. It works from the back, so each element moves at most once.
func (l writerList) with(added writerList) writerList {
	end := len(l)
	l = append(l, added...)
	for i := len(added) - 1; i >= 0; i-- {
		at, _ := l[:end].search(added[i].id)
		copy(l[at+i+1:], l[at:end])
		l[at+i] = added[i]
		end = at
	}
	return l
}
