package transport

import (
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// Transport sends and receives envelopes. No method waits for the network or
// for a peer, except Close.
//
// Only one goroutine, the driver, may call Poll. All other methods are safe for
// concurrent use, also with Poll and Close.
type Transport interface {
	// Send encodes out.Envelope and puts the bytes into a bounded queue. It
	// does not block. The envelope belongs to the caller again when Send
	// returns.
	//
	// A nil error means accepted, not delivered. If the transport detects a
	// failure later, Poll returns a Notice about the target. A target at which
	// no node listens is not an error of Send. A peer that does not answer does
	// not delay other peers.
	//
	// Any error is a *SendError, and nothing was sent. Its cause is
	// ErrQueueFull, ErrTooLarge, ErrInvalidTarget, ErrNotAllowed, ErrVersion,
	// ErrNoEnvelope, ErrBackoff or, after Close, ErrClosed.
	Send(out Outbound) error

	// Poll moves up to len(dst) items that have arrived into dst, oldest first,
	// and returns their number. It does not block: if nothing has arrived, it
	// returns 0 and nil. After Close it returns 0 and ErrClosed. It does the same if
	// the transport has failed, and the error then also names the cause.
	//
	// The envelopes and everything that they refer to are valid until the next
	// Poll, which reuses their memory. Strings are the exception: the caller
	// may keep them.
	Poll(dst []Inbound) (n int, err error)

	// Ready returns a channel that holds a value while Poll has something to
	// return, and after Close. A driver that receives from it misses no
	// arrival. Ready always returns the same channel, which has capacity 1 and
	// is never closed.
	Ready() <-chan struct{}

	// Forget releases everything that the transport holds for target:
	// connections, queued envelopes and the backoff time. Call it when the
	// failure detector has given up the peer. A later Send to target is treated
	// like a first one. After Close, Forget does nothing.
	Forget(target netip.AddrPort)

	// Info describes the transport and returns its counters. It also works
	// after Close.
	Info() Info

	// Close closes the transport's socket and returns when its goroutines have
	// exited. It first sends the queued envelopes, for up to about a second. The
	// leave message of a node then reaches its peers. Further calls return nil.
	Close() error
}

// Opener opens a Transport for a node. The configuration of each kind of
// transport implements it, for example udp.Config.
type Opener interface {
	// Open validates the configuration and opens the socket. The returned
	// transport receives at once, and the caller must close it. An error names
	// each wrong field and the remedy; nothing is open then.
	Open(local LocalNode) (Transport, error)
}

// Outbound is an envelope for Transport.Send.
type Outbound struct {
	// Target is the address and port of the peer. Required.
	Target netip.AddrPort
	// Network selects a network of a transport that has several, by its name in
	// Info.Networks. The default is the first of them.
	Network string
	// ExpectedID is the ID of the node that should receive the envelope. If
	// another node answers at Target, Poll returns NoticeWrongIdentity. The
	// default accepts any node. Transports without identities ignore the field.
	ExpectedID string
	// Version is the wire version to send. The default is the lowest version
	// that this node supports; use it as long as the peer's range is unknown. A
	// transport that negotiates the version with the peer uses the negotiated
	// one.
	Version uint8
	// Envelope is the content. Send reads it before it returns. Required.
	Envelope *hearsayv1.Envelope
	// Class is what the envelope is for. The protocol sets it. The default is ClassGossip.
	Class Class
}

// Inbound is an item that Transport.Poll returns: an envelope, or a notice
// about the target of an earlier Send.
type Inbound struct {
	// Source is the sender's address, or the target that a notice is about. It
	// is never an IPv4-mapped IPv6 address. Over UDP an attacker can forge it.
	Source netip.AddrPort
	// Network is the name of the network on which the item arrived.
	Network string
	// Identity is the verified node ID of the sender. In a NoticeWrongIdentity
	// it is the ID of the node that answered. It is empty on transports without
	// identities.
	Identity string
	// Version is the wire version of the envelope. It is 0 in a notice.
	Version uint8
	// Envelope is the content, or nil in a notice. It is valid until the next
	// Poll.
	Envelope *hearsayv1.Envelope
	// Notice is the reason of a notice, or NoticeNone if there is an envelope.
	Notice Notice
}

// Notice is a failure that a transport detects after Send has accepted an
// envelope. Notices are best effort: the absence of a notice proves nothing.
type Notice uint8

const (
	// NoticeNone marks an Inbound with an envelope.
	NoticeNone Notice = iota
	// NoticeUnreachable means that the target's own host reports a closed port.
	// It is evidence against the peer. Reports of routers and firewalls are
	// ignored, because they may be wrong.
	NoticeUnreachable
	// NoticeWrongIdentity means that a node other than Outbound.ExpectedID
	// answered. Only transports with identities report it.
	NoticeWrongIdentity
	// NoticeRefused means that the target answered and refused the connection.
	NoticeRefused
	// NoticeExpired means that the envelope was discarded because it had waited
	// too long in the queue.
	NoticeExpired
)

// String returns the name of the notice in lower case.
func (n Notice) String() string {
	switch n {
	case NoticeNone:
		return "none"
	case NoticeUnreachable:
		return "unreachable"
	case NoticeWrongIdentity:
		return "wrong identity"
	case NoticeRefused:
		return "refused"
	case NoticeExpired:
		return "expired"
	}
	return "unknown notice"
}
