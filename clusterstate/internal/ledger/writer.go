package ledger

import (
	"cmp"
	"slices"
	"sort"
)

// writerMemory is the memory of a writer without entries.
const writerMemory = 72

// writer has the writes of one process. A number up to head that has no entry is dead.
type writer struct {
	id, head uint64
	// cells is sorted by number. dead counts its elements without an entry.
	cells []cell
	dead  int
	// sum is the fingerprint of all live writes.
	sum uint64
}

// cell is one write. In a writer, the entry is nil after its end. In a span, it is nil if the receiver has seen it.
type cell struct {
	number uint64
	entry  *Entry
}

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// between returns the cells with numbers above from, up to to.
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

// span describes a range of writes.
func (w *writer) span(from, to uint64, withEntries bool) span {
	cells := w.between(from, to)
	s := span{writer: w.id, from: from, to: to, live: make([]cell, 0, len(cells))}
	for _, c := range cells {
		if c.entry == nil {
			continue
		}
		if !withEntries {
			c.entry = nil
		}
		s.live = append(s.live, c)
	}
	return s
}

// endedBy calls end with each live cell that is dead in a span.
func (w *writer) endedBy(s *span, end func(*cell)) {
	cells, live := w.between(s.from, s.to), s.live
	for i := range cells {
		for len(live) > 0 && live[0].number < cells[i].number {
			live = live[1:]
		}
		if cells[i].entry != nil && (len(live) == 0 || live[0].number != cells[i].number) {
			end(&cells[i])
		}
	}
}

func (w *writer) end(c *cell) {
	c.entry, w.dead, w.sum = nil, w.dead+1, w.sum-mix(w.id+c.number)
}

// compact drops the dead cells if they are a quarter of all.
func (w *writer) compact() {
	if w.dead > len(w.cells)/4 {
		w.cells, w.dead = append([]cell(nil), slices.DeleteFunc(w.cells, func(c cell) bool { return c.entry == nil })...), 0
	}
}

// writerList is sorted by ID.
type writerList []*writer

func (l writerList) search(id uint64) (int, bool) {
	return slices.BinarySearchFunc(l, id, func(w *writer, id uint64) int { return cmp.Compare(w.id, id) })
}

// find returns a writer. An unknown one has the head 0, and is not in the list.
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

// with adds other writers.
func (l writerList) with(added writerList) writerList {
	end := len(l)
	l = append(l, added...)
	for i := len(added) - 1; i >= 0; i-- {
		at, _ := l[:end].search(added[i].id)
		copy(l[at+i+1:], l[at:end])
		l[at+i], end = added[i], at
	}
	return l
}
