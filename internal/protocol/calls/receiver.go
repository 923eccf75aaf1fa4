package calls

import (
	"maps"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
)

const (
	// maxRetentionPeriods limits how many probe intervals an idle call with a deadline keeps its cached response.
	maxRetentionPeriods = 120
	// ackDelay is how long a handler may run before the request is acknowledged. A faster response serves as the ack.
	ackDelay = 10 * time.Millisecond
	// maxReplies limits the messages of one step. Questions for responses beyond it are dropped, and will be repeated.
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
	// Period is the probe interval.
	Period time.Duration
	// PieceBytes is the maximum size of a response fragment.
	PieceBytes int
	// IsReliable, if set, reports whether the present route to a process is a reliable network that takes WholeEnvelopeBytes.
	IsReliable func(Process) bool
	// Admit reports whether a method has a handler.
	Admit func(method uint32) Admission
	// UrgentMethods are taken whatever memory the others use.
	UrgentMethods []uint32
	// IsKnown reports whether a process may still send messages, even if it is now considered dead. If not,
	// the receiver discards its state for that process, including what it needs to detect duplicates.
	IsKnown func(Process) bool
	// IsLive reports whether a known process is neither considered dead nor has left.
	IsLive func(Process) bool
}

// ReceiverStats are the counters of a Receiver. Running is the number of requests that await their answer.
type ReceiverStats struct {
	// Handled counts the requests passed to the application, and Deferred the replies that tell a caller to retry.
	Handled, Deferred uint64
	Running           int
}

// Receiver is the server side of the RPC protocol. It passes each call to the application at most once.
type Receiver struct {
	cfg ReceiverConfig
	// Out holds the messages to send, and Requests the calls to handle. The code that drives the Receiver drains both.
	Out      []Outgoing
	Requests []*Request
	// Spent has pooled responses that are free once the messages in Out have been sent.
	Spent [][]byte
	Stats ReceiverStats

	// answeredAt is the time at which the latest response or fragment of one was sent, and calledAt that of the latest
	// message that a reply can help. Both are 0 before the first.
	answeredAt, calledAt Instant
	sessions             map[uint64]*session
	capacity             capacity
	stall                stall
	isDraining           bool
	// drainedMethods are refused already before Drain.
	drainedMethods []uint32
	// delayedAcks holds the requests to acknowledge after ackDelay if their handler is still running, oldest first.
	delayedAcks []delayedAck
	// pushing are the sessions with whole responses under way.
	pushing []*session
	// expiresAt is not after the deadline of any call that is stored with several fragments.
	expiresAt Instant
}

// session is the receiver's state for one calling process.
type session struct {
	Process
	// lastNumbers holds each slot's latest call number, to suppress duplicates after the call is removed from slots.
	lastNumbers []uint64
	slots       []*slot
	usage       usage
	// outlet is nil unless the caller has lately got whole responses.
	outlet *outlet
}

// slot holds the latest call in one slot of a session, with its cached response.
type slot struct {
	session       *session
	index, serial uint32
	number        uint64
	// outcome is Received while the request is incomplete. running is set while it is Running.
	outcome  hearsayv1.CallOutcome
	running  *Request
	method   uint32
	deadline Instant
	request  reassembly
	// requestBytes is the size with which the request counts while it has a place.
	requestBytes int
	response     content
	code         uint32
	isPooled     bool
	// credit is the last fragment that a response before creditUntil may send unasked.
	credit      uint32
	creditUntil Instant
	// isPushed: the response is to travel whole, and has not passed the pipe.
	isPushed bool
	// isAcked: a reply has said that the handler runs.
	isAcked      bool
	lastActiveAt Instant
}

type delayedAck struct {
	slot  *slot
	dueAt Instant
}

// NewReceiver returns a receiver without calls.
func NewReceiver(cfg ReceiverConfig) *Receiver {
	return &Receiver{cfg: cfg, sessions: make(map[uint64]*session), stall: stall{dueAt: never}, expiresAt: never}
}

