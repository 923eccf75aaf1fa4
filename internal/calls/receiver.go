package calls

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

const (
	// MaxRunning limits the calls that a receiver is handling or reassembling at the same time. Callers with no
	// such call can use a reserve of the same size.
	MaxRunning = 256
	// maxStoredBytes is the size of the response cache at which a receiver defers new calls. Each occupied slot
	// counts as slotOverhead bytes plus its response.
	maxStoredBytes = 32 << 20
	slotOverhead   = 192
	// maxRetentionPeriods limits how many probe intervals an idle call with a deadline keeps its cached response.
	maxRetentionPeriods = 120
	// ackDelay is how long a handler may run before the request is acknowledged. A faster response serves as the ack.
	ackDelay = 10 * time.Millisecond
)

// Request is an incoming call. The application must answer it exactly once.
type Request struct {
	// Caller is the ID of the calling member.
	Caller  string
	Method  uint32
	Payload []byte
	// Deadline is the time at which the caller gives up, or Never.
	Deadline Instant
	// From is the calling process (zero if the node calls itself), and Number the sequence number of its call.
	From   Process
	Number uint64

	// slot is set for a call from another node, and local for the node's call to itself.
	slot  *slot
	local *delivery
}

// IsOwn reports whether the node has called itself. If so, answer the request with Caller.AnswerOwn.
func (r *Request) IsOwn() bool { return r.local != nil }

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
	// Admit reports whether a method has a handler.
	Admit func(method uint32) Admission
	// IsKnown reports whether a process may still send messages, even if it is now considered dead. If not,
	// the receiver discards its state for that process, including what it needs to detect duplicates.
	IsKnown func(Process) bool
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
	Stats    ReceiverStats

	sessions map[uint64]*session
	// reassembling is the number of incomplete requests, and storedBytes the size of the response cache.
	reassembling, storedBytes int
	// delayedAcks holds the requests to acknowledge after ackDelay if their handler is still running, oldest first.
	delayedAcks []delayedAck
}

// session is the receiver's state for one calling process.
type session struct {
	nonce uint32
	// lastNumbers holds each slot's latest call number, to suppress duplicates after the call is removed from slots.
	lastNumbers []uint64
	slots       map[uint32]*slot
	// active is the number of this caller's incomplete requests and running handlers.
	active int
}

// slot holds the latest call in one slot of a session, with its cached response.
type slot struct {
	session       *session
	index, serial uint32
	number        uint64
	// outcome is Received while the request is incomplete.
	outcome      hearsayv1.CallOutcome
	method       uint32
	deadline     Instant
	request      reassembly
	response     []byte
	lastActiveAt Instant
}

type delayedAck struct {
	from  Process
	slot  *slot
	dueAt Instant
}

// NewReceiver returns a receiver without calls.
func NewReceiver(cfg ReceiverConfig) *Receiver {
	return &Receiver{cfg: cfg, sessions: make(map[uint64]*session)}
}

// Receive handles a message from the caller with the node ID id. It does not retain m or its payload.
func (r *Receiver) Receive(now Instant, from Process, id string, m *hearsayv1.AppMessage) {
	if m.Slot >= maxSlots || m.Number == 0 {
		return
	}
	caller := r.sessionOf(from)
	s := caller.slots[m.Slot]
	if s != nil && (s.number < m.Number || s.number == m.Number && m.IsOver) {
		r.remove(s) // the caller has finished or abandoned that call
		s = nil
	}
	if m.IsOver || s != nil && s.number > m.Number {
		return
	}
	if s == nil {
		var refusal hearsayv1.CallOutcome
		if s, refusal = r.accept(now, caller, m); s == nil {
			r.reply(from, &slot{index: m.Slot, serial: m.Serial, number: m.Number, outcome: refusal}, 0)
			return
		}
	}
	s.lastActiveAt, s.serial = now, m.Serial
	switch {
	case s.outcome == hearsayv1.CallOutcomeReceived && m.Channel != 0:
		r.addRequestFragment(now, from, id, s, m)
	case m.Channel != 0:
		r.reply(from, s, 0)
	default:
		r.reply(from, s, m.Piece)
	}
}

func (r *Receiver) sessionOf(from Process) *session {
	caller := r.sessions[from.Key]
	if caller != nil && caller.nonce == from.Nonce {
		return caller
	}
	if caller != nil {
		r.forget(from.Key)
	}
	caller = &session{nonce: from.Nonce}
	r.sessions[from.Key] = caller
	return caller
}

// accept stores a new call in its slot, which must be empty. If it refuses, it returns nil and the outcome to send.
func (r *Receiver) accept(now Instant, caller *session, m *hearsayv1.AppMessage) (*slot, hearsayv1.CallOutcome) {
	if m.Channel == 0 || m.Piece != 0 || int(m.Slot) < len(caller.lastNumbers) && m.Number <= caller.lastNumbers[m.Slot] {
		return nil, hearsayv1.CallOutcomeForgotten
	}
	admission := r.cfg.Admit(m.Channel)
	if admission == NotYet || r.storedBytes >= maxStoredBytes || admission == Implemented && !r.hasCapacity(caller) {
		r.Stats.Deferred++
		return nil, hearsayv1.CallOutcomeBusy
	}
	// Unimplemented is cached too, so that a duplicate cannot run a handler that is registered later.
	s := &slot{session: caller, index: m.Slot, number: m.Number, outcome: hearsayv1.CallOutcomeUnimplemented, method: m.Channel, deadline: never}
	if m.TimeoutMillis > 0 {
		s.deadline = now.Add(time.Duration(m.TimeoutMillis) * time.Millisecond)
	}
	if admission == Implemented {
		s.outcome = hearsayv1.CallOutcomeReceived
		r.reassembling++
		caller.active++
	}
	if caller.slots == nil {
		caller.slots = make(map[uint32]*slot)
	}
	for len(caller.lastNumbers) <= int(m.Slot) {
		caller.lastNumbers = append(caller.lastNumbers, 0)
	}
	caller.slots[m.Slot], caller.lastNumbers[m.Slot] = s, m.Number
	r.storedBytes += slotOverhead
	return s, 0
}

