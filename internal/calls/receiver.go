package calls

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

const (
	// MaxRunning is the number of calls that a receiver handles, or collects the pieces of, at the same time,
	// besides the reserve of hasPlace.
	MaxRunning = 256
	// maxStoredBytes is the memory for answers from which on a receiver takes no call. Each slot counts
	// as slotBytes besides its response.
	maxStoredBytes = 32 << 20
	slotBytes      = 192
	// maxKeptPeriods limits the time for which an answer waits for a caller with a deadline.
	maxKeptPeriods = 120
	// signAfter is how long a handler may run before the caller learns that it does.
	signAfter = 10 * time.Millisecond
)

// Request is a call that the application must handle and answer, once.
type Request struct {
	// Caller is the ID of the calling member.
	Caller  string
	Method  uint32
	Payload []byte
	// Deadline is the time at which the caller gives up, or Never.
	Deadline Instant
	// From is the calling process, and Number the number of its call. From is empty if the node calls itself.
	From   Process
	Number uint64

	// Either slot is set, or own if the node calls itself.
	slot *slot
	own  *delivery
}

// IsOwn reports whether the node has called itself. Caller.AnswerOwn takes the answer then.
func (r *Request) IsOwn() bool { return r.own != nil }

// Admission is what a receiver does with a call of a method.
type Admission uint8

const (
	// Unimplemented means that the method has no handler.
	Unimplemented Admission = iota
	// NotYet means that it may get one soon. The caller tries again.
	NotYet
	// Implemented means that the application handles the method.
	Implemented
)

// ReceiverConfig configures a Receiver.
type ReceiverConfig struct {
	// Period is the probe interval.
	Period time.Duration
	// PieceBytes is the size of the pieces of a response.
	PieceBytes int
	// Admit reports whether a method has a handler.
	Admit func(method uint32) Admission
	// IsKnown reports whether messages of a process can still reach the receiver, now or after a return
	// from the dead.
	IsKnown func(Process) bool
}

// ReceiverStats are the counters of a Receiver. Running is its present state.
type ReceiverStats struct {
	// Handled counts the requests, and Deferred the answers that a caller must try again.
	Handled, Deferred uint64
	Running           int
}

// Receiver passes each call to the application once, and answers all messages of callers.
type Receiver struct {
	cfg ReceiverConfig
	// Out has the messages to send, and Requests the calls to handle. The owner empties both.
	Out      []Outgoing
	Requests []*Request
	Stats    ReceiverStats

	callers map[uint64]*session
	// collecting is the number of incomplete requests, and stored the memory of all slots.
	collecting, stored int
	// signs has the requests whose caller may need a sign, oldest first.
	signs []sign
}

// session is what a receiver remembers of a caller.
type session struct {
	nonce uint32
	// numbers has that of the latest call in each slot, and slots the call itself until it is removed.
	numbers []uint64
	slots   map[uint32]*slot
	// places is the number of the caller's incomplete requests and running handlers.
	places int
}

// slot is the latest call in one of the slots of a caller.
type slot struct {
	session       *session
	index, serial uint32
	number        uint64
	// outcome is Received while the request is incomplete.
	outcome  hearsayv1.CallOutcome
	method   uint32
	deadline Instant
	request  assembly
	response []byte
	askedAt  Instant
}

type sign struct {
	from  Process
	slot  *slot
	dueAt Instant
}

// NewReceiver returns a receiver without calls.
func NewReceiver(cfg ReceiverConfig) *Receiver {
	return &Receiver{cfg: cfg, callers: make(map[uint64]*session)}
}

// Receive handles a message of a caller with an ID. It keeps no part of the message.
func (r *Receiver) Receive(now Instant, from Process, id string, m *hearsayv1.AppMessage) {
	if m.Slot >= maxSlots || m.Number == 0 {
		return
	}
	caller := r.sessionOf(from)
	s := caller.slots[m.Slot]
	if s != nil && (s.number < m.Number || s.number == m.Number && m.IsOver) {
		r.remove(s) // the caller has ended that call
		s = nil
	}
	if m.IsOver || s != nil && s.number > m.Number {
		return
	}
	if s == nil {
		var refusal hearsayv1.CallOutcome
		if s, refusal = r.begin(now, caller, m); s == nil {
			r.reply(from, &slot{index: m.Slot, serial: m.Serial, number: m.Number, outcome: refusal}, 0)
			return
		}
	}
	s.askedAt, s.serial = now, m.Serial
	switch {
	case s.outcome == hearsayv1.CallOutcomeReceived && m.Channel != 0:
		r.collect(now, from, id, s, m)
	case m.Channel != 0:
		r.reply(from, s, 0)
	default:
		r.reply(from, s, m.Piece)
	}
}

func (r *Receiver) sessionOf(from Process) *session {
	caller := r.callers[from.Key]
	if caller != nil && caller.nonce == from.Nonce {
		return caller
	}
	if caller != nil {
		r.forget(from.Key)
	}
	caller = &session{nonce: from.Nonce}
	r.callers[from.Key] = caller
	return caller
}

