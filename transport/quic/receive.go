package quic

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"sync/atomic"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport"
)

// receiveDatagrams delivers the datagrams of a connection until it ends.
func (m *mesh) receiveDatagrams(c *connection) {
	if !c.isOutgoing {
		_ = c.sendDatagram(nil) // confirms the connection; an error ends the loop below
	}
	for {
		payload, err := c.conn.ReceiveDatagram(context.Background())
		if err != nil {
			m.mu.Lock()
			m.handleEnd(c, err)
			m.mu.Unlock()
			return
		}
		m.deliver(c, payload)
	}
}

func (m *mesh) deliver(c *connection, payload []byte) {
	c.markUsed(time.Now())
	if !c.isConfirmed.Load() {
		m.confirm(c)
	}
	if len(payload) > 0 {
		m.inbox.Deliver(c.origin, payload)
	}
}

// confirm records that the peer has accepted this node.
func (m *mesh) confirm(c *connection) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c.isConfirmed.Store(true)
	c.unconfirmed.discardAll()
	if p := m.peers[c.address]; p != nil && p.link != nil && p.link == c.link && !p.hasWrongIdentity {
		p.resetBackoff()
	}
}

// handleEnd removes a connection that has ended. If the peer never confirmed it,
// the envelopes that were sent over it return to the queue. The caller must hold
// the lock.
func (m *mesh) handleEnd(c *connection, err error) {
	if m.isClosed.Load() || !c.isAttached {
		return
	}
	m.log.Debug("connection closed", "peer", c.address, "identity", c.identity, "error", err)
	p, now := m.peers[c.address], time.Now()
	if p != nil {
		m.resumeAfterReset(p, c, err, now)
	}
	if p == nil || !c.isOutgoing || c.isConfirmed.Load() || wasAccepted(err) {
		m.detach(c)
		return
	}
	c.unconfirmed.requeue(&p.queue, now, m.config.QueueExpiry)
	// The peer has rejected this node's certificate after the handshake, or another
	// cause would probably end the next connection too.
	if c.link != nil && p.link == c.link {
		p.hasWrongIdentity = false
		m.backOff(p, now)
		if classifyFailure(err) == failureRefused {
			m.handleRefusal(p, err)
		}
	}
	m.detach(c)
	m.processQueue(p, now)
	m.setTimer(p, now)
}

// receiveStreams accepts the streams of a connection until it ends. quic-go allows
// the peer maxStreams at the same time.
func (m *mesh) receiveStreams(c *connection) {
	for {
		stream, err := c.conn.AcceptUniStream(context.Background())
		if err != nil {
			return
		}
		m.mu.Lock()
		c.streamCount++
		m.spawn(func() {
			m.receiveStream(c, stream)
			m.finishStream(c)
		})
		m.mu.Unlock()
	}
}

// receiveStream reads one stream: an envelope, an end marker or a close request.
func (m *mesh) receiveStream(c *connection, stream *quicgo.ReceiveStream) {
	buffer := streamBuffer{memory: &m.streamMemory}
	defer buffer.release()
	payload, err := m.readStream(stream, &buffer)
	switch {
	case err == nil && len(payload) == 0:
		m.deliver(c, nil)
		m.handleEndMarker(c)
		return
	case err == nil && bytes.Equal(payload, closeRequest):
		m.deliver(c, nil)
		m.handleCloseRequest(c)
		return
	case err == nil:
		m.deliver(c, payload)
		return
	case errors.Is(err, errStreamMemory):
		m.inbox.CountDrop(transport.DropInboxFull)
	case errors.Is(err, errStreamTooLong):
		m.inbox.CountDrop(transport.DropOversize)
	case errors.Is(err, os.ErrDeadlineExceeded):
		m.inbox.CountDrop(transport.DropMalformed)
	default: // the peer has given up, or the connection has ended: a loss, as that of a datagram
	}
	stream.CancelRead(streamRefused)
}

var (
	errStreamMemory  = errors.New("StreamBytes is exhausted")
	errStreamTooLong = errors.New("stream exceeds MaxEnvelopeBytes")
)

// initialStreamBuffer is the size of a stream's first buffer. The buffer grows with
// the received data, and never by a length that the peer announces.
const initialStreamBuffer = 4096

// streamBuffer has the received part of a stream. Its size is reserved in memory.
type streamBuffer struct {
	memory *memoryBudget
	data   *[]byte
	size   int
}

// grow moves the first used bytes to a buffer of a larger size, and returns that. It returns nil if memory is exhausted.
func (b *streamBuffer) grow(used []byte, size int) []byte {
	if !b.memory.reserve(size) {
		return nil
	}
	data := newPayload(size)
	larger := append((*data)[:0:size], used...)
	b.release()
	b.data, b.size = data, size
	return larger
}

func (b *streamBuffer) release() {
	if b.data != nil {
		b.memory.release(b.size)
		freePayload(b.data)
	}
}

// readStream reads a stream to its end, into a buffer.
func (m *mesh) readStream(stream *quicgo.ReceiveStream, buffer *streamBuffer) (payload []byte, err error) {
	if err := stream.SetReadDeadline(time.Now().Add(m.config.StreamTimeout)); err != nil {
		return nil, err
	}
	limit := m.config.MaxEnvelopeBytes
	for {
		switch len(payload) {
		case limit: // the end of the stream needs no room
			var more [1]byte
			if n, err := io.ReadFull(stream, more[:]); n > 0 {
				return nil, errStreamTooLong
			} else if !errors.Is(err, io.EOF) {
				return nil, err
			}
			return payload, nil
		case cap(payload):
			if payload = buffer.grow(payload, min(max(initialStreamBuffer, 2*cap(payload)), limit)); payload == nil {
				return nil, errStreamMemory
			}
		}
		n, err := stream.Read(payload[len(payload):cap(payload)])
		if payload = payload[:len(payload)+n]; errors.Is(err, io.EOF) {
			return payload, nil
		} else if err != nil {
			return nil, err
		}
	}
}

// memoryBudget is the memory that all streams of a node share.
type memoryBudget struct{ free atomic.Int64 }

func (b *memoryBudget) reserve(bytes int) bool {
	if b.free.Add(int64(-bytes)) >= 0 {
		return true
	}
	b.free.Add(int64(bytes))
	return false
}

func (b *memoryBudget) release(bytes int) { b.free.Add(int64(bytes)) }
