package transport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
)

// Errors of Send and Poll. Test for them with errors.Is. After such an error
// the transport is unchanged and no envelope was sent.
var (
	// ErrQueueFull means that the send queue of the target or of the transport
	// is full. A later Send may succeed.
	ErrQueueFull = errors.New("transport: queue full")
	// ErrTooLarge means that the encoded envelope is larger than
	// Info.MaxEnvelopeBytes.
	ErrTooLarge = errors.New("transport: envelope too large")
	// ErrInvalidTarget means that the transport cannot send to Outbound.Target
	// or has no network named Outbound.Network.
	ErrInvalidTarget = errors.New("transport: invalid target")
	// ErrNotAllowed means that the transport's Filter excludes the target.
	ErrNotAllowed = errors.New("transport: target not allowed")
	// ErrVersion means that this node does not support Outbound.Version.
	ErrVersion = errors.New("transport: unsupported wire version")
	// ErrNoEnvelope means that Outbound.Envelope is nil.
	ErrNoEnvelope = errors.New("transport: no envelope")
	// ErrBackoff means that a recent attempt to reach the target has failed. A
	// Send after the backoff time tries again.
	ErrBackoff = errors.New("transport: backing off")
	// ErrClosed means that the transport is closed. It wraps net.ErrClosed. If Poll
	// returns it before Close, the transport has stopped because of a failure, which the
	// error names.
	ErrClosed = fmt.Errorf("transport: %w", net.ErrClosed)
)

// endedError is the error of Inbox.End.
type endedError struct{ cause error }

func (e *endedError) Error() string {
	return fmt.Sprintf("transport: stopped by a failure, restart the node: %v", e.cause)
}

func (e *endedError) Unwrap() []error { return []error{ErrClosed, e.cause} }

// SendError is the error of Transport.Send.
type SendError struct {
	// Target is the Outbound.Target of the failed Send.
	Target netip.AddrPort
	// Err is an error of this package, such as ErrQueueFull, or wraps one.
	Err error
}

// Error returns the target and the cause.
func (e *SendError) Error() string { return fmt.Sprintf("send to %v: %v", e.Target, e.Err) }

// Unwrap returns the cause.
func (e *SendError) Unwrap() error { return e.Err }
