package mesh

import (
	"math/bits"
	"sync"
	"time"
)

// entry is an encoded envelope in a queue.
type entry struct {
	payload  *[]byte // from NewPayload
	queued   time.Time
	expect   string // ID of the expected node; empty for any
	isCall   bool   // the envelope has messages of calls
	isBulk   bool   // it waits behind the large envelopes of calls, whatever its size
	isAnswer bool   // no envelope will answer it
	isJoin   bool   // the envelope asks a seed to admit this node
	isSearch bool   // it is the Join of a member, which looks for a seed that may have restarted
}

// queue is the bounded queue of one peer, oldest entry first.
type queue struct {
	entries []entry // entries[head:] are in the queue
	head    int
	bytes   int
	// bulkCount and bulkBytes are the part of the entries with isBulk, which have a bound of their own.
	bulkCount, bulkBytes int
}

func (q *queue) len() int { return len(q.entries) - q.head }

// fits reports whether an entry of the given size is within the bounds. An empty
// queue accepts every size: otherwise an envelope above maxBytes could never be
// sent.
func (q *queue) fits(size, maxEntries, maxBytes int) bool {
	count := q.len() - q.bulkCount
	return count == 0 || (count < maxEntries && q.bytes-q.bulkBytes+size <= maxBytes)
}

// account adds an entry to the sums, or with sign -1 removes it.
func (q *queue) account(e entry, sign int) {
	q.bytes += sign * len(*e.payload)
	if e.isBulk {
		q.bulkCount += sign
		q.bulkBytes += sign * len(*e.payload)
	}
}

func (q *queue) push(e entry) {
	if q.head > 0 && len(q.entries) == cap(q.entries) {
		kept := copy(q.entries, q.entries[q.head:])
		clear(q.entries[kept:])
		q.entries, q.head = q.entries[:kept], 0
	}
	q.entries = append(q.entries, e)
	q.account(e, 1)
}

// pushFront returns an entry of pop to the front.
func (q *queue) pushFront(e entry) {
	q.account(e, 1)
	if q.head > 0 {
		q.head--
		q.entries[q.head] = e
		return
	}
	q.entries = append(q.entries, entry{})
	copy(q.entries[1:], q.entries)
	q.entries[0] = e
}

// first returns the oldest entry without removing it, or nil.
func (q *queue) first() *entry {
	if q.len() == 0 {
		return nil
	}
	return &q.entries[q.head]
}

// pop removes and returns the oldest entry. The queue must not be empty.
func (q *queue) pop() entry {
	e := q.entries[q.head]
	q.entries[q.head] = entry{}
	q.head++
	q.account(e, -1)
	if q.head == len(q.entries) {
		q.entries, q.head = q.entries[:0], 0
		if cap(q.entries) > maxRetainedEntries {
			q.entries = nil
		}
	}
	return e
}

// maxRetainedEntries is the largest capacity that an empty queue keeps.
const maxRetainedEntries = 8

// payloads has a pool of buffers for each power of two, so that a small envelope never occupies a large buffer.
var payloads [bits.UintSize]sync.Pool

const minPayloadBytes = 256

// NewPayload returns an empty buffer whose capacity is the least power of two that fits size.
func NewPayload(size int) *[]byte {
	class := bits.Len(uint(max(size, minPayloadBytes) - 1))
	if buffer, ok := payloads[class].Get().(*[]byte); ok {
		return buffer
	}
	return new(make([]byte, 0, 1<<class))
}

// FreePayload gives up a buffer of NewPayload.
func FreePayload(buffer *[]byte) {
	*buffer = (*buffer)[:0]
	payloads[bits.Len(uint(cap(*buffer)))-1].Put(buffer)
}
