package sim

import "github.com/hearsay-gossip/hearsay/membership"

// agenda orders entries by the instant at which they are due. It is a binary heap whose entries know their
// place, so that their instant can change. It does not use container/heap, whose interface makes it
// several times slower.
type agenda[T any] []*entry[T]

// entry is a value that is due at an instant, such as the next step of a node.
type entry[T any] struct {
	due membership.Instant
	// order decides between the entries of one instant.
	order uint64
	// place is the index in the heap, while the entry is there.
	place int
	value T
}

// next returns the earliest instant, or Never.
func (a agenda[T]) next() membership.Instant {
	if len(a) == 0 {
		return membership.Never
	}
	return a[0].due
}

// pop removes the earliest entry, and returns its value.
func (a *agenda[T]) pop() T {
	heap, last := *a, len(*a)-1
	first := heap[0]
	heap.swap(0, last)
	heap[last] = nil
	*a = heap[:last]
	a.fix(0)
	return first.value
}

// set adds an entry, or moves it to another instant. An entry with the instant Never is never due.
func (a *agenda[T]) set(e *entry[T], due membership.Instant) {
	e.due = due
	if e.place >= len(*a) || (*a)[e.place] != e {
		e.place = len(*a)
		*a = append(*a, e)
	}
	a.fix(e.place)
}

func (e *entry[T]) before(other *entry[T]) bool {
	return e.due < other.due || e.due == other.due && e.order < other.order
}

func (a agenda[T]) swap(i, j int) {
	a[i], a[j] = a[j], a[i]
	a[i].place, a[j].place = i, j
}

// fix restores the heap order after the instant at place i has changed.
func (a agenda[T]) fix(i int) {
	for i > 0 && a[i].before(a[(i-1)/2]) {
		a.swap(i, (i-1)/2)
		i = (i - 1) / 2
	}
	for {
		child := 2*i + 1
		if child >= len(a) {
			return
		}
		if right := child + 1; right < len(a) && a[right].before(a[child]) {
			child = right
		}
		if !a[child].before(a[i]) {
			return
		}
		a.swap(i, child)
		i = child
	}
}
