package quic

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/bits"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/internal/basics/stacks"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

// Receive implements mesh.Conn.
func (c *connection) Receive() error {
	c.buffers = c.network.budget.open(c.conn, c.member)
	defer c.network.budget.close(c.conn)
	c.network.Go(func() { c.network.receiveStreams(c) })
	if !c.isOutgoing {
		_ = c.conn.SendDatagram(nil) // confirms the connection; an error ends the loop below
	}
	for {
		payload, err := c.conn.ReceiveDatagram(context.Background())
		if err != nil {
			return err
		}
		c.network.deliver(c, payload)
	}
}

func (n *network) deliver(c *connection, payload []byte) {
	if origin := n.NoteArrival(c.inMesh); len(payload) > 0 {
		n.inbox.Deliver(origin, payload)
	}
}

// receiveStreams accepts and reads one stream, and leaves the next to a new goroutine. quic-go allows the peer maxStreams at
// the same time. If new goroutines did the reading, the latest would run first, and more fragments would need a copy.
func (n *network) receiveStreams(c *connection) {
	stream, err := c.conn.AcceptUniStream(context.Background())
	if err != nil {
		return
	}
	c.streamCount.Add(1)
	n.Go(func() { n.receiveStreams(c) })
	stacks.Grow()
	n.receiveStream(c, stream)
	if c.streamCount.Add(-1) == 0 && c.hasCloseRequest.Load() {
		c.Close(mesh.ReasonLeave)
	}
}

// receiveStream reads one stream: an envelope, an end marker or a close request.
func (n *network) receiveStream(c *connection, stream *quicgo.ReceiveStream) {
	buffer := c.buffers.Buffer()
	defer buffer.Release()
	// A timer is cheaper than a deadline, for which quic-go reads the clock at each packet.
	timeout := time.AfterFunc(n.config.StreamTimeout, func() { stream.CancelRead(streamRefused) })
	payload, err := c.readStream(stream, &buffer)
	isLate := !timeout.Stop()
	c.lastStreamBytes.Store(int64(len(payload)))
	switch {
	case err == nil && len(payload) == 0:
		n.deliver(c, nil)
		n.HandleEndMarker(c.inMesh)
		return
	case err == nil && bytes.Equal(payload, closeRequest):
		n.deliver(c, nil)
		c.hasCloseRequest.Store(true)
		return
	case err == nil:
		if len(payload) > longStreamBytes {
			n.wantTrains()
		}
		n.deliver(c, payload)
		return
	case errors.Is(err, errStreamMemory):
		n.inbox.CountDrop(transport.DropInboxFull)
	case errors.Is(err, errStreamTooLong):
		n.inbox.CountDrop(transport.DropOversize)
	case isLate:
		n.inbox.CountDrop(transport.DropMalformed)
	default: // the peer has given up, or the connection has ended: a loss, as that of a datagram
	}
	stream.CancelRead(streamRefused)
}

var (
	errStreamMemory  = errors.New("the memory for streams is exhausted")
	errStreamTooLong = errors.New("stream exceeds MaxEnvelopeBytes")
)

// initialStreamBuffer is the size of a stream's first buffer. The buffer grows with
// the received data, and never by a length that the peer announces.
const initialStreamBuffer = 4096

// readStream reads a stream to its end, into a buffer.
func (c *connection) readStream(stream *quicgo.ReceiveStream, buffer *mesh.Buffer) (payload []byte, err error) {
	limit := c.network.config.MaxEnvelopeBytes
	for {
		switch len(payload) {
		case limit: // the end of the stream needs no room
			var more [1]byte
			if read, err := io.ReadFull(stream, more[:]); read > 0 {
				return nil, errStreamTooLong
			} else if !errors.Is(err, io.EOF) {
				return nil, err
			}
			return payload, nil
		case cap(payload):
			payload = buffer.Grow(payload, c.nextBufferSize(len(payload)))
			if payload == nil {
				return nil, errStreamMemory
			}
		}
		read, err := stream.Read(payload[len(payload):cap(payload)])
		payload = payload[:len(payload)+read]
		if errors.Is(err, io.EOF) {
			return payload, nil
		} else if err != nil {
			return nil, err
		}
	}
}

// nextBufferSize returns the size of the buffer that replaces a full one. The streams of a transfer have similar sizes. So one that
// outgrows the first buffer skips the sizes that the last stream has outgrown, if that leaves half of the memory free,
// both of the member's share and of the whole.
func (c *connection) nextBufferSize(full int) int {
	n := c.network
	size, likely := max(initialStreamBuffer, 2*full), 1<<bits.Len(uint(c.lastStreamBytes.Load()))
	spare := min(c.buffers.Free()-n.budget.shareBytes/2, n.budget.all.buffers.Free()-int64(n.config.StreamBytes)/2)
	if full > 0 && int64(likely) <= spare {
		size = max(size, likely)
	}
	return min(size, n.config.MaxEnvelopeBytes)
}