// begin puts a call into its empty slot, or returns nil and the reason.
func (r *Receiver) begin(now Instant, caller *session, m *hearsayv1.AppMessage) (*slot, hearsayv1.CallOutcome) {
	if m.Channel == 0 || m.Piece != 0 || int(m.Slot) < len(caller.numbers) && m.Number <= caller.numbers[m.Slot] {
		return nil, hearsayv1.CallOutcomeForgotten
	}
	admission := r.cfg.Admit(m.Channel)
	if admission == NotYet || r.stored >= maxStoredBytes || admission == Implemented && !r.hasPlace(caller) {
		r.Stats.Deferred++
		return nil, hearsayv1.CallOutcomeBusy
	}
	// A duplicate must not run a handler that is added later, so Unimplemented is stored, too.
	s := &slot{session: caller, index: m.Slot, number: m.Number, outcome: hearsayv1.CallOutcomeUnimplemented, method: m.Channel, deadline: never}
	if m.TimeoutMillis > 0 {
		s.deadline = now.Add(time.Duration(m.TimeoutMillis) * time.Millisecond)
	}
	if admission == Implemented {
		s.outcome = hearsayv1.CallOutcomeReceived
		r.collecting++
		caller.places++
	}
	if caller.slots == nil {
		caller.slots = make(map[uint32]*slot)
	}
	for len(caller.numbers) <= int(m.Slot) {
		caller.numbers = append(caller.numbers, 0)
	}
	caller.slots[m.Slot], caller.numbers[m.Slot] = s, m.Number
	r.stored += slotBytes
	return s, 0
}

// hasPlace reports whether the receiver can handle one more call of a caller. As many places again are reserved for
// callers that have none, so that no caller can keep the others waiting.
func (r *Receiver) hasPlace(caller *session) bool {
	taken := r.Stats.Running + r.collecting
	return taken < MaxRunning || caller.places == 0 && taken < 2*MaxRunning
}

// collect adds a piece to a request, and passes on the request when it is complete.
func (r *Receiver) collect(now Instant, from Process, id string, s *slot, m *hearsayv1.AppMessage) {
	payload, isComplete, isValid := s.request.add(m)
	if !isValid {
		r.remove(s)
	}
	if !isComplete {
		r.reply(from, s, m.Piece)
		return
	}
	s.outcome = hearsayv1.CallOutcomeRunning
	r.collecting--
	r.Stats.Running++
	r.Stats.Handled++
	r.signs = append(r.signs, sign{from, s, now.Add(signAfter)})
	r.Requests = append(r.Requests, &Request{
		Caller: id, Method: s.method, Payload: payload, Deadline: s.deadline, From: from, Number: s.number, slot: s,
	})
}

// Answer ends a request with a response of at most MaxBytes, or with the text of an error. It keeps the response.
func (r *Receiver) Answer(now Instant, request *Request, response []byte, hasFailed bool) {
	r.Stats.Running--
	s := request.slot
	s.session.places--
	if s.outcome != hearsayv1.CallOutcomeRunning {
		return // the caller has given up
	}
	s.outcome, s.response, s.askedAt = hearsayv1.CallOutcomeDone, response, now
	if hasFailed {
		s.outcome = hearsayv1.CallOutcomeFailed
	}
	r.stored += len(response)
	r.reply(request.From, s, 0)
}

// reply sends the state of a call, with a piece of the response if there is one.
func (r *Receiver) reply(to Process, s *slot, piece uint32) {
	m := hearsayv1.AppMessage{Number: s.number, Receiver: to.Nonce, Outcome: s.outcome, Slot: s.index, Serial: s.serial}
	switch {
	case s.outcome == hearsayv1.CallOutcomeReceived:
		m.Piece = piece
	case piece <= lastPiece(s.response, r.cfg.PieceBytes):
		cut(&m, s.response, piece, r.cfg.PieceBytes)
	default:
		m.Outcome = hearsayv1.CallOutcomeForgotten
	}
	r.Out = append(r.Out, Outgoing{To: to, Message: m})
}

// remove removes a call. Its number stays in the session, so that duplicates run no handler.
func (r *Receiver) remove(s *slot) {
	if s.outcome == hearsayv1.CallOutcomeReceived {
		r.collecting--
		s.session.places--
	}
	r.stored -= slotBytes + len(s.response)
	delete(s.session.slots, s.index)
	s.outcome, s.request, s.response = hearsayv1.CallOutcomeForgotten, assembly{}, nil
}

// Step tells callers that a handler takes long, and returns the time of the next call.
func (r *Receiver) Step(now Instant) Instant {
	for len(r.signs) > 0 {
		next := r.signs[0]
		if s := next.slot; s.outcome == hearsayv1.CallOutcomeRunning {
			if now < next.dueAt {
				return next.dueAt
			}
			r.reply(next.from, s, 0)
		}
		pop(&r.signs)
	}
	return never
}

// Sweep removes the calls for which their callers no longer ask, except their numbers. Call it once per period.
func (r *Receiver) Sweep(now Instant) {
	isCrowded := r.stored > maxStoredBytes/2
	for key, caller := range r.callers { // the order leaves no trace
		if !r.cfg.IsKnown(Process{key, caller.nonce}) {
			r.forget(key)
			continue
		}
		for _, s := range caller.slots {
			if !r.isWanted(now, s, isCrowded) {
				r.remove(s)
			}
		}
		if len(caller.slots) == 0 {
			caller.slots = nil
		}
	}
}

// isWanted reports whether a caller may still ask for a call. One with a deadline can be silent until then, for example
// on a busy host. Its answer stays as long as that keeps no other calls waiting.
func (r *Receiver) isWanted(now Instant, s *slot, isCrowded bool) bool {
	switch idle := now.Sub(s.askedAt); {
	case s.outcome == hearsayv1.CallOutcomeRunning, idle <= silencePeriods*r.cfg.Period:
		return true
	case s.outcome == hearsayv1.CallOutcomeReceived, s.deadline == never:
		return false
	default:
		return now < s.deadline && idle <= maxKeptPeriods*r.cfg.Period && !isCrowded
	}
}

// forget removes the session of a process that has ended.
func (r *Receiver) forget(key uint64) {
	for _, s := range r.callers[key].slots {
		r.remove(s)
	}
	delete(r.callers, key)
}
