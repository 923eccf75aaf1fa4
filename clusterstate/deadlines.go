package clusterstate

import "container/heap"

// deadlines has the keys of a watch that have an entry with an expiry, each with the time of its next one. The zero value
// is empty.
type deadlines struct {
	queue deadlineQueue
	byKey map[string]*deadline
}

type deadline struct {
	key   string
	at    int64
	index int
}

// set replaces the time of a key. 0 removes the key.
func (d *deadlines) set(key string, at int64) {
	if old := d.byKey[key]; old != nil {
		heap.Remove(&d.queue, old.index)
		delete(d.byKey, key)
	}
	if at == 0 {
		return
	}
	if d.byKey == nil {
		d.byKey = make(map[string]*deadline)
	}
	d.byKey[key] = &deadline{key: key, at: at}
	heap.Push(&d.queue, d.byKey[key])
}

func (d *deadlines) first() (at int64, ok bool) {
	if len(d.queue) == 0 {
		return 0, false
	}
	return d.queue[0].at, true
}

// due removes and returns the keys whose values can differ between two times. If the clock has gone back, these are all.
func (d *deadlines) due(before, now int64) (keys []string) {
	for len(d.queue) > 0 && (d.queue[0].at <= now || now < before) {
		keys = append(keys, d.queue[0].key)
		d.set(d.queue[0].key, 0)
	}
	return keys
}

// deadlineQueue implements heap.Interface.
type deadlineQueue []*deadline

// Len implements heap.Interface.
func (q deadlineQueue) Len() int { return len(q) }

// Less implements heap.Interface.
func (q deadlineQueue) Less(i, j int) bool { return q[i].at < q[j].at }

// Swap implements heap.Interface.
func (q deadlineQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

// Push implements heap.Interface.
func (q *deadlineQueue) Push(x any) {
	x.(*deadline).index = len(*q)
	*q = append(*q, x.(*deadline))
}

// Pop implements heap.Interface.
func (q *deadlineQueue) Pop() any {
	last := len(*q) - 1
	x := (*q)[last]
	(*q)[last], *q = nil, (*q)[:last]
	return x
}
