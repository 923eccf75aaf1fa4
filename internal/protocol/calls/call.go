package calls

import (
	"math"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// Call is one RPC to any number of members. Only its Caller modifies it, and never after IsOver is true.
type Call struct {
	// Number is the sequence number of the call. It increases with each call of a Caller.
	Number    uint64
	Method    uint32
	StartedAt Instant
	// Results has one element for each receiver.
	Results []Result

	request    content
	deadline   Instant
	deliveries []delivery
	pending    int
}

// newCall returns a call with a result and a delivery for each receiver. The usual one takes a single allocation.
func newCall(receivers int) *Call {
	if receivers != 1 {
		return &Call{Results: make([]Result, receivers), deliveries: make([]delivery, receivers), pending: receivers}
	}
	one := new(struct {
		call      Call
		result    [1]Result
		delivery  [1]delivery
		exchanges [1]*exchange
	})
	one.delivery[0].exchanges = one.exchanges[:0]
	one.call.Results, one.call.deliveries, one.call.pending = one.result[:], one.delivery[:], 1
	return &one.call
}

// SetHeader gives the request a header of at most MaxHeaderBytes, and retains it. Call it directly after the start.
// Receivers before version 3 do not see it.
func (c *Call) SetHeader(header []byte) {
	c.request.header = header[:min(len(header), MaxHeaderBytes)]
	for i := range c.deliveries {
		if own := c.deliveries[i].own; own != nil {
			own.Header = c.request.header
		}
	}
}

// IsOver reports whether all results are final.
func (c *Call) IsOver() bool { return c.pending == 0 }

// timeout returns the time that a call with a deadline had at its start.
func (c *Call) timeout() time.Duration { return c.deadline.Sub(c.StartedAt) }

// millisLeft returns the timeout for a request that is sent now, or 0 without a deadline.
func (c *Call) millisLeft(now Instant) uint32 {
	if c.deadline == never {
		return 0
	}
	return uint32(min(c.deadline.Sub(now).Milliseconds()+1, math.MaxUint32))
}

// Result is the result of a call at one receiver.
type Result struct {
	// Member is the ID of the receiver.
	Member  string
	Outcome Outcome
	// Payload is the response if Outcome is Done, and the error text if it is Failed.
	Payload []byte
	// Code is the Request.Code of an error.
	Code uint32
	// MayHaveRun is false if it is certain that no handler has run, or will.
	MayHaveRun bool
	// HasNoLink is true if the receiver answered another member's probe while this node got no reply from it.
	HasNoLink bool
}

// Outcome tells how a call has ended at a receiver.
type Outcome uint8

const (
	// Open means that the call has not ended.
	Open Outcome = iota
	// Done means that the handler has returned a response.
	Done
	// Failed means that the handler has returned an error.
	Failed
	// NoHandler means that the receiver does not handle the method.
	NoHandler
	// Unsupported means that the receiver runs a version of hearsay that does not support calls.
	Unsupported
	// NoMember means that the caller knows no member with the ID.
	NoMember
	// Gone means that the receiver has died, left or restarted.
	Gone
	// NoRoute means that the caller cannot send to the receiver.
	NoRoute
	// Canceled means that the call was canceled, or that its deadline has expired.
	Canceled
	// Silent means that there is no link to the receiver, or that a call without a deadline got no reply for
	// 10 probe intervals.
	Silent
	// Lost means that the receiver has discarded the call or sent an invalid reply, or the caller's generation changed.
	Lost
	// Leaving means that the receiver is leaving, and has refused the call.
	Leaving
	// Overloaded means that the call was not sent, because it would have missed its deadline behind the earlier ones.
	Overloaded
)

// Target is a receiver of a call.
type Target struct {
	// Member is the node ID of the receiver.
	Member  string
	Process Process
	// IsSelf reports whether the node is calling itself.
	IsSelf bool
	// Refusal, unless it is Open, becomes the outcome at once, and nothing is sent.
	Refusal Outcome
}

// Reach tells whether messages can be sent to a process.
type Reach uint8

const (
	// Reachable processes can be called.
	Reachable Reach = iota
	// Unheard processes are known only through gossip, and may not exist. They get only small probes, so that a
	// forged member record cannot direct large datagrams at another host.
	Unheard
	// Unroutable processes are in quarantine, or share no network with the caller.
	Unroutable
	// Ended processes have died, left or restarted.
	Ended
	// Lingering processes have just left. They take no new calls, but may still reply to those that were sent.
	Lingering
)

// delivery is the caller's state of one call at one receiver.
type delivery struct {
	call   *Call
	result *Result
	// If the node calls itself, own is the request, and peer is nil. lane is nil until the delivery is admitted.
	own     *Request
	peer    *peer
	lane    *lane
	slot    uint32
	hasSlot bool
	phase   phase
	// isSent: a fragment has been sent. isAccepted: a reply has shown that the receiver has taken the call.
	isSent, isAccepted bool
	// isDeferred: it counts in lane.deferred.
	isDeferred bool
	// pushTime is its part of lane.pushTime.
	pushTime time.Duration
	// passageSerial is the value of serial at the last change of passage.
	passage       passage
	passageSerial uint32
	// The fragments in [next, end) have no exchange yet. exchanges holds the unfinished exchanges.
	next, end uint32
	exchanges []*exchange
	// serial is the sequence number of the next transmission, and startedAt the time at which the call got its slot.
	serial    uint32
	startedAt Instant
	// credit is the most that the receiver has been given.
	credit uint32
	// sentAt is the time of the latest transmission, and turn the place among the transfers of the lane.
	sentAt   Instant
	turn     uint64
	response reassembly
}

func (d *delivery) isOver() bool { return d.result.Outcome != Open }

func (d *delivery) isTransfer() bool { return d.phase == sendingRest || d.phase == fetchingRest }

func (d *delivery) setDeferred(isDeferred bool) {
	if isDeferred && !d.isDeferred {
		d.lane.deferred++
	} else if !isDeferred && d.isDeferred {
		d.lane.deferred--
	}
	d.isDeferred = isDeferred
}

func (d *delivery) setPushTime(next time.Duration) {
	d.lane.pushTime += next - d.pushTime
	d.pushTime = next
}

// noteAge gives the age of a started call to its lane, unless the receiver has stopped replying meanwhile. A call that is not
// answered only shows that calls can take longer.
func (d *delivery) noteAge(now Instant, isAnswered bool) {
	if age := now.Sub(d.startedAt); d.peer.stalledAt <= d.startedAt && (isAnswered || age > d.lane.load.latency) {
		d.lane.load.observe(age)
	}
}

// startExchange adds the exchange for some fragments. It sends nothing.
func (d *delivery) startExchange(fragments run) *exchange {
	x := &exchange{delivery: d, fragments: fragments}
	d.exchanges = append(d.exchanges, x)
	return x
}

// firstFragment is the run of a small request, and of a poll.
var firstFragment = runFrom(0, 1)

// phase is the progress of a delivery. A small call with a fast handler ends in the first phase. A large one skips it,
// unless the receiver is busy or may have version 1.
type phase uint8

const (
	sendingFirst phase = iota // sending the first request fragment
	sendingRest               // sending the other request fragments
	polling                   // asking for the first response fragment while the handler runs
	fetchingRest              // asking for the other response fragments
)

// exchange sends a run of request fragments, or asks for a run of response fragments. It is retransmitted until
// all have arrived.
type exchange struct {
	delivery *delivery
	// fragments are those that are not known to have arrived.
	fragments run
	state     exchangeState
	// attempts counts the transmissions since the last reply. first and last are the earliest and latest of them.
	attempts    int
	first, last transmission
	// sendOrder is the value of window.sent at the last transmission. The other fields describe that transmission.
	sendOrder uint64
	// isInWindow: it counts against the window of all members. isRun: it had several fragments.
	isInWindow, isRun bool
	// isGreeting: a probe was sent instead. isLowLoad: fewer than minWindow fragments were in flight.
	isGreeting, isLowLoad bool
	// isCredited: the receiver has sent the fragments unasked, so the first serial is shared with other exchanges.
	isCredited bool
	// isSampled: a reply has given its round-trip time.
	isSampled bool
	// opensDatagram: it was the first message to its member in a step.
	opensDatagram bool
	// credit is the number of response fragments that it has allowed.
	credit uint32
	// charge is what it takes of the windows, and flight was path.inFlight with it.
	charge  charge
	flight  int
	timeout time.Duration
	// dueAt is when the retransmission timeout or the pause expires. heapIndex is the position in the timerHeap.
	dueAt     Instant
	heapIndex int
}

// isAnsweredBy reports whether a message is the reply to the first or the last transmission.
func (x *exchange) isAnsweredBy(m *hearsayv1.AppMessage) bool {
	if x.isCredited && !x.fragments.has(m.Piece) {
		return false
	}
	return x.attempts > 0 && (x.first.serial == m.Serial || x.last.serial == m.Serial)
}

// transmission is the sequence number and time of a sent message. Replies echo the number, which gives RTT samples.
type transmission struct {
	serial uint32
	at     Instant
}

type exchangeState uint8

const (
	queued   exchangeState = iota // waiting to be sent
	inFlight                      // sent, and waiting for a reply
	paused                        // waiting to retry: the receiver is busy, or the handler is still running
	closed
)

// timerHeap implements heap.Interface for the in-flight and paused exchanges, with the earliest dueAt first.
type timerHeap []*exchange

func (t timerHeap) Len() int { return len(t) }

func (t timerHeap) Less(i, j int) bool {
	return t[i].dueAt < t[j].dueAt || t[i].dueAt == t[j].dueAt && t[i].sendOrder < t[j].sendOrder
}

func (t timerHeap) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].heapIndex, t[j].heapIndex = i, j
}

func (t *timerHeap) Push(x any) {
	x.(*exchange).heapIndex = len(*t)
	*t = append(*t, x.(*exchange))
}

func (t *timerHeap) Pop() any {
	last := len(*t) - 1
	x := (*t)[last]
	(*t)[last], *t = nil, (*t)[:last]
	return x
}