// hasCapacity reports whether the receiver can accept another call from a caller. Above MaxRunning, only callers
// without an active call are accepted, so that one caller cannot starve the others.
func (r *Receiver) hasCapacity(caller *session) bool {
	taken := r.Stats.Running + r.reassembling
	return taken < MaxRunning || caller.active == 0 && taken < 2*MaxRunning
}

// addRequestFragment acknowledges a request fragment, or passes the request to the application if it is now complete.
func (r *Receiver) addRequestFragment(now Instant, from Process, id string, s *slot, m *hearsayv1.AppMessage) {
	payload, isComplete, isValid := s.request.add(m)
	if !isValid {
		r.remove(s)
	}
	if !isComplete {
		r.reply(from, s, m.Piece)
		return
	}
	s.outcome = hearsayv1.CallOutcomeRunning
	r.reassembling--
	r.Stats.Running++
	r.Stats.Handled++
	r.delayedAcks = append(r.delayedAcks, delayedAck{from, s, now.Add(ackDelay)})
	r.Requests = append(r.Requests, &Request{
		Caller: id, Method: s.method, Payload: payload, Deadline: s.deadline, From: from, Number: s.number, slot: s,
	})
}

// Answer completes a request with a response of at most MaxBytes, or an error text if hasFailed. It retains the slice.
func (r *Receiver) Answer(now Instant, request *Request, response []byte, hasFailed bool) {
	r.Stats.Running--
	s := request.slot
	s.session.active--
	if s.outcome != hearsayv1.CallOutcomeRunning {
		return // the call was removed while its handler ran
	}
	s.outcome, s.response, s.lastActiveAt = hearsayv1.CallOutcomeDone, response, now
	if hasFailed {
		s.outcome = hearsayv1.CallOutcomeFailed
	}
	r.storedBytes += len(response)
	r.reply(request.From, s, 0)
}

// reply sends the state of a call. It acknowledges a request fragment, or carries a response fragment if there is one.
func (r *Receiver) reply(to Process, s *slot, fragment uint32) {
	m := hearsayv1.AppMessage{Number: s.number, Receiver: to.Nonce, Outcome: s.outcome, Slot: s.index, Serial: s.serial}
	switch {
	case s.outcome == hearsayv1.CallOutcomeReceived:
		m.Piece = fragment
	case fragment <= lastFragment(s.response, r.cfg.PieceBytes):
		putFragment(&m, s.response, fragment, r.cfg.PieceBytes)
	default:
		m.Outcome = hearsayv1.CallOutcomeForgotten
	}
	r.Out = append(r.Out, Outgoing{To: to, Message: m})
}

// remove frees a slot. The call number stays in the session, so that a duplicate cannot run the handler.
func (r *Receiver) remove(s *slot) {
	if s.outcome == hearsayv1.CallOutcomeReceived {
		r.reassembling--
		s.session.active--
	}
	r.storedBytes -= slotOverhead + len(s.response)
	delete(s.session.slots, s.index)
	s.outcome, s.request, s.response = hearsayv1.CallOutcomeForgotten, reassembly{}, nil
}

// Step acknowledges the requests whose handler has run for ackDelay, and returns when Step must be called again.
func (r *Receiver) Step(now Instant) Instant {
	for len(r.delayedAcks) > 0 {
		next := r.delayedAcks[0]
		if s := next.slot; s.outcome == hearsayv1.CallOutcomeRunning {
			if now < next.dueAt {
				return next.dueAt
			}
			r.reply(next.from, s, 0)
		}
		pop(&r.delayedAcks)
	}
	return never
}

// Sweep removes idle calls, and the sessions of processes that are no longer known. Call it once per probe interval.
func (r *Receiver) Sweep(now Instant) {
	isMemoryLow := r.storedBytes > maxStoredBytes/2
	for key, caller := range r.sessions { // the map order does not affect the result
		if !r.cfg.IsKnown(Process{key, caller.nonce}) {
			r.forget(key)
			continue
		}
		for _, s := range caller.slots {
			if !r.shouldKeep(now, s, isMemoryLow) {
				r.remove(s)
			}
		}
		if len(caller.slots) == 0 {
			caller.slots = nil
		}
	}
}

// shouldKeep reports whether the caller may still need a call. A caller with a deadline may stall until then, say on
// a busy host, so its response is kept beyond the idle timeout unless memory is low.
func (r *Receiver) shouldKeep(now Instant, s *slot, isMemoryLow bool) bool {
	switch idle := now.Sub(s.lastActiveAt); {
	case s.outcome == hearsayv1.CallOutcomeRunning, idle <= idleTimeoutPeriods*r.cfg.Period:
		return true
	case s.outcome == hearsayv1.CallOutcomeReceived, s.deadline == never:
		return false
	default:
		return now < s.deadline && idle <= maxRetentionPeriods*r.cfg.Period && !isMemoryLow
	}
}

// forget removes the session of a process that has ended.
func (r *Receiver) forget(key uint64) {
	for _, s := range r.sessions[key].slots {
		r.remove(s)
	}
	delete(r.sessions, key)
}
