package tcp

import (
	"cmp"
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

// receiver reads one socket of a connection.
type receiver struct {
	*connection
	socket      *socket
	idleTimeout time.Duration
	oweReceipt  func()
}

// receive reads a socket until it ends, and returns the cause.
func (c *connection) receive(s *socket, idleTimeout time.Duration) (err error) {
	r := receiver{c, s, idleTimeout, s.oweReceipt}
	for err == nil {
		err = r.receiveFrame()
	}
	if s.isLeaving.Load() {
		err = errGoodbye
	}
	s.end(err)
	peer, _ := c.inMesh.PeerAddress()
	c.network.reportEnd(peer, s.err())
	return s.err()
}

func (r *receiver) receiveFrame() error {
	s, n := r.socket, r.network
	s.raw.patience, s.raw.onRead = r.idleTimeout, nil
	kind, length, err := s.frames.header(maxEnvelopeBytes)
	if errors.Is(err, errIdle) {
		return cmp.Or(s.requestClose(), errGoodbye)
	} else if err != nil {
		return err
	}
	s.raw.patience, s.raw.onRead = stallTimeout, r.oweReceipt // the sender of a long frame sees it move
	buffer := n.memory.Buffer()
	defer buffer.Release()
	payload, err := s.frames.payload(length, &buffer)
	if kind == frameEnvelope || kind == framePing {
		s.oweReceipt()
	}
	switch {
	case err == errFrameSkipped:
		n.inbox.CountDrop(transport.DropInboxFull)
	case err != nil:
		return err
	case kind == frameEnvelope && s != r.main:
		n.inbox.DeliverWait(s.open, n.NoteArrival(r.inMesh), payload)
	case kind == frameEnvelope, kind == frameAnswer:
		n.inbox.Deliver(n.NoteArrival(r.inMesh), payload)
	case kind == frameEndMarker:
		n.HandleEndMarker(r.inMesh)
	case kind == frameCloseRequest:
		return errGoodbye
	}
	return nil
}
