package calls

import "time"

// delivery is the caller's state of one call at one receiver.
//
// Caller.Start creates it. It then waits in a lane, the queue of its method (caller_lane.go), until Caller.begin gives it one
// of the receiver's slots (caller_slots.go). From then on it moves through the phases below. In each phase it has exchanges:
// messages that are retransmitted until they get their reply (caller_exchange.go). Caller.end sets its result.
type delivery struct {
	call *Call
	// result points into call.Results.
	result *Result
	// localRequest is the request for the local handler if the node calls itself, and otherwise nil.
	localRequest *Request
	// peer is the receiver. It is nil if the node calls itself, or if Target.Refusal or Caller.admit has refused the call.
	peer *peer
	// lane is nil until Caller.admit has queued the delivery.
	lane *lane
	// slot is the index of the call's slot at the receiver. It is valid if hasSlot is set.
	slot uint32
	// hasSlot is set when the delivery gets its slot, and stays set after its end.
	hasSlot bool
	// phase is changed only by Caller.enterPhase.
	phase phase
	// isSent is set once any part of the request has been sent.
	isSent bool
	// isAccepted is set once a reply has shown that the receiver has stored the call.
	isAccepted bool
	// isDeferred is set while the receiver replies that it is busy. Only setDeferred changes it.
	isDeferred bool
	// pushTime is the receiver's estimate of how long the response will occupy the link, if the receiver pushes it in one
	// message (whole_response.go), and otherwise 0. Only setPushTime changes it.
	pushTime time.Duration
	// wholeState tracks a large request that was sent in one message (whole_request.go).
	wholeState wholeState
	// wholeStateSerial is the value of serial at the last change of wholeState. A reply with a lower serial is outdated.
	wholeStateSerial uint32
	// next is the index of the first fragment of this phase that has no exchange yet.
	next uint32
	// end is one more than the index of the last such fragment. The delivery is in lane.transfers exactly while next < end.
	end uint32
	// exchanges holds the exchanges that are not closed.
	exchanges []*exchange
	// serial is the sequence number of the next transmission.
	serial uint32
	// startedAt is the time at which the delivery got its slot.
	startedAt Instant
	// credit is the largest number of response fragments, after the first, that the receiver was allowed to send without being
	// asked (congestion_credit.go).
	credit uint32
	// sentAt is the time of the latest transmission, or startedAt before the first.
	sentAt Instant
	// finishTag is the sort key in lane.transfers. lane.addTransfer sets it.
	finishTag uint64
	// response collects the response fragments that have arrived.
	response reassembly
}

func (d *delivery) isOver() bool { return d.result.Outcome != Open }

// isTransfer reports whether the delivery is moving the bulk of a large request or response.
func (d *delivery) isTransfer() bool { return d.phase == sendingRest || d.phase == fetchingRest }

// setDeferred sets isDeferred, and keeps the lane's count of deferred calls in step.
func (d *delivery) setDeferred(isDeferred bool) {
	if isDeferred && !d.isDeferred {
		d.lane.deferred++
	} else if !isDeferred && d.isDeferred {
		d.lane.deferred--
	}
	d.isDeferred = isDeferred
}

// setPushTime sets pushTime, and keeps the lane's sum of these times in step.
func (d *delivery) setPushTime(next time.Duration) {
	d.lane.pushTime += next - d.pushTime
	d.pushTime = next
}

// sampleLatency gives the time since startedAt to the lane's estimate of how long calls take. It leaves out a call during which
// the receiver was unresponsive, because that time says nothing about load.
func (d *delivery) sampleLatency(now Instant) {
	if d.peer.unresponsiveAt <= d.startedAt {
		d.lane.load.observe(now.Sub(d.startedAt))
	}
}

// sampleLatencySoFar is sampleLatency for a call without a response. Its age is a lower bound, so it may only raise the estimate.
func (d *delivery) sampleLatencySoFar(now Instant) {
	if now.Sub(d.startedAt) > d.lane.load.latency {
		d.sampleLatency(now)
	}
}

// startExchange adds the exchange for some fragments. It sends nothing.
func (d *delivery) startExchange(fragments run) *exchange {
	x := &exchange{delivery: d, fragments: fragments}
	d.exchanges = append(d.exchanges, x)
	return x
}

// firstFragment is the set that has only fragment 0. A small request sends it, and a poll asks for it.
var firstFragment = runFrom(0, 1)

// phase is the progress of a delivery. A small call with a fast handler ends in sendingFirst. A large request skips that phase,
// unless the receiver is busy or has never replied. The code compares phases by their order.
type phase uint8

const (
	sendingFirst phase = iota // sending the first request fragment
	sendingRest               // sending the other request fragments
	polling                   // asking for the first response fragment while the handler runs
	fetchingRest              // asking for the other response fragments
)
