package quic

import (
	"context"
	"errors"
	"net/netip"
	"sync/atomic"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport"
)

// Error codes of a closed connection. They help to read a packet trace. Peers do
// not evaluate them.
const (
	codeLeave      quicgo.ApplicationErrorCode = 0 // the transport was closed
	codeSuperseded quicgo.ApplicationErrorCode = 1 // the pair of nodes has another connection
	codeEvicted    quicgo.ApplicationErrorCode = 2 // MaxConnections was exceeded
	codeForgotten  quicgo.ApplicationErrorCode = 3 // Forget was called
	codeExpired    quicgo.ApplicationErrorCode = 4 // the peer's certificate expired or is no longer trusted
	codeIdentity   quicgo.ApplicationErrorCode = 5 // the handshake yielded no valid identity or wire version
	codeBusy       quicgo.ApplicationErrorCode = 6 // the handshake gave way to another one
)

// Error codes of an aborted stream.
const (
	streamTimedOut quicgo.StreamErrorCode = 1
	streamRefused  quicgo.StreamErrorCode = 2 // the envelope is too large, or StreamBytes is exhausted
)

// connection is a QUIC connection to a node with a verified identity.
type connection struct {
	conn *quicgo.Conn
	// origin is the template of every Inbound that the connection delivers.
	origin        transport.Inbound
	identity      string
	address       netip.AddrPort
	isOutgoing    bool // dialled by this node
	establishedAt time.Time
	certificate   transport.Key // of the peer

	// isConfirmed is set when the first packet of the peer arrives, which proves
	// that the peer accepted this node's certificate.
	isConfirmed atomic.Bool
	// lastUsedAt is the time of the last packet sent or received, in Unix
	// nanoseconds.
	lastUsedAt atomic.Int64

	// The mesh's lock guards the following fields.
	link        *link // nil if the connection is only read
	silence     silence
	slowest     slowest
	unconfirmed sentEntries
	// streams and callStreams are the envelopes that wait for a stream, with the one that is being sent.
	// isStreaming is set while a goroutine sends them.
	streams, callStreams queue
	isStreaming          bool
	// isSuperseded is set when the pair has a better connection, so that
	// this one is only read. hasReceivedEndMarker is set when the peer
	// sends nothing more over it.
	isSuperseded, hasReceivedEndMarker bool
	// A node that closes its transport sends a close request; see closeRequest.
	hasSentCloseRequest, hasReceivedCloseRequest bool
	// streamCount is the number of streams that are being received.
	streamCount int
	isAttached  bool
	// closeTimer closes the connection when it is superseded or its certificate
	// expires.
	closeTimer *time.Timer
}

// newConnection returns a connection whose handshake is complete. It fails only if
// TLS accepted a peer against its configuration.
func newConnection(conn *quicgo.Conn, address netip.AddrPort, isOutgoing bool, cluster string) (*connection, error) {
	state := conn.ConnectionState()
	id, err := peerIdentity(state.TLS, cluster)
	if err != nil {
		return nil, err
	}
	version, err := negotiatedVersion(state.TLS.NegotiatedProtocol)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	c := &connection{
		conn:          conn,
		origin:        transport.Inbound{Source: address, Network: Network, Identity: id, Version: version},
		identity:      id,
		address:       address,
		isOutgoing:    isOutgoing,
		establishedAt: now,
		certificate:   describe(state.TLS.PeerCertificates[0], id),
	}
	c.lastUsedAt.Store(now.UnixNano())
	return c, nil
}

// markUsed records that the connection is in use.
func (c *connection) markUsed(now time.Time) { c.lastUsedAt.Store(now.UnixNano()) }

// hasEnded reports whether the connection has ended.
func (c *connection) hasEnded() bool { return c.conn.Context().Err() != nil }

// close ends the connection and waits for quic-go's goroutines, but not for the
// network.
func (c *connection) close(code quicgo.ApplicationErrorCode, reason string) {
	// CloseWithError always returns nil.
	_ = c.conn.CloseWithError(code, reason)
}

// sendDatagram sends a copy of the payload once. It blocks while quic-go's queue of
// 32 datagrams is full.
func (c *connection) sendDatagram(payload []byte) error {
	return c.conn.SendDatagram(payload)
}

// sendStream sends a payload on a new stream, within the timeout.
func (c *connection) sendStream(payload []byte, timeout time.Duration) error {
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