// Receive handles a message from the caller with the node ID id. It does not retain m or its payload.
func (r *Receiver) Receive(now Instant, from Process, id string, m *hearsayv1.AppMessage) {
	if m.Number == 0 {
		r.receiveMark(now, from, m)
		return
	}
	if m.Slot >= maxSlots {
		return
	}
	caller := r.sessionOf(from, m.Slot)
	s := caller.slots[m.Slot]
	if s != nil && (s.number < m.Number || s.number == m.Number && (m.IsOver || now >= s.deadline)) {
		r.remove(s) // the caller has finished or abandoned that call
		s = nil
	}
	if m.IsOver { // a request that arrives later runs no handler
		caller.lastNumbers[m.Slot] = max(caller.lastNumbers[m.Slot], m.Number)
	}
	if m.IsOver || s != nil && s.number > m.Number {
		return
	}
	if s == nil {
		s = r.accept(now, caller, m)
	}
	if s.running != nil && !s.isAcked && m.Serial != s.serial { // the caller must learn that its first transmission was only late
		r.reply(now, s, 0)
	}
	s.lastActiveAt, s.serial = now, m.Serial
	if s.running == nil {
		r.calledAt = now
	}
	switch {
	case m.Channel == 0:
		r.replyWithRun(now, s, runOf(m))
	case s.outcome == hearsayv1.CallOutcomeReceived:
		r.addRequestFragment(now, id, s, m)
	case m.Piece == runOf(m).highest(): // a run gets one reply
		r.reply(now, s, 0)
	}
}

// DrainMethod is Drain for one method.
func (r *Receiver) DrainMethod(method uint32) { r.drainedMethods = append(r.drainedMethods, method) }

// refuses reports whether new calls of a method are refused because the node leaves.
func (r *Receiver) refuses(method uint32) bool {
	return r.isDraining || slices.Contains(r.drainedMethods, method)
}

// sessionOf returns the session of a process, with room for a slot.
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

// accept stores a new call in its slot, which must be empty. If it refuses, the result has the outcome to send, and
// is not stored.
func (r *Receiver) accept(now Instant, caller *session, m *hearsayv1.AppMessage) *slot {
	s := &slot{session: caller, index: m.Slot, number: m.Number, outcome: hearsayv1.CallOutcomeUnimplemented, method: m.Channel, deadline: never}
	timeout := time.Duration(m.TimeoutMillis) * time.Millisecond
	switch admission := r.cfg.Admit(m.Channel); {
	case m.Channel == 0 || m.Number <= caller.lastNumbers[m.Slot]:
		s.outcome = hearsayv1.CallOutcomeForgotten
		return s
	case r.refuses(m.Channel):
		return s
	case admission == NotYet || !r.hasMemory(caller, m) || admission == Implemented && !r.capacity.hasPlace(&caller.usage, s.method),
		timeout > 0 && timeout <= r.stall.longestWait(now, r.cfg.Period): // a caller that still waits sends it again
		s.outcome = hearsayv1.CallOutcomeBusy
		if m.Piece == runOf(m).highest() {
			r.Stats.Deferred++
		}
		return s
	case admission == Implemented:
		s.outcome = hearsayv1.CallOutcomeReceived
		s.requestBytes = r.requestBytes(m)
		r.capacity.addPlaces(s, 1)
	}
	if timeout > 0 {
		s.deadline = now.Add(timeout)
	}
	if m.LastPiece > 0 {
		r.expiresAt = min(r.expiresAt, s.deadline)
	}
	// Unimplemented is stored too, so that a duplicate cannot run a handler that is registered later.
	caller.slots[m.Slot], caller.lastNumbers[m.Slot] = s, m.Number
	r.capacity.addBytes(&caller.usage, slotOverhead)
	return s
}

// requestBytes estimates the size of a large request from any of its messages. It is 0 for a small one.
func (r *Receiver) requestBytes(m *hearsayv1.AppMessage) int {
	if m.LastPiece == 0 && len(m.Payload) > r.cfg.PieceBytes {
		return min(len(m.Payload), MaxBytes)
	}
	return min(int(min(m.LastPiece, maxFragments))*r.cfg.PieceBytes, MaxBytes)
}

// hasMemory reports whether there is room for the request and the response of a new call.
func (r *Receiver) hasMemory(caller *session, m *hearsayv1.AppMessage) bool {
	return r.capacity.hasBytes(&caller.usage, m.Channel) && (r.requestBytes(m) == 0 || r.capacity.hasRequestBytes(m.Channel)) ||
		slices.Contains(r.cfg.UrgentMethods, m.Channel)
}

