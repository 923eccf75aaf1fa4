package mesh

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

// Network is what a Mesh needs of a transport.
type Network interface {
	// Dial connects to an address, and completes the handshake.
	Dial(ctx context.Context, address netip.AddrPort) (*Connection, error)
	// Classify explains an error of Dial, or one that has ended a Conn. It must not call the Mesh.
	Classify(err error) Failure
	// ReportRefusal tells the operator of a FailureRefused. It must not call the Mesh.
	ReportRefusal(peer netip.AddrPort, err error)
	// WithdrawProblem ends the problem with a text, until it occurs again.
	WithdrawProblem(text string)
	// Problems returns the present faults, except those of the certificate files.
	Problems() []transport.Problem
	// Shutdown closes the sockets, after the Mesh has closed its connections.
	Shutdown() error
}

// Conn carries envelopes between two nodes. The methods that send may block, and keep no payload.
type Conn interface {
	// Receive delivers what arrives until the connection ends, and returns the cause.
	Receive() error
	// SendDatagram sends a small envelope. After ErrNeedsStream, the Mesh calls SendStream.
	SendDatagram(d Datagram) error
	// SendStream sends a large envelope, of a call or of the protocol. Only one goroutine calls it at a time.
	SendStream(payload []byte, isCall bool) error
	// SendEndMarker makes the peer call Mesh.HandleEndMarker.
	SendEndMarker() error
	// SendCloseRequest asks the peer to close the connection when it has read everything.
	SendCloseRequest() error
	// Activity must not call the Mesh.
	Activity() Activity
	// Err returns why the connection has ended, or nil. It must not call the Mesh.
	Err() error
	// Close ends the connection, and does not wait for the network.
	Close(reason Reason)
}

// Datagram is an encoded envelope of at most MaxDatagramBytes.
type Datagram struct {
	Payload []byte
	// IsAnswer means that the Mesh of a reliable transport expects no Activity in return.
	IsAnswer bool
}

// ErrNeedsStream means that a Conn cannot send a datagram of this size.
var ErrNeedsStream = errors.New("the envelope is too large for a datagram")

// Activity shows whether the peer answers.
type Activity struct {
	// Heard grows whenever something arrives.
	Heard                  uint64
	LatestRTT, SmoothedRTT time.Duration
	// SteadyRTT is the round trip if several have taken about the same time, as on a distant link and not on a busy host.
	// Otherwise it is 0.
	SteadyRTT time.Duration
}

// Reason is why a node closes a connection.
type Reason uint8

// The reasons. QUIC sends them as error codes, which help to read a packet trace. Peers do not evaluate them.
const (
	ReasonLeave      Reason = iota // the transport was closed
	ReasonSuperseded               // the pair of nodes has another connection
	ReasonEvicted                  // MaxConnections was exceeded
	ReasonForgotten                // Forget was called
	ReasonExpired                  // the peer's certificate expired or is no longer trusted
	ReasonIdentity                 // the peer is not the node that it has to be
	ReasonBusy                     // the handshake gave way to another one
)

// String returns the reason in a few words.
func (r Reason) String() string {
	return [...]string{"leaving", "superseded", "evicted", "forgotten", "certificate expired or no longer trusted", "not accepted", "too many handshakes"}[r]
}

// Failure is why a handshake has failed, or a connection has ended.
type Failure uint8

const (
	// FailureSilent means no answer, or a local error.
	FailureSilent Failure = iota
	// FailureBusy means that the peer handles too many handshakes, or that this host has
	// no route. Envelopes wait for the next dial.
	FailureBusy
	// FailureUnreachable means that no process uses the port.
	FailureUnreachable
	// FailureRefused means that one side rejected the other's certificate, cluster
	// or wire versions.
	FailureRefused
	// FailureClosed ends a connection that the peer had accepted.
	FailureClosed
	// FailureReset means that the peer no longer knows a connection that it had accepted.
	FailureReset
	// FailureBroken means that the other end has closed without a reason: the peer has crashed, or a proxy
	// does not reach it. Envelopes wait for the next dial.
	FailureBroken
)
