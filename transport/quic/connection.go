package quic

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

// Error codes of an aborted stream.
const (
	streamTimedOut quicgo.StreamErrorCode = 1
	streamRefused  quicgo.StreamErrorCode = 2 // the envelope is too large, or the memory for streams is exhausted
)

// closeRequest is the content of a stream that asks the peer to close the
// connection after it has read everything. No encoded envelope has this content.
var closeRequest = []byte{0}

// connection implements mesh.Conn.
type connection struct {
	network    *network
	conn       *quicgo.Conn
	inMesh     *mesh.Connection
	isOutgoing bool
	// member is the verified ID of the peer.
	member string
	// buffers is the member's memory for streams that are being received. Receive sets it.
	buffers *mesh.Memory
	// streamCount is the number of streams that are being received.
	streamCount     atomic.Int32
	hasCloseRequest atomic.Bool
	lastStreamBytes atomic.Int64
}

// newConnection wraps a connection whose handshake is complete, or closes it.
func (n *network) newConnection(conn *quicgo.Conn, h mesh.Handshake) (*mesh.Connection, error) {
	if err := h.ReadTLS(conn.ConnectionState().TLS, n.local.Cluster); err != nil {
		closeFor(conn, mesh.ReasonIdentity)
		return nil, err
	}
	c := &connection{network: n, conn: conn, isOutgoing: h.IsOutgoing, member: h.Identity}
	c.inMesh = n.NewConnection(c, h)
	return c.inMesh, nil
}

// closeFor ends a connection and waits for quic-go's goroutines, but not for the network.
func closeFor(conn *quicgo.Conn, reason mesh.Reason) {
	_ = conn.CloseWithError(quicgo.ApplicationErrorCode(reason), reason.String()) // always nil
}

// Close implements mesh.Conn.
func (c *connection) Close(reason mesh.Reason) { closeFor(c.conn, reason) }

// Err implements mesh.Conn.
func (c *connection) Err() error { return context.Cause(c.conn.Context()) }

// Activity implements mesh.Conn.
func (c *connection) Activity() mesh.Activity {
	stats := c.conn.ConnectionStats()
	activity := mesh.Activity{Heard: stats.PacketsReceived, LatestRTT: stats.LatestRTT, SmoothedRTT: stats.SmoothedRTT}
	if stats.PacketsReceived >= steadyPackets && max(stats.LatestRTT, stats.SmoothedRTT) <= stats.MinRTT*9/8 {
		activity.SteadyRTT = stats.MinRTT
	}
	return activity
}

// steadyPackets is the number of received packets after which a connection has measured several round trips.
const steadyPackets = 10

// SendDatagram implements mesh.Conn. It blocks while quic-go's queue of 32 datagrams is full.
func (c *connection) SendDatagram(d mesh.Datagram) error {
	err := c.conn.SendDatagram(d.Payload)
	if _, tooLarge := errors.AsType[*quicgo.DatagramTooLargeError](err); tooLarge {
		return mesh.ErrNeedsStream // the path or the peer supports smaller datagrams than QUIC requires
	}
	return err
}

// SendEndMarker implements mesh.Conn.
func (c *connection) SendEndMarker() error { return c.SendStream(nil, false) }

// SendCloseRequest implements mesh.Conn.
func (c *connection) SendCloseRequest() error { return c.SendStream(closeRequest, false) }

// SendStream implements mesh.Conn. It uses a new stream, and takes at most StreamTimeout.
func (c *connection) SendStream(payload []byte, _ bool) error {
	timeout := c.network.config.StreamTimeout
	stream, err := c.conn.OpenUniStream()
	if _, limited := errors.AsType[*quicgo.StreamLimitReachedError](err); limited {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		stream, err = c.conn.OpenUniStreamSync(ctx)
	}
	if err != nil {
		return err
	}
	// Write returns when almost all of the payload has left. So this node knows what still waits.
	if err = stream.SetWriteDeadline(time.Now().Add(timeout)); err == nil {
		_, err = stream.Write(payload)
	}
	if err != nil {
		stream.CancelWrite(streamTimedOut)
		return err
	}
	return stream.Close()
}