// addRequestFragment passes the request to the application if it is now complete. Otherwise it acknowledges a run when
// its last fragment arrives, and again if a later one completes it.
func (r *Receiver) addRequestFragment(now Instant, id string, s *slot, m *hearsayv1.AppMessage) {
	isNew, fragments := !s.request.has(runFrom(m.Piece, 1)), runOf(m)
	request, isComplete, isValid := s.request.add(m)
	if !isValid {
		r.remove(s)
	}
	if m.Credit > 0 {
		s.credit, s.creditUntil = m.Credit, now.Add(ackDelay)
	}
	if !isComplete {
		if !isValid || m.Piece == fragments.highest() || isNew && s.request.has(fragments) {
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
	r.capacity.addPlaces(s, -1)
	s.running = nil
	if s.outcome != hearsayv1.CallOutcomeRunning {
		return // the call was removed while its handler ran
	}
	s.outcome = hearsayv1.CallOutcomeDone
	if hasFailed {
		s.outcome, s.code = hearsayv1.CallOutcomeFailed, request.Code
	}
	if now >= s.deadline {
		r.remove(s)
		return
	}
	s.isPooled = request.hasPooledResponse
	s.response.body, s.lastActiveAt = response, now
	if len(response) > r.cfg.PieceBytes {
		addCount(&s.session.usage.large, s.method, 1)
		r.expiresAt = min(r.expiresAt, s.deadline)
	}
	r.capacity.addBytes(&s.session.usage, len(response))
	if !r.push(now, s) {
		r.replyOnCredit(now, s)
	}
}

// replyWithRun answers a question for response fragments.
func (r *Receiver) replyWithRun(now Instant, s *slot, wanted run) {
	if len(r.Out) >= maxReplies {
		return
	}
	if wanted.len() == 1 || wanted.highest() > s.response.lastFragment(r.cfg.PieceBytes) {
		r.reply(now, s, wanted.highest())
		return
	}
	for index := range wanted.all {
		r.reply(now, s, index)
		r.Out[len(r.Out)-1].IsBulk = true
	}
}

// reply sends the state of a call. It acknowledges a request fragment, or carries a response fragment if there is one.
func (r *Receiver) reply(now Instant, s *slot, fragment uint32) {
	m := s.replyHeader(fragment)
	if s.isPushed {
		m.Outcome = hearsayv1.CallOutcomeRunning
	}
	switch m.Outcome {
	case hearsayv1.CallOutcomeReceived:
		m.Piece, m.Run = fragment, s.request.inBlock(fragment/MaxRun)
	case hearsayv1.CallOutcomeRunning, hearsayv1.CallOutcomeBusy:
		s.isAcked = true
		m.Run = firstFragment.bits // shows version 2
	case hearsayv1.CallOutcomeUnimplemented:
		m.IsOver = r.refuses(s.method)
		if m.IsOver && !r.isDraining {
			m.Channel = s.method // the refusal is only for this method
		}
	case hearsayv1.CallOutcomeDone, hearsayv1.CallOutcomeFailed:
		if fragment > s.response.lastFragment(r.cfg.PieceBytes) {
			m.Outcome = hearsayv1.CallOutcomeForgotten
			break
		}
		r.answeredAt, m.Code = now, s.code
		s.response.putFragment(&m, fragment, r.cfg.PieceBytes)
		if fragment == 0 && m.LastPiece > 0 {
			m.Run = firstFragment.bits
		}
	}
	r.Out = append(r.Out, Outgoing{To: s.session.Process, Message: m})
}

// replyHeader returns the fields that all replies about a fragment have.
func (s *slot) replyHeader(fragment uint32) hearsayv1.AppMessage {
	m := hearsayv1.AppMessage{Number: s.number, Receiver: s.session.Nonce, Outcome: s.outcome, Slot: s.index, Serial: s.serial}
	if s.index >= manySlots && fragment == 0 {
		m.Slots = maxSlots
	}
	if s.isPushed {
		m.TimeoutMillis = s.session.outlet.pipe.millisFor(s.response.size())
	}
	return m
}

// remove frees a slot. The call number stays in the session, so that a duplicate cannot run the handler.
func (r *Receiver) remove(s *slot) {
	if s.outcome == hearsayv1.CallOutcomeReceived {
		r.capacity.addPlaces(s, -1)
	}
	if s.running != nil {
		s.running.abandon()
	}
	r.capacity.addBytes(&s.session.usage, -slotOverhead-s.response.size())
	if s.response.size() > r.cfg.PieceBytes {
		addCount(&s.session.usage.large, s.method, -1)
	}
	if s.isPushed {
		s.session.outlet.withdraw(s)
		s.endPush()
	}
	if s.isPooled && cap(s.response.body) >= buffers.MinBytes {
		r.Spent, s.isPooled = append(r.Spent, s.response.body), false
	}
	s.session.slots[s.index] = nil
	s.outcome, s.request, s.response = hearsayv1.CallOutcomeForgotten, reassembly{}, content{}
}

// forget removes the session of a process that has ended.
func (r *Receiver) forget(caller *session) {
	for _, s := range caller.slots {
		if s != nil {
			r.remove(s)
		}
	}
	delete(r.sessions, caller.Key)
}

// slots iterates over the stored calls, in an order that does not depend on chance.
func (r *Receiver) slots(yield func(*slot) bool) {
	var keys []uint64
	for key, caller := range r.sessions {
		if caller.usage.bytes > 0 {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	for _, key := range keys {
		for _, s := range r.sessions[key].slots {
			if s != nil && !yield(s) {
				return
			}
		}
	}
}

// Step acknowledges the requests whose handler has run for ackDelay, and removes large calls at their deadline. It
// returns when Step must be called again. Call it at least once per probe interval.
func (r *Receiver) Step(now Instant) Instant {
	if now >= r.expiresAt {
		r.expire(now)
	}
	next := min(r.expiresAt, r.stepOutlets(now))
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
	return r.stall.step(now, next, r.cfg.Period, r.capacity.bytes > 0)
}

// expire removes the calls whose deadline has passed. It reads all calls, so it runs at most once in ackDelay.
func (r *Receiver) expire(now Instant) {
	r.expiresAt = never
	for s := range r.slots {
		if now >= s.deadline {
			r.remove(s)
		} else if s.outcome == hearsayv1.CallOutcomeReceived || s.response.size() > r.cfg.PieceBytes {
			r.expiresAt = min(r.expiresAt, max(s.deadline, now.Add(ackDelay)))
		}
	}
}

// Sweep removes idle calls, and the sessions of processes that are no longer known. Call it once per probe interval.
func (r *Receiver) Sweep(now Instant) {
	isMemoryLow := r.capacity.isLow()
	for s := range r.slots {
		if !r.cfg.IsKnown(s.session.Process) || !r.shouldKeep(now, s, isMemoryLow) {
			r.remove(s)
		} else if s.running != nil {
			r.checkCaller(now, s)
		}
	}
	maps.DeleteFunc(r.sessions, func(_ uint64, caller *session) bool {
		if caller.usage.bytes == 0 {
			caller.slots = nil
			if o := caller.outlet; o != nil && !o.isActive && now >= max(o.pipe.stuckUntil, o.pipe.movedAt.Add(idleTimeoutPeriods*r.cfg.Period)) {
				caller.outlet = nil
			}
		}
		return !r.cfg.IsKnown(caller.Process)
	})
}

// checkCaller abandons a running call if its caller is gone. A caller that waits polls in each probe interval. If it
// does not, its message that the call is over may be lost, and a reply makes it say that again.
func (r *Receiver) checkCaller(now Instant, s *slot) {
	switch idle := now.Sub(s.lastActiveAt); {
	case !r.cfg.IsLive(s.session.Process), s.deadline == never && idle > idleTimeoutPeriods*r.cfg.Period:
		s.running.abandon()
	case s.running.onAbandon != nil && idle > r.cfg.Period*3/2:
		r.reply(now, s, 0)
	}
}

// shouldKeep reports whether the caller may still need a call. A caller with a deadline may stall until then, say on
// a busy host, so its response is kept beyond the idle timeout unless memory is low.
func (r *Receiver) shouldKeep(now Instant, s *slot, isMemoryLow bool) bool {
	switch idle := now.Sub(s.lastActiveAt); {
	case now >= s.deadline:
		return false
	case s.outcome == hearsayv1.CallOutcomeRunning, idle <= idleTimeoutPeriods*r.cfg.Period:
		return true
	case s.outcome == hearsayv1.CallOutcomeReceived, s.deadline == never:
		return false
	default:
		return idle <= maxRetentionPeriods*r.cfg.Period && !isMemoryLow
	}
}
