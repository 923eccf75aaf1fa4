package tcp

import "github.com/hearsay-gossip/hearsay/transport/internal/mesh"

var _ mesh.DirectConn = (*connection)(nil)

// TrySend implements mesh.DirectConn.
func (c *connection) TrySend(d mesh.Datagram, isBulk bool) bool {
	if !isBulk {
		return c.main.trySend(kindOf(d), d.Payload)
	}
	s := c.bulk.current()
	if s == nil {
		return false
	}
	s.beginSend()
	defer s.endSend()
	return s.trySend(frameEnvelope, d.Payload)
}

// trySend sends a frame that fits one TLS record, unless the socket is in use. It never waits: what the kernel does not take
// at once is left to a goroutine, which keeps the turn.
func (s *socket) trySend(kind frameKind, payload []byte) bool {
	if s.raw.tryWrite == nil || headerBytes+len(payload) > recordBytes || s.open.Err() != nil || !tryAcquire(s.turn) {
		return false
	}
	if !s.raw.tryHold(len(payload)) {
		<-s.turn
		return false
	}
	s.owesReceipt.Store(false)
	if err := s.write(kind, payload); err != nil {
		s.end(err)
	}
	if s.raw.tryFlush() {
		<-s.turn
		return true
	}
	go func() {
		if err := s.raw.flush(); err != nil {
			s.end(err)
		}
		<-s.turn
	}()
	return true
}

func tryAcquire(lock chan struct{}) bool {
	select {
	case lock <- struct{}{}:
		return true
	default:
		return false
	}
}

// recordOverhead is enough for the header of a frame and for what TLS adds.
const recordOverhead = 128

// tryHold is hold, unless a write is in progress. No write waits until tryFlush.
func (c *rawConn) tryHold(size int) bool {
	if !tryAcquire(c.writing) {
		return false
	}
	c.batch, c.mustNotWait = mesh.NewPayload(size+recordOverhead), true
	<-c.writing
	return true
}

// tryFlush reports whether the kernel has taken the whole batch. If not, flush must follow.
func (c *rawConn) tryFlush() bool {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	c.mustNotWait = false
	if rest := (*c.batch)[c.tryWrite(*c.batch):]; len(rest) > 0 {
		*c.batch = append((*c.batch)[:0], rest...)
		return false
	}
	mesh.FreePayload(c.batch)
	c.batch = nil
	return true
}
