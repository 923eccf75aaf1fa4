package sendqueue

// ID identifies an update: the record of the subject, or, with an accuser, an accusation. The
// queue does not have the content, so that the newest version always replaces an older one.
type ID struct{ Subject, Accuser uint64 }

// update is an update that waits to be sent.
type update struct {
	ID ID
	// Source is the key of the member that sent it, or 0 for the node's own. It is not
	// sent back.
	Source uint64
	// Sends is how many times it was sent.
	Sends int
	// urgent updates go first, however often they were sent: the node's own leave and
	// refutations.
	urgent bool
	// void marks an update that was replaced or dropped while it was queued.
	void bool
}

// maxSends bounds the levels of the queue. It is above ⌈ln n⌉+4 for any n that fits in
// memory.
const maxSends = 32

// maxExamined limits the updates that are examined for one envelope. Most of them may come
// from its receiver, and do not go back there.
const maxExamined = 256

// maxReusedUpdates is how many freed updates an empty queue keeps for reuse.
const maxReusedUpdates = 64

// Queue orders updates by the number of times that they were sent, least first, and within
// that by age, oldest first (SWIM §4.1). It has no limit of its own: an ID is in it at most
// once.
type Queue struct {
	index map[ID]*update
	// levels[0] holds the urgent, and levels[i+1] those sent i times. Levels are added at their first use.
	levels []sendLevel
	free   []*update
	// slotCount counts the updates on the levels and held ones, void ones included.
	slotCount int
	// held are the updates taken since Begin.
	held []Taken
	// limit is the retransmit limit of records. full is that of accusations and urgent
	// updates, which anti-entropy would not repair.
	limit, full int
	// level is the level of the next update, and examined the number of updates since Begin.
	level, examined int
}

// Taken is an update that Take has returned.
type Taken struct {
	*update
	// IsSent: the caller has sent the update.
	IsSent bool
	// level is the level from which the update was taken. stays: it goes back there.
	level int
	stays bool
}

// sendLevel is a FIFO queue that releases its memory when it empties.
type sendLevel struct {
	queue []*update
	head  int
}

// New returns an empty queue.
func New() Queue {
	return Queue{index: make(map[ID]*update)}
}

// Len returns the number of waiting updates.
func (q *Queue) Len() int { return len(q.index) }

// Has reports whether an update of that ID waits.
func (q *Queue) Has(id ID) bool { return q.index[id] != nil }

// Add queues an update that was not sent yet. It replaces an older one of the same ID.
func (q *Queue) Add(id ID, source uint64, urgent bool) {
	q.Drop(id)
	r := &update{}
	if last := len(q.free) - 1; last >= 0 {
		r, q.free = q.free[last], q.free[:last]
	}
	*r = update{ID: id, Source: source, urgent: urgent}
	q.index[id] = r
	q.push(r)
	q.slotCount++
	if q.slotCount > 2*len(q.index)+64 {
		q.sweep()
	}
}

// sweep removes void updates. Without it they would accumulate on levels that are not
// reached while newer updates wait.
func (q *Queue) sweep() {
	for i := range q.levels {
		level := &q.levels[i]
		kept := level.queue[:0]
		for _, r := range level.queue[level.head:] {
			if r.void {
				q.recycle(r)
			} else {
				kept = append(kept, r)
			}
		}
		clear(level.queue[len(kept):])
		level.queue, level.head = kept, 0
	}
}

// recycle takes back an update that is on no level.
func (q *Queue) recycle(r *update) {
	q.slotCount--
	q.free = append(q.free, r)
}

// NoteDuplicate counts a received duplicate of a waiting update as a send. The more
// peers know an update, the sooner a node stops sending it (Demers et al. 1987, §1.4:
// feedback with a counter).
func (q *Queue) NoteDuplicate(id ID) {
	if r := q.index[id]; r != nil {
		r.Sends++
	}
}

// Drop removes an update.
func (q *Queue) Drop(id ID) {
	if r := q.index[id]; r != nil {
		r.void = true
		delete(q.index, id)
	}
}

// Begin starts the filling of one envelope. Updates that reached their limit are
// removed on the way.
func (q *Queue) Begin(limit, full int) {
	q.limit, q.full, q.level = min(limit, maxSends), min(full, maxSends), 0
	q.examined = 0
}

// Limit returns the limit of the last call of Begin.
func (q *Queue) Limit() int { return q.limit }

// isSpent reports whether an update was sent often enough.
func (q *Queue) isSpent(r *update) bool {
	if r.urgent || r.ID.Accuser != 0 {
		return r.Sends >= q.full
	}
	return r.Sends >= q.limit
}

// Take returns the next update, least sent first. It returns nil if there is none, or after
// maxExamined updates. The update is held until End, and not returned again before.
func (q *Queue) Take() *Taken {
	for ; q.level < len(q.levels); q.level++ {
		for q.examined < maxExamined {
			r := q.levels[q.level].pop()
			if r == nil {
				break
			}
			q.examined++
			switch {
			case r.void:
				q.recycle(r)
			case q.isSpent(r):
				delete(q.index, r.ID)
				q.recycle(r)
			default:
				q.held = append(q.held, Taken{update: r, level: q.level})
				return &q.held[len(q.held)-1]
			}
		}
	}
	return nil
}

// End puts the held updates back: sent ones behind others that were sent as often, the
// rest where they were. After maxExamined updates, the rest goes to the back too, so that
// the next envelope reaches others.
func (q *Queue) End() {
	isCut := q.examined == maxExamined
	for i := len(q.held) - 1; i >= 0; i-- {
		held := &q.held[i]
		// Duplicates that arrived since the last push count as sends.
		held.stays = !held.IsSent && !isCut && held.level == levelOf(held.update)
		if held.stays {
			q.levels[held.level].unpop(held.update)
		}
	}
	for _, held := range q.held {
		if held.stays {
			continue
		}
		if held.IsSent {
			held.Sends++
		}
		if held.void || q.isSpent(held.update) {
			if !held.void {
				delete(q.index, held.ID)
			}
			q.recycle(held.update)
			continue
		}
		q.push(held.update)
	}
	clear(q.held)
	q.held = q.held[:0]
	if len(q.index) == 0 && q.slotCount+len(q.free) > maxReusedUpdates {
		*q = New() // releases the memory of a burst
	}
}

func (q *Queue) push(r *update) {
	if missing := levelOf(r) + 1 - len(q.levels); missing > 0 {
		q.levels = append(q.levels, make([]sendLevel, missing)...)
	}
	level := &q.levels[levelOf(r)]
	if level.head > len(level.queue)/2 {
		level.queue, level.head = append(level.queue[:0], level.queue[level.head:]...), 0
	}
	level.queue = append(level.queue, r)
}

func levelOf(r *update) int {
	if r.urgent {
		return 0
	}
	return 1 + min(r.Sends, maxSends-1)
}

func (l *sendLevel) pop() *update {
	if l.head == len(l.queue) {
		return nil
	}
	r := l.queue[l.head]
	l.queue[l.head] = nil
	l.head++
	return r
}

// unpop puts back the update that pop returned last. There must be no push in between, because push
// removes the free places at the front.
func (l *sendLevel) unpop(r *update) {
	l.head--
	l.queue[l.head] = r
}
