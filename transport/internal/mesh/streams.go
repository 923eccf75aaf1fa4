package mesh

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/stacks"
)

// answerDuration is the time within which a node sends all envelopes of an answer.
const answerDuration = 10 * time.Millisecond

// reliableAnswerDuration replaces it on a reliable transport. There the protocol waits instead of asking again, so a further
// answer has other content, and its loss costs that wait.
const reliableAnswerDuration = time.Second

// hasRoomForStream reports whether an envelope can be sent on a stream now. At most StreamQueueBytes of its kind wait.
// If envelopes of an earlier answer still wait, the link is slow, and a new answer would mostly
// repeat what is on its way. The peer asks again when it has the first one. Calls have their own congestion
// control. The caller must hold the lock.
func (m *Mesh) hasRoomForStream(c *Connection, e entry) bool {
	q, age := c.streamsFor(e), answerDuration
	if m.config.IsReliable {
		age = reliableAnswerDuration
	}
	return q.len() == 0 || (e.isCall || e.queued.Sub(q.first().queued) < age) && q.bytes+len(*e.payload) <= m.config.StreamQueueBytes
}

// streamsFor returns the queue in which an envelope waits for a stream.
func (c *Connection) streamsFor(e entry) *queue {
	if e.isCall {
		return &c.callStreams
	}
	return &c.streams
}

// nextStreams returns the queue with the next envelope for a stream. Calls come last, so that a long
// transfer does not delay the protocol.
func (c *Connection) nextStreams() *queue {
	if c.streams.len() > 0 {
		return &c.streams
	}
	return &c.callStreams
}

// streamSender is the part of a mesh that sends envelopes on streams.
type streamSender Mesh

// add adds an envelope to those that are sent on streams. Datagrams do not wait for them. The caller
// must hold the lock.
func (s *streamSender) add(c *Connection, e entry) {
	c.streamsFor(e).push(e)
	if c.isStreaming {
		return
	}
	c.isStreaming = true
	(*Mesh)(s).spawn(func() {
		stacks.Grow()
		s.run(c)
	})
}

// run sends the waiting envelopes one after the other. If they shared the link, all of them would
// arrive late, and some would exceed StreamTimeout.
func (s *streamSender) run(c *Connection) {
	m := (*Mesh)(s)
	m.mu.Lock()
	defer m.mu.Unlock()
	for q := c.nextStreams(); q.len() > 0 && !m.isClosed.Load(); q = c.nextStreams() {
		e := *q.first() // it stays in the queue until it is sent
		m.mu.Unlock()
		err := c.conn.SendStream(*e.payload, e.isCall)
		m.mu.Lock()
		if err != nil && c.hasEnded() {
			s.returnAll(c)
			break
		}
		q.pop()
		if err != nil {
			m.discard(e)
		} else {
			c.noteSent(e, m.config)
		}
	}
	c.isStreaming = false
	m.signalFlush()
}

// returnAll lets the waiting envelopes of a connection that has ended wait for the next one.
// The caller must hold the lock.
func (s *streamSender) returnAll(c *Connection) {
	m := (*Mesh)(s)
	for c.callStreams.len() > 0 { // calls are repeated, and would take the room of probes
		m.discard(c.callStreams.pop())
	}
	var waiting []entry
	for c.streams.len() > 0 {
		waiting = append(waiting, c.streams.pop())
	}
	p, now := m.peers[c.address], time.Now()
	for _, e := range slices.Backward(waiting) {
		if p != nil && p.queue.fits(len(*e.payload), m.config.QueueEnvelopes, m.config.QueueBytes) {
			p.queue.pushFront(e)
		} else {
			m.discard(e)
		}
	}
	m.handleEnd(c, c.conn.Err())
	if p != nil && !p.isRemoved {
		m.processQueue(p, now)
		m.setTimer(p, now)
	}
}
