package calls

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file has what both sides of the call protocol share: the size limits, the identity of a process, and the form of an
// outgoing message. doc.go explains the protocol and its terms.

const (
	// MaxBytes is the size of the largest request and of the largest response.
	MaxBytes = 256 << 10
	// MaxHeaderBytes is the size of the largest header. The header does not count towards MaxBytes.
	MaxHeaderBytes = 8 << 10
	// Overhead is the maximum size in bytes of an envelope (the unit that a transport sends) with one message, not counting
	// the payload.
	Overhead = 96
	// WholeEnvelopeBytes is the envelope size that a transport must support to carry any request or response unfragmented.
	WholeEnvelopeBytes = MaxBytes + MaxHeaderBytes + 2*Overhead
	// datagramOverhead is the number of bytes that congestion control adds to the payload of each message, for the headers of
	// the envelope, the transport and the network.
	datagramOverhead = 128
	// idleTimeoutIntervals is the number of probe intervals that a call without a deadline waits for a reply.
	// A receiver keeps an idle call for at least as long.
	idleTimeoutIntervals = 10
)

// Instant is a point in time on the protocol's clock.
type Instant = records.Instant

// never is later than every other Instant. It stands for a missing deadline or timer.
const never = records.Never

// Process identifies one generation of a member, which lasts from a start of the member to the next.
type Process struct {
	// Key is the hash of the member's node ID.
	Key uint64
	// Nonce is the random part of the generation, so it changes at each restart.
	Nonce uint32
}

// Outgoing is a message that a Caller or Receiver asks its driver, package membership, to send.
type Outgoing struct {
	// To is the destination.
	To Process
	// Message has a payload that is never modified, so the driver need not copy it.
	Message hearsayv1.AppMessage
	// IsBulk is set on the fragments of a run, which are sent together and acknowledged once (fragments.go). If the transport
	// has streams, they should travel in one envelope.
	IsBulk bool
	// IsOrdered is set on a large unfragmented message, and on the small mark that follows it to detect its loss
	// (whole_pipe.go). A reliable transport must keep these messages in order, and let all other messages overtake them.
	IsOrdered bool
	// IsGreeting asks the driver to send a probe (a "greeting") instead of Message, and to pass its ack to Caller.Greeted.
	IsGreeting bool
	// AsksOthers, with IsGreeting, also requests an indirect probe through other members, whose ack goes to Caller.Witnessed.
	AsksOthers bool
}

// pop removes the first element of a queue, and returns it.
func pop[T any](queue *[]T) T {
	var zero T
	first := (*queue)[0]
	(*queue)[0] = zero
	if len(*queue) == 1 {
		*queue = (*queue)[:0] // keeps the capacity, so that the next append does not allocate
	} else {
		*queue = (*queue)[1:]
	}
	return first
}
