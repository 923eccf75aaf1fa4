package calls

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

const (
	// MaxBytes is the size of the largest request and of the largest response.
	MaxBytes = 256 << 10
	// MaxHeaderBytes is the size of the largest header, which a request has in addition.
	MaxHeaderBytes = 8 << 10
	// Overhead is the maximum size of an envelope with one message, not counting the payload.
	Overhead = 96
	// WholeEnvelopeBytes is the size of the envelopes that a network must take for whole messages.
	WholeEnvelopeBytes = MaxBytes + MaxHeaderBytes + 2*Overhead
	// datagramOverhead is what a message costs in a window besides its payload, with the headers of transport and network.
	datagramOverhead = 128
	// idleTimeoutPeriods is the number of probe intervals that a call without a deadline waits for a reply.
	// A receiver keeps an idle call for at least as long.
	idleTimeoutPeriods = 10
)

// Instant is a point in time on the protocol's clock.
type Instant = records.Instant

const never = records.Never

// Process identifies one generation of a member. Key is the hash of its node ID, and Nonce changes at each restart.
type Process struct {
	Key   uint64
	Nonce uint32
}

// Outgoing is a message to send. Its payload is never modified, so it need not be copied.
type Outgoing struct {
	To      Process
	Message hearsayv1.AppMessage
	// IsBulk marks the fragments of a run. If the transport has streams, they should travel in one envelope.
	IsBulk bool
	// IsOrdered marks a whole message or a mark. A reliable network must keep their order, and let the others pass them.
	IsOrdered bool
	// IsGreeting means: send a probe (a "greeting") instead of Message, and pass its ack to Caller.Greeted.
	// With AsksOthers, also request an indirect probe, and pass its ack to Caller.Witnessed.
	IsGreeting, AsksOthers bool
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

// QuorumPrefix begins the names of the quorum's methods.
const QuorumPrefix = "hearsay.private/quorum.v1/"

// RenewalMethod is the name of the method that each member calls on the same receiver, in each probe interval.
const RenewalMethod = QuorumPrefix + "renew"

// QuorumMethods returns the names of the quorum's methods.
func QuorumMethods() []string {
	return []string{RenewalMethod, QuorumPrefix + "raft", QuorumPrefix + "inquire", QuorumPrefix + "access", QuorumPrefix + "wake"}
}
