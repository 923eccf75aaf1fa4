package membership

import (
	"cmp"
	"container/heap"
	"slices"
)

// gapQueue has the members with incomplete state. It is a heap, in the order of their next requests. Owners decide
// between equal times, so that the order is deterministic.
type gapQueue struct {
	byOwner map[uint64]*stateGap
	heap    []*stateGap
}

// schedule sets the time of the next request.
func (q *gapQueue) schedule(gap *stateGap, at Instant) {
	gap.nextAt = at
	heap.Fix(q, gap.index)
}

func (q *gapQueue) Len() int { return len(q.heap) }

func (q *gapQueue) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(q.heap[i].nextAt, q.heap[j].nextAt), cmp.Compare(q.heap[i].owner, q.heap[j].owner)) < 0
}

func (q *gapQueue) Swap(i, j int) {
	q.heap[i], q.heap[j] = q.heap[j], q.heap[i]
	q.heap[i].index, q.heap[j].index = i, j
}

// Push adds a gap to the end.
func (q *gapQueue) Push(value any) {
	gap := value.(*stateGap)
	gap.index, q.byOwner[gap.owner] = len(q.heap), gap
	q.heap = append(q.heap, gap)
}

// Pop removes the last gap.
func (q *gapQueue) Pop() any {
	last := len(q.heap) - 1
	gap := q.heap[last]
	q.heap = slices.Delete(q.heap, last, last+1)
	delete(q.byOwner, gap.owner)
	if last == 0 && cap(q.heap) > maxReusedCap { // a join leaves room for all members
		q.heap, q.byOwner = nil, make(map[uint64]*stateGap)
	}
	return gap
}
