package calls

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

const (
	// MaxRunning is the number of calls that a receiver handles, or collects the pieces of, at the same time.
	MaxRunning = 256
	// maxStoredBytes is the memory for answers from which on a receiver takes no call. Each slot counts
	// as slotBytes besides its response.
	maxStoredBytes = 32 << 20
	slotBytes      = 192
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
	slots map[uint32]*slot
	// floor is the highest number of the slots that were removed.
	floor   uint64
	askedAt Instant
}

// slot is the latest call in one of the slots of a caller.
type slot struct {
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
	from   Process
	slot   *slot
	number uint64
	dueAt  Instant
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
	caller := r.callers[from.Key]
	if caller == nil || caller.nonce != from.Nonce {
		if caller != nil {
			r.removeSlots(caller)
		}
		caller = &session{nonce: from.Nonce}
		r.callers[from.Key] = caller
	}
	caller.askedAt = now
	s := caller.slots[m.Slot]
	if s == nil || s.number < m.Number {
		if s = r.begin(now, from, caller, m); s == nil {
			return
		}
	}
	if s.number > m.Number {
		return
	}
	s.askedAt, s.serial = now, m.Serial
	switch {
	case m.IsOver:
		r.release(s)
	case s.outcome == hearsayv1.CallOutcomeReceived && m.Channel != 0:
		r.collect(now, from, id, s, m)
	case m.Channel != 0:
		r.reply(from, s, 0)
	default:
		r.reply(from, s, m.Piece)
	}
}

// begin puts a call into its slot. It returns nil, and has answered, if it does not take the call.
func (r *Receiver) begin(now Instant, from Process, caller *session, m *hearsayv1.AppMessage) *slot {
	s := caller.slots[m.Slot]
	if s != nil {
		r.release(s) // the caller has ended the previous call
	}
	refuse := func(outcome hearsayv1.CallOutcome) *slot {
		r.reply(from, &slot{index: m.Slot, serial: m.Serial, number: m.Number, outcome: outcome}, 0)
		return nil
	}
	if m.IsOver {
		return nil
	}
	if m.Number <= caller.floor || m.Channel == 0 || m.Piece != 0 {
		return refuse(hearsayv1.CallOutcomeForgotten)
	}
	admission := r.cfg.Admit(m.Channel)
	if admission == NotYet || r.stored >= maxStoredBytes || admission == Implemented && r.Stats.Running+r.collecting >= MaxRunning {
		r.Stats.Deferred++
		return refuse(hearsayv1.CallOutcomeBusy)
	}
	if s == nil {
		if caller.slots == nil {
			caller.slots = make(map[uint32]*slot)
		}
		s = &slot{}
		caller.slots[m.Slot] = s
		r.stored += slotBytes
	}
	// A duplicate must not run a handler that is added later, so Unimplemented is stored, too.
	*s = slot{index: m.Slot, number: m.Number, outcome: hearsayv1.CallOutcomeUnimplemented, method: m.Channel, deadline: never}
	if m.TimeoutMillis > 0 {
		s.deadline = now.Add(time.Duration(m.TimeoutMillis) * time.Millisecond)
	}
	if admission == Implemented {
		s.outcome = hearsayv1.CallOutcomeReceived
		r.collecting++
	}
	return s
}

// collect adds a piece to a request, and passes on the request when it is complete.
func (r *Receiver) collect(now Instant, from Process, id string, s *slot, m *hearsayv1.AppMessage) {
	payload, isComplete, isValid := s.request.add(m)
	if !isValid {
		r.release(s)
	}
	if !isComplete {
		r.reply(from, s, m.Piece)
		return
	}
	s.outcome = hearsayv1.CallOutcomeRunning
	r.collecting--
	r.Stats.Running++
	r.Stats.Handled++
	r.signs = append(r.signs, sign{from, s, s.number, now.Add(signAfter)})
	r.Requests = append(r.Requests, &Request{
		Caller: id, Method: s.method, Payload: payload, Deadline: s.deadline, From: from, Number: s.number, slot: s,
	})
}

// Answer ends a request with a response of at most MaxBytes, or with the text of an error. It keeps the response.
func (r *Receiver) Answer(now Instant, request *Request, response []byte, hasFailed bool) {
	r.Stats.Running--
	s := request.slot
	if s.number != request.Number || s.outcome != hearsayv1.CallOutcomeRunning {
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
		return
	}
	r.Out = append(r.Out, Outgoing{To: to, Message: m})
}

// release frees the request and the response of a call. Its number stays, so that duplicates run no handler.
func (r *Receiver) release(s *slot) {
	if s.outcome == hearsayv1.CallOutcomeReceived {
		r.collecting--
	}
	r.stored -= len(s.response)
	s.outcome, s.request, s.response = hearsayv1.CallOutcomeForgotten, assembly{}, nil
}

// Step tells callers that a handler takes long, and returns the time of the next call.
func (r *Receiver) Step(now Instant) Instant {
	for len(r.signs) > 0 {
		next := r.signs[0]
		if s := next.slot; s.number == next.number && s.outcome == hearsayv1.CallOutcomeRunning {
			if now < next.dueAt {
				return next.dueAt
			}
			r.reply(next.from, s, 0)
		}
		pop(&r.signs)
	}
	return never
}

// Sweep releases what callers no longer ask for. Call it once per period. Of a caller that has been idle for
// long, one number remains.
func (r *Receiver) Sweep(now Instant) {
	idleBefore := now.Add(-silencePeriods * r.cfg.Period)
	for key, caller := range r.callers { // the order leaves no trace
		isIdle := caller.askedAt < idleBefore
		for _, s := range caller.slots {
			switch {
			case s.askedAt >= idleBefore, s.outcome == hearsayv1.CallOutcomeRunning:
				isIdle = false
			case s.outcome == hearsayv1.CallOutcomeReceived, len(s.response) > 0:
				r.release(s)
			}
		}
		if !r.cfg.IsKnown(Process{key, caller.nonce}) {
			delete(r.callers, key)
			isIdle = true
		}
		if isIdle {
			r.removeSlots(caller)
		}
	}
}

func (r *Receiver) removeSlots(caller *session) {
	for _, s := range caller.slots {
		r.release(s)
		r.stored -= slotBytes
		caller.floor = max(caller.floor, s.number)
	}
	caller.slots = nil
}
