package udp

import (
	"net/netip"
	"sync"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/spare"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

const (
	// spareWindow is the number of batches after which an unused spare datagram is
	// released.
	spareWindow = 16
	// minSpare is the number of spare datagrams that are never released: a probe and an ack.
	minSpare = 2
	// initialBytes is the capacity of a new datagram. It is enough for the probes
	// and acks of an idle cluster.
	initialBytes = 256
	// initialPieceBytes is the same for ClassBulk. It is enough for all but jumbo frames.
	initialPieceBytes = 1536
	// maxSpareBytes is the largest capacity of a datagram that the queue keeps for reuse.
	maxSpareBytes = 2048
)

// datagram is a datagram in a sendQueue.
type datagram struct {
	socket.Datagram
	class transport.Class
	// isFinished is set once Bytes is ready for the wire.
	isFinished bool
	next       *datagram
}

// sparePieces holds the spare datagrams for ClassBulk. The spare list of a queue would
// release them during the small datagrams between two bursts. Here they stay until the
// garbage collector finds them unused.
var sparePieces = sync.Pool{New: func() any { return newDatagram(initialPieceBytes) }}

func newDatagram(capacity int) *datagram {
	return &datagram{Datagram: socket.Datagram{Bytes: make([]byte, 0, capacity)}}
}

// sendQueue is a bounded queue between Send and the writer goroutine. It reuses the
// memory of datagrams.
//
// Datagrams leave in the order in which they were committed. So only one goroutine
// writes at a time: either the writer, between take and done, or a sender, between
// claim and release.
type sendQueue struct {
	bound int
	wake  chan struct{} // capacity 1; full when the writer has something to do

	mu         sync.Mutex
	isClosed   bool
	isWriting  bool
	reserved   int // datagrams that are being filled, wait, or are being written
	head, tail *datagram
	spare      spare.List[datagram]
}

func newSendQueue(bound int) *sendQueue {
	return &sendQueue{
		bound: bound,
		wake:  make(chan struct{}, 1),
		spare: spare.List[datagram]{Window: spareWindow, MinItems: minSpare},
	}
}

// reserve returns an empty datagram. The caller passes it to commit, cancel or
// release. If the queue is full or closed, reserve returns nil.
func (q *sendQueue) reserve(class transport.Class) (d *datagram, isClosed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isClosed || q.reserved >= class.Share(q.bound) {
		return nil, q.isClosed
	}
	q.reserved++
	if class == transport.ClassBulk {
		d = sparePieces.Get().(*datagram)
	} else {
		d = q.spare.Get()
		if d == nil {
			d = newDatagram(initialBytes)
		}
	}
	d.class, d.isFinished = class, false
	return d, false
}

// cancel returns a reserved datagram that is not sent.
func (q *sendQueue) cancel(d *datagram) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.reserved--
	q.recycle(d)
}

// commit appends a reserved datagram to the queue. If the queue has been closed
// since reserve, commit discards the datagram and reports false.
func (q *sendQueue) commit(d *datagram) bool {
	q.mu.Lock()
	if q.isClosed {
		q.reserved--
		q.mu.Unlock()
		return false
	}
	d.next = nil
	if q.head == nil {
		q.head = d
	} else {
		q.tail.next = d
	}
	q.tail = d
	isIdle := !q.isWriting // otherwise the writer checks the queue again, or release wakes it
	q.mu.Unlock()
	if isIdle {
		q.signal()
	}
	return true
}

// claim reports whether the caller may write its reserved datagram itself, because
// no other datagram waits or is being written. If so, the caller must call release
// at once.
func (q *sendQueue) claim() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isClosed || q.isWriting || q.head != nil {
		return false
	}
	q.isWriting = true
	return true
}

// release ends a claim. If the datagram was not written, it becomes the next one for
// the writer, even if the queue has been closed.
func (q *sendQueue) release(d *datagram, isWritten bool) {
	q.mu.Lock()
	q.isWriting = false
	if isWritten {
		q.reserved--
		q.recycle(d)
		q.spare.Age()
	} else {
		d.next = q.head
		if d.next == nil {
			q.tail = d
		}
		q.head = d
	}
	hasWork := q.head != nil || q.isClosed
	q.mu.Unlock()
	if hasWork {
		q.signal()
	}
}

func (q *sendQueue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// take moves the oldest datagrams into batch and returns their number. If it is not
// 0, the writer passes them to done. isEnd reports that the queue is closed and
// empty.
func (q *sendQueue) take(batch []*datagram) (n int, isEnd bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isWriting {
		return 0, false // release wakes the writer
	}
	for n < len(batch) && q.head != nil {
		batch[n] = q.head
		q.head = q.head.next
		n++
	}
	q.isWriting = n > 0
	return n, q.isClosed && q.head == nil
}

// done returns the datagrams of take.
func (q *sendQueue) done(batch []*datagram) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.isWriting = false
	q.reserved -= len(batch)
	for i, d := range batch {
		q.recycle(d)
		batch[i] = nil
	}
	q.spare.Age()
}

// forget removes the datagrams that wait for target, and returns their number.
func (q *sendQueue) forget(target netip.AddrPort) (removed int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	link := &q.head
	q.tail = nil
	for *link != nil {
		d := *link
		if d.Target != target {
			q.tail = d
			link = &d.next
			continue
		}
		*link = d.next
		q.recycle(d)
		q.reserved--
		removed++
	}
	return removed
}

// length returns the number of datagrams that are being filled, wait, or are being
// written.
func (q *sendQueue) length() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.reserved
}

// hasClosed reports whether close was called.
func (q *sendQueue) hasClosed() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.isClosed
}

// close makes the queue reject new datagrams. The writer still receives the queued
// datagrams.
func (q *sendQueue) close() {
	q.mu.Lock()
	q.isClosed = true
	q.mu.Unlock()
	q.signal()
}

// recycle keeps d for reuse. q.mu is held.
func (q *sendQueue) recycle(d *datagram) {
	d.next, d.Datagram = nil, socket.Datagram{Bytes: d.Bytes[:0]}
	if d.class == transport.ClassBulk {
		sparePieces.Put(d)
		return
	}
	if cap(d.Bytes) > maxSpareBytes {
		d.Bytes = nil
	}
	q.spare.Put(d)
}
