package calls

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// exchange is the unit of retransmission and of congestion control. It sends a run (a set of up to 64 fragments) of a request,
// or asks for a run of a response, and is repeated until all of these fragments have arrived. caller_transmit.go sends
// exchanges, and caller_replies.go handles their replies.
type exchange struct {
	// delivery is the call, at one receiver, for which the exchange works.
	delivery *delivery
	// fragments has the fragments that are not yet known to have arrived.
	fragments run
	// state says whether the exchange waits for its turn, a reply or a timer.
	state exchangeState
	// attempts counts the transmissions since the last reply.
	attempts int
	// first is the earliest transmission that attempts counts.
	first transmission
	// last is the latest transmission. The fields from sendOrder to timeout describe it.
	last transmission

	// sendOrder numbers the transmission among all transmissions of the Caller (Caller.sent).
	sendOrder uint64
	// usesSharedWindow is set if the transmission counts against the congestion window that the member shares with others.
	usesSharedWindow bool
	// isRun is set if the transmission covered several fragments.
	isRun bool
	// isGreeting is set if a probe was sent in place of the message, because the receiver is silent or was never heard from.
	isGreeting bool
	// isLowLoad is set if fewer than minWindow fragments were in flight, so that this node's queues hardly add to the round trip.
	isLowLoad bool
	// isCredited is set if the receiver sent the fragments without being asked (congestion_credit.go). All exchanges for that
	// response then start with the serial of the request.
	isCredited bool
	// isSampled is set once a reply has given the round-trip time. Further replies give no second sample.
	isSampled bool
	// opensDatagram is set for the first message to a member in a step. Later small messages can share its datagram.
	opensDatagram bool
	// credit is the number of response fragments, after the first, that the transmission lets the receiver send unasked.
	credit uint32
	// isResponseOverdue is set if the transmission with overdueSerial has timed out while a large response was expected.
	isResponseOverdue bool
	overdueSerial     uint32
	// charge is what the exchange takes of the congestion windows. It is zero unless state is inFlight.
	charge charge
	// flightSize is the number of bytes that were in flight for the member directly after the transmission.
	flightSize int
	// timeout is the retransmission timeout, including backoff.
	timeout time.Duration

	// dueAt is when the retransmission timeout or the pause expires.
	dueAt Instant
	// heapIndex is the position in Caller.timers, while state is inFlight or paused.
	heapIndex int
}

// isAnsweredBy reports whether a message is the reply to the first or the last transmission.
func (x *exchange) isAnsweredBy(m *hearsayv1.AppMessage) bool {
	if x.attempts == 0 {
		return false
	}
	if x.isCredited && !x.fragments.has(m.Piece) { // the serial is ambiguous, so the fragment's index (Piece) decides
		return false
	}
	return x.first.serial == m.Serial || x.last.serial == m.Serial
}

// transmission records that a message was sent, in order to measure its round-trip time.
type transmission struct {
	// serial is the sequence number of the message within its delivery. The reply repeats it.
	serial uint32
	at     Instant
}

type exchangeState uint8

const (
	queued   exchangeState = iota // waiting to be sent
	inFlight                      // sent, and waiting for a reply
	paused                        // waiting to retry: the receiver is busy, or the handler is still running
	closed                        // complete, or no longer needed
)

// timerHeap implements heap.Interface for the in-flight and paused exchanges, with the earliest dueAt first.
type timerHeap []*exchange

func (t timerHeap) Len() int { return len(t) }

func (t timerHeap) Less(i, j int) bool {
	if t[i].dueAt != t[j].dueAt {
		return t[i].dueAt < t[j].dueAt
	}
	return t[i].sendOrder < t[j].sendOrder
}

func (t timerHeap) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].heapIndex = i
	t[j].heapIndex = j
}

func (t *timerHeap) Push(x any) {
	x.(*exchange).heapIndex = len(*t)
	*t = append(*t, x.(*exchange))
}

func (t *timerHeap) Pop() any {
	last := len(*t) - 1
	x := (*t)[last]
	(*t)[last] = nil
	*t = (*t)[:last]
	return x
}
