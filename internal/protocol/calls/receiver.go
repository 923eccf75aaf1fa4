package calls

import (
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file takes a call from its first fragment to the handler's response. Package membership drives the Receiver: it calls
// Receive for each message, Answer when a handler returns, Step for timers, and Sweep once per probe interval.
//
// The Receiver has a session for each calling process, with numbered slots that the caller assigns to its calls. A slot
// remembers the number of its latest call, and only a higher number runs a handler. That is what suppresses duplicates.
//
// In a message, Channel is the method, or 0 if the caller asks for the response. Piece is the index of a fragment, and LastPiece
// the index of the last fragment. A run is a set of fragments that share one acknowledgement.

const (
	// maxRetentionIntervals limits how many probe intervals an idle call with a deadline keeps its cached response.
	maxRetentionIntervals = 120
	// ackDelay is how long a handler may run before the request is acknowledged. A faster response serves as the ack.
	ackDelay = 10 * time.Millisecond
	// maxReplies is the length of Receiver.Out from which messages that ask for a response are dropped. Callers repeat them.
	maxReplies = 2 * maxWindow
)

// Admission tells whether a receiver accepts calls to a method.
type Admission uint8

const (
	// Unimplemented means that the method has no handler.
	Unimplemented Admission = iota
	// NotYet means that a handler may be registered soon. The caller retries.
	NotYet
	// Implemented means that the application handles the method.
	Implemented
)

// ReceiverConfig configures a Receiver.
type ReceiverConfig struct {
	// ProbeInterval is the node's setting of that name, and the unit of most timeouts.
	ProbeInterval time.Duration
	// FragmentBytes is the maximum size of a response fragment.
	FragmentBytes int
	// IsReliable, if set, reports whether the present route to a process is a reliable transport, such as TCP, that carries
	// envelopes of WholeEnvelopeBytes.
	IsReliable func(Process) bool
	// Admit reports whether a method has a handler.
	Admit func(method uint32) Admission
	// UrgentMethods lists the methods whose calls are accepted even if the memory limits are reached.
	UrgentMethods []uint32
	// IsKnown reports whether a process may still send messages, even if it is now considered dead. If not,
	// the receiver discards its state for that process, including what it needs to detect duplicates.
	IsKnown func(Process) bool
	// IsLive reports whether a known process is neither considered dead nor has left.
	IsLive func(Process) bool
}

// ReceiverStats are the counters of a Receiver.
type ReceiverStats struct {
	// Handled counts the requests passed to the application.
	Handled uint64
	// Deferred counts the replies that tell a caller to retry later.
	Deferred uint64
	// Running is the number of requests that the application has yet to answer.
	Running int
}

// Receiver is the server side of the RPC protocol. It passes each call to the application at most once.
type Receiver struct {
	cfg ReceiverConfig
	// Out holds the messages to send. The driver must drain it.
	Out []Outgoing
	// Requests holds the calls to handle. The driver must drain it, and call Answer for each.
	Requests []*Request
	// Spent has response buffers that the driver may return to their pool once the messages in Out have been sent.
	Spent [][]byte
	// Stats is for the driver to read.
	Stats ReceiverStats

	// answeredAt is when any part of a response was last sent, or 0. A leave waits for some time after it (FetchedAt).
	answeredAt Instant
	// replyWantedAt is when a caller last sent a message about a call without a running handler, or 0. Such a caller only lacks a
	// reply, so a node that leaves stays for some time after it (QuietAt).
	replyWantedAt Instant
	// sessions has the state for each caller, by Process.Key.
	sessions map[uint64]*session
	// capacity limits the running handlers and the memory of calls.
	capacity capacity
	// stall detects pauses of this process, during which requests may have expired unread.
	stall stall
	// isDraining is set by Drain. All new calls are then refused.
	isDraining bool
	// drainedMethods has the arguments of DrainMethod. New calls to these methods are refused.
	drainedMethods []uint32
	// delayedAcks holds the requests to acknowledge after ackDelay if their handler is still running, oldest first.
	delayedAcks []delayedAck
	// pushing has the sessions with unfragmented large responses that are queued or in transit (whole_response.go).
	pushing []*session
	// expiresAt is when Step next looks for expired calls: about the earliest deadline of a large request or response, or never.
	// Small calls take little memory, and can wait for Sweep.
	expiresAt Instant
}

// session is the receiver's state for one calling process.
type session struct {
	Process
	// lastNumbers holds each slot's latest call number, to suppress duplicates after the call is removed from slots.
	lastNumbers []uint64
	// slots holds the stored calls by the index of their slot. A free slot is nil.
	slots []*slot
	// usage is this caller's part of Receiver.capacity.
	usage usage
	// pushQueue is nil unless the caller has lately got unfragmented large responses.
	pushQueue *pushQueue
}

// slot holds the latest call in one slot of a session, with its cached response.
type slot struct {
	// session is the caller.
	session *session
	// index is the position in session.slots.
	index uint32
	// serial is from the caller's latest message about the call. Replies repeat it, so that the caller can measure round trips.
	serial uint32
	// number is the caller's Call.Number.
	number uint64
	// outcome is the state that replies report. It goes from Received (the request is incomplete) through Running to Done or
	// Failed, and is Forgotten after remove. A refused call has Unimplemented, Busy or Forgotten.
	outcome hearsayv1.CallOutcome
	// running is the request while its handler runs, and otherwise nil.
	running *Request
	method  uint32
	// deadline is the time of the call's arrival plus its timeout, or never.
	deadline Instant
	// request collects the fragments while outcome is Received.
	request reassembly
	// requestBytes is what the call adds to capacity.requestBytes until its handler returns.
	requestBytes int
	// response is the handler's response if outcome is Done, and its error text if outcome is Failed.
	response content
	// code is the application's error code if outcome is Failed.
	code uint32
	// isPooled is set if the buffer of the response goes to Receiver.Spent when the call is removed.
	isPooled bool
	// credit is the number of response fragments after the first that may be sent unasked (congestion_credit.go).
	credit      uint32
	creditUntil Instant
	// isPushed is set while the response is queued or in transit as one message. Replies meanwhile report the call as Running.
	isPushed bool
	// isAcked is set once a reply has said that the handler runs.
	isAcked bool
	// lastActiveAt is the time of the caller's latest message, or of the handler's return if that is later.
	lastActiveAt Instant
}

// delayedAck is a timer for the acknowledgement of a complete request.
type delayedAck struct {
	// slot has the call.
	slot *slot
	// dueAt is ackDelay after the request became complete.
	dueAt Instant
}

// NewReceiver returns a receiver without calls.
func NewReceiver(cfg ReceiverConfig) *Receiver {
	return &Receiver{cfg: cfg, sessions: make(map[uint64]*session), stall: stall{dueAt: never}, expiresAt: never}
}

// Receive handles a message from the caller with the node ID id. It does not retain m or its payload.
func (r *Receiver) Receive(now Instant, from Process, id string, m *hearsayv1.AppMessage) {
	if m.Number == 0 { // the message belongs to no call, but tracks unfragmented messages (whole_pipe.go)
		r.receiveMark(now, from, m)
		return
	}
	if m.Slot >= maxSlots {
		return
	}
	caller := r.sessionOf(from, m.Slot)
	s := caller.slots[m.Slot]
	if s != nil && s.isEndedBy(now, m) {
		r.remove(s)
		s = nil
	}
	if m.IsOver { // remember the number, so that a request that arrives after its cancellation runs no handler
		caller.lastNumbers[m.Slot] = max(caller.lastNumbers[m.Slot], m.Number)
		return
	}
	if s == nil {
		s = r.accept(now, caller, m)
	}
	if s.number > m.Number {
		return // a late message of an earlier call in this slot
	}
	if s.running != nil && !s.isAcked && m.Serial != s.serial {
		// The caller has retransmitted. A reply with the old serial shows that nothing was lost, so it can restore its window.
		r.reply(now, s, 0)
	}
	s.lastActiveAt = now
	s.serial = m.Serial
	if s.running == nil {
		r.replyWantedAt = now
	}
	switch {
	case m.Channel == 0:
		r.replyWithRun(now, s, runOf(m))
	case s.outcome == hearsayv1.CallOutcomeReceived:
		r.addRequestFragment(now, id, s, m)
	case m.Piece == runOf(m).highest(): // a duplicate or refused request gets one reply for each run
		r.reply(now, s, 0)
	}
}

// isEndedBy reports whether a message for the slot shows that the stored call is finished, canceled or expired.
func (s *slot) isEndedBy(now Instant, m *hearsayv1.AppMessage) bool {
	if m.Number != s.number {
		return m.Number > s.number
	}
	return m.IsOver || now >= s.deadline
}

// sessionOf returns the session of a process, extended so that slot is a valid index. A new process of a member replaces the
// session of the previous process.
func (r *Receiver) sessionOf(from Process, slot uint32) *session {
	caller := r.sessions[from.Key]
	if caller == nil || caller.Process != from {
		if caller != nil {
			r.forget(caller)
		}
		caller = &session{Process: from}
		r.sessions[from.Key] = caller
	}
	for len(caller.lastNumbers) <= int(slot) {
		caller.lastNumbers = append(caller.lastNumbers, 0)
	}
	for len(caller.slots) <= int(slot) {
		caller.slots = append(caller.slots, nil)
	}
	return caller
}

// accept stores a new call in its slot, which must be empty. If the call is a duplicate, or the receiver is leaving or busy, the
// result is not stored, and only carries the outcome for the reply.
func (r *Receiver) accept(now Instant, caller *session, m *hearsayv1.AppMessage) *slot {
	s := &slot{session: caller, index: m.Slot, number: m.Number, method: m.Channel, deadline: never}
	switch admission := r.cfg.Admit(m.Channel); {
	case m.Channel == 0 || m.Number <= caller.lastNumbers[m.Slot]:
		// The message asks for the response of a call that is not stored, or repeats a call that was removed.
		s.outcome = hearsayv1.CallOutcomeForgotten
		return s
	case r.refuses(m.Channel):
		// The node is leaving. Receiver.reply adds a flag that tells this refusal from a missing handler.
		s.outcome = hearsayv1.CallOutcomeUnimplemented
		return s
	case r.mustDefer(now, caller, m, admission):
		s.outcome = hearsayv1.CallOutcomeBusy
		if m.Piece == runOf(m).highest() {
			r.Stats.Deferred++
		}
		return s
	case admission == Implemented:
		s.outcome = hearsayv1.CallOutcomeReceived
		s.requestBytes = r.requestBytes(m)
		r.capacity.addActive(s, 1)
	default: // this outcome is stored too, so that a duplicate cannot run a handler that is registered later
		s.outcome = hearsayv1.CallOutcomeUnimplemented
	}
	if m.TimeoutMillis > 0 {
		s.deadline = now.Add(time.Duration(m.TimeoutMillis) * time.Millisecond)
	}
	if m.LastPiece > 0 {
		r.expiresAt = min(r.expiresAt, s.deadline)
	}
	caller.slots[m.Slot] = s
	caller.lastNumbers[m.Slot] = m.Number
	r.capacity.addBytes(&caller.usage, slotOverhead)
	r.countForStalls(s, 1)
	return s
}

// mustDefer reports whether the caller of a new call must try again later.
func (r *Receiver) mustDefer(now Instant, caller *session, m *hearsayv1.AppMessage, admission Admission) bool {
	if admission == NotYet || !r.hasMemory(caller, m) {
		return true
	}
	if admission == Implemented && !r.capacity.hasRoomForCall(&caller.usage, m.Channel) {
		return true
	}
	// A timeout of 0 means that the call has no deadline.
	if m.TimeoutMillis == 0 {
		return false
	}
	// The request may have expired in the socket while this process was paused. A caller that still waits sends it again.
	return time.Duration(m.TimeoutMillis)*time.Millisecond <= r.stall.longestWait(now, r.cfg.ProbeInterval)
}

// requestBytes estimates the size of a request from any of its messages. It returns 0 if the request fits one fragment.
func (r *Receiver) requestBytes(m *hearsayv1.AppMessage) int {
	if m.LastPiece == 0 && len(m.Payload) > r.cfg.FragmentBytes {
		return min(len(m.Payload), MaxBytes)
	}
	return min(int(min(m.LastPiece, maxFragments))*r.cfg.FragmentBytes, MaxBytes)
}

// hasMemory reports whether there is room for the request and the response of a new call.
func (r *Receiver) hasMemory(caller *session, m *hearsayv1.AppMessage) bool {
	hasRoomForRequest := r.requestBytes(m) == 0 || r.capacity.hasRequestBytes(m.Channel)
	if hasRoomForRequest && r.capacity.hasBytes(&caller.usage, m.Channel) {
		return true
	}
	return slices.Contains(r.cfg.UrgentMethods, m.Channel)
}

// addRequestFragment passes the request to the application if it is now complete. Otherwise it acknowledges a run when
// the run's highest fragment arrives, and again if a reordered fragment completes the run afterwards.
func (r *Receiver) addRequestFragment(now Instant, id string, s *slot, m *hearsayv1.AppMessage) {
	isNew := !s.request.has(runFrom(m.Piece, 1))
	fragments := runOf(m)
	request, isComplete, isValid := s.request.add(m)
	if !isValid {
		r.remove(s)
	}
	if m.Credit > 0 {
		s.credit = m.Credit
		s.creditUntil = now.Add(ackDelay)
	}
	if !isComplete {
		completesRun := isNew && s.request.has(fragments)
		if !isValid || m.Piece == fragments.highest() || completesRun {
			r.reply(now, s, m.Piece)
		}
		return
	}
	s.outcome = hearsayv1.CallOutcomeRunning
	s.running = &Request{
		Caller: id, Method: s.method, Payload: request.body, Header: request.header, Deadline: s.deadline,
		From: s.session.Process, Number: s.number, slot: s,
	}
	r.Stats.Running++
	r.Stats.Handled++
	r.delayedAcks = append(r.delayedAcks, delayedAck{s, now.Add(ackDelay)})
	r.Requests = append(r.Requests, s.running)
}

// Answer completes a request with a response of at most MaxBytes, or an error text if hasFailed. It retains the slice.
func (r *Receiver) Answer(now Instant, request *Request, response []byte, hasFailed bool) {
	r.Stats.Running--
	s := request.slot
	r.capacity.addActive(s, -1)
	s.running = nil
	if s.outcome != hearsayv1.CallOutcomeRunning {
		return // the call was removed while its handler ran
	}
	s.outcome = hearsayv1.CallOutcomeDone
	if hasFailed {
		s.outcome = hearsayv1.CallOutcomeFailed
		s.code = request.Code
	}
	if now >= s.deadline {
		r.remove(s)
		return
	}
	s.isPooled = request.hasPooledResponse
	s.response.body = response
	s.lastActiveAt = now
	if len(response) > r.cfg.FragmentBytes {
		addCount(&s.session.usage.largeResponses, s.method, 1)
		r.expiresAt = min(r.expiresAt, s.deadline)
	}
	r.capacity.addBytes(&s.session.usage, len(response))
	// Over a reliable transport, a large response is pushed: sent in one message. Otherwise the caller gets the first fragment,
	// or all fragments if it has allowed that (credit).
	if !r.tryPush(now, s) {
		r.replyOnCredit(now, s)
	}
}

// Step acknowledges the requests whose handler has run for ackDelay, and removes large calls at their deadline. It
// returns when Step must be called again. Call it at least once per probe interval.
func (r *Receiver) Step(now Instant) Instant {
	if now >= r.expiresAt {
		r.expire(now)
	}
	nextMark := r.stepPushQueues(now)
	next := min(r.expiresAt, nextMark)
	for len(r.delayedAcks) > 0 {
		if ack := r.delayedAcks[0]; ack.slot.outcome == hearsayv1.CallOutcomeRunning || ack.slot.isPushed {
			if now < ack.dueAt {
				next = min(next, ack.dueAt)
				break
			}
			r.reply(now, ack.slot, 0)
		}
		pop(&r.delayedAcks)
	}
	return r.stall.step(now, next, r.cfg.ProbeInterval)
}
