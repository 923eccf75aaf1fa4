package membership

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/calls"
)

// callRelay connects the calls of the application (package internal/calls) to records, routes and the outbox.
// It needs no memory and sends nothing before the first call.
type callRelay struct {
	base
	updates  *broadcaster
	caller   *calls.Caller
	receiver *calls.Receiver
	// methods are those with a handler. Before openAt, others may still get one.
	methods map[uint32]bool
	openAt  Instant
	// The caller knows of the changes up to the table's version, and of the node's generation with callerNonce.
	version     uint64
	callerNonce uint32
	// greeting is the sequence of all greetings. greeted has the time of the last one to each address.
	greeting uint32
	greeted  map[netip.AddrPort]Instant
	// batch is reused by send.
	batch []calls.Outgoing
}

// Types of calls. docs/calls.md describes their guarantees.
type (
	// Call is a call of some members, with one result for each. The coordinator changes it until IsOver.
	//
	//	type Call struct {
	//		Number    uint64 // rises with each call of a process
	//		Method    uint32
	//		StartedAt Instant
	//		Results   []Result // for each member: its ID, the outcome, and the response
	//	}
	Call = calls.Call

	// CallRequest is a call of this node. Pass it to AnswerCall, once.
	//
	//	type CallRequest struct {
	//		Caller   string // ID of the calling member
	//		Method   uint32
	//		Payload  []byte
	//		Deadline Instant // when the caller gives up, or Never
	//		From     Process // key and nonce of the caller
	//		Number   uint64  // of the call
	//	}
	CallRequest = calls.Request
)

// MaxCallBytes is the size of the largest request and of the largest response of a call.
const MaxCallBytes = calls.MaxBytes

// ErrCallTooLarge is the error for a request or response of more than MaxCallBytes.
var ErrCallTooLarge = errors.New("the message is too large for a call")

// handlerGrace is the time after its start in which a node lets calls of unknown methods wait. Members can
// call it before the program has added its handlers.
const handlerGrace = time.Second

// HandleCalls makes the node accept the calls of a method, which is not 0.
func (c *Coordinator) HandleCalls(method uint32) {
	if c.calls.methods == nil {
		c.calls.methods = make(map[uint32]bool)
	}
	c.calls.methods[method] = true
}

// StartCall calls a method of distinct members. It keeps the request. The deadline may be Never; otherwise call
// CancelCall when it has come. The errors are ErrStopped, ErrObserver and ErrCallTooLarge.
func (c *Coordinator) StartCall(now Instant, method uint32, request []byte, deadline Instant, members []string) (*Call, error) {
	c.begin(now)
	switch {
	case c.stage == stageStopped:
		return nil, ErrStopped
	case c.cfg.Observer:
		return nil, ErrObserver
	case len(request) > MaxCallBytes:
		return nil, callTooLarge("request", request)
	}
	r := &c.calls
	if r.caller == nil {
		r.caller = calls.NewCaller(calls.CallerConfig{
			ID: r.cfg.ID, Period: r.cfg.ProbeInterval, PieceBytes: r.pieceBytes(), Reach: r.reach, RoundTrip: r.rtt.Mean,
		})
		r.version, r.callerNonce = r.table.Version(), r.nonce
		r.greeting, r.greeted = r.random.sequence(), make(map[netip.AddrPort]Instant)
	}
	targets := make([]calls.Target, len(members))
	for i, id := range members {
		targets[i] = r.target(id, method)
	}
	return r.caller.Start(r.now, method, request, deadline, targets), nil
}

func callTooLarge(kind string, payload []byte) error {
	return fmt.Errorf("%w: the %s has %d bytes, and the limit is %d: send it in parts, or send where to fetch it",
		ErrCallTooLarge, kind, len(payload), MaxCallBytes)
}

// CancelCall ends a call at the members that have not answered.
func (c *Coordinator) CancelCall(now Instant, call *Call) {
	c.begin(now)
	c.calls.caller.Cancel(call)
}

// TakeCalls returns the calls of this node that are over, and the calls that it must handle, since the last time.
// The slices belong to the caller.
func (c *Coordinator) TakeCalls() (over []*Call, requests []*CallRequest) {
	if caller := c.calls.caller; caller != nil {
		over, requests, caller.Over, caller.Requests = caller.Over, caller.Requests, nil, nil
	}
	if receiver := c.calls.receiver; receiver != nil && len(receiver.Requests) > 0 {
		requests, receiver.Requests = append(receiver.Requests, requests...), nil
	}
	return over, requests
}

// AnswerCall ends a request with a response, which it keeps, or with the text of an error if hasFailed. The caller
// gets an error instead of a response above MaxCallBytes.
func (c *Coordinator) AnswerCall(now Instant, request *CallRequest, response []byte, hasFailed bool) {
	c.begin(now)
	if len(response) > MaxCallBytes {
		response, hasFailed = []byte(callTooLarge("response", response).Error()), true
	}
	if request.IsOwn() {
		c.calls.caller.AnswerOwn(request, response, hasFailed)
	} else {
		c.calls.receiver.Answer(c.now, request, response, hasFailed)
	}
}

func (r *callRelay) pieceBytes() int { return r.cfg.DatagramBudget - calls.Overhead }

// target returns the present process of a member.
func (r *callRelay) target(id string, method uint32) calls.Target {
	t := calls.Target{Member: id, IsSelf: id == r.cfg.ID}
	switch e := r.table.LookupID(id); {
	case t.IsSelf && !r.methods[method]:
		t.Refusal = calls.NoHandler
	case t.IsSelf:
	case e == nil || !r.hasRecord():
		t.Refusal = calls.NoMember
	case !e.Live():
		t.Refusal = calls.Gone
	default:
		t.Process = calls.Process{Key: e.Key(), Nonce: e.Generation().Nonce()}
	}
	return t
}

func (r *callRelay) reach(p calls.Process) calls.Reach {
	e := r.member(p.Key)
	if e == nil || !e.HasNonce(p.Nonce) {
		return calls.Ended
	}
	if _, ok := r.peers.route(e); !ok {
		return calls.Unroutable
	}
	if r.table.IsDoubted(e) {
		return calls.Unheard
	}
	return calls.Reachable
}

func (r *callRelay) admit(method uint32) calls.Admission {
	switch {
	case r.methods[method]:
		return calls.Implemented
	case r.now < r.openAt:
		return calls.NotYet
	}
	return calls.Unimplemented
}

func (r *callRelay) isKnown(p calls.Process) bool {
	e := r.table.Lookup(p.Key)
	return e != nil && e.HasNonce(p.Nonce)
}

// receive handles the messages of an envelope. They must be for this generation, and calls must come from the
// present generation of a live member. So a recorded call runs no handler after a restart, or at another node.
func (r *callRelay) receive(from *sender) {
	process := calls.Process{Key: from.envelope.Sender, Nonce: from.envelope.Generation}
	for i := range from.envelope.App {
		m := &from.envelope.App[i]
		isAnswer := m.Outcome != hearsayv1.CallOutcomeUnspecified
		switch {
		case m.Number == 0 && from.envelope.Probe != 0: // a greeting
		case m.Receiver != r.nonce || m.Number == 0 || !r.hasRecord() || process.Key == r.key:
			r.stats.PartsIgnored++
		case isAnswer && r.caller != nil:
			r.caller.Answered(r.now, process, m)
		case isAnswer || !from.isCurrent || !from.entry.Live():
			r.stats.PartsIgnored++
		default:
			if r.receiver == nil {
				r.receiver = calls.NewReceiver(calls.ReceiverConfig{
					Period: r.cfg.ProbeInterval, PieceBytes: r.pieceBytes(), Admit: r.admit, IsKnown: r.isKnown,
				})
			}
			r.receiver.Receive(r.now, process, from.entry.ID(), m)
		}
	}
}

// handleAck handles the ack of a greeting.
func (r *callRelay) handleAck(from *sender) {
	if env := from.envelope; env.Ack == r.greeting {
		r.caller.Greeted(calls.Process{Key: env.Sender, Nonce: env.Generation}, hasFlag(from, hearsayv1.EnvelopeFlagCalls))
	}
}

// explains reports whether a notice is probably about calls. Greetings to a crashed member expire in the queue of
// a connection several times in each period, and each notice would void the probes of that member.
func (r *callRelay) explains(in *Inbound) bool {
	_, isGreeted := r.greeted[in.Source]
	return isGreeted && in.Notice == NoticeExpired
}

// step sends what is due, and returns the time of its next call. It comes after the other parts, so that their
// envelopes are first in the queue of the transport.
func (r *callRelay) step() Instant {
	if r.caller == nil && r.receiver == nil {
		return Never
	}
	next := Never
	if receiver := r.receiver; receiver != nil {
		next = receiver.Step(r.now)
		r.batch, receiver.Out = append(r.batch, receiver.Out...), emptied(receiver.Out)
	}
	if caller := r.caller; caller != nil {
		if r.callerNonce != r.nonce {
			r.callerNonce = r.nonce
			caller.Renewed()
		}
		if caller.Stats.Open > 0 && r.version != r.table.Version() {
			for e := range r.table.ChangedSince(r.version) {
				caller.Check(e.Key())
			}
		}
		r.version = r.table.Version()
		next = min(next, caller.Step(r.now))
		r.batch, caller.Out = append(r.batch, caller.Out...), emptied(caller.Out)
	}
	slices.SortStableFunc(r.batch, func(a, b calls.Outgoing) int { return cmp.Compare(a.To.Key, b.To.Key) })
	for rest := r.batch; len(rest) > 0; {
		rest = rest[r.send(rest):]
	}
	r.batch = emptied(r.batch)
	return next
}

// send sends one envelope with the first messages, and returns their number. It goes to the endpoint in the
// member's record, because the source of a call may be forged. Updates fill the rest.
func (r *callRelay) send(messages []calls.Outgoing) (count int) {
	first := &messages[0]
	e := r.member(first.To.Key)
	to, ok := r.peers.routeTo(first.To.Key)
	if !ok || !e.HasNonce(first.To.Nonce) {
		return 1
	}
	d := r.open(to)
	if first.IsGreeting {
		d.envelope.Probe, d.envelope.Sequence = to.key, r.greeting
		d.envelope.App = append(d.messages, hearsayv1.AppMessage{})
		r.greeted[to.address] = r.now
		r.post(d)
		return 1
	}
	d.measure(r.cfg.DatagramBudget)
	hasCall := false
	for ; count < len(messages) && messages[count].To == first.To && !messages[count].IsGreeting; count++ {
		m := &messages[count].Message
		if !d.addMessage(m) {
			break
		}
		hasCall = hasCall || m.Channel != 0
	}
	if hasCall && !r.table.HasDoubt() { // this node is new, and the receiver may not have its record yet
		d.addEntry(r.table.Self())
	}
	r.updates.postFilled(d, e)
	return max(count, 1)
}

// sweep runs once per period.
func (r *callRelay) sweep() {
	if r.receiver != nil {
		r.receiver.Sweep(r.now)
	}
	if r.caller != nil {
		r.caller.Sweep(r.now)
		maps.DeleteFunc(r.greeted, func(_ netip.AddrPort, at Instant) bool { return at < r.afterPeriods(-2) })
	}
}

// addStats adds the counters of calls.
func (r *callRelay) addStats(s *Stats) {
	if r.caller != nil {
		c := &r.caller.Stats
		s.CallsStarted, s.CallsFailed, s.CallsRepeated, s.OpenCalls = c.Started, c.Failed, c.Repeated, c.Open
	}
	if r.receiver != nil {
		c := &r.receiver.Stats
		s.CallsHandled, s.CallsDeferred, s.RunningHandlers = c.Handled, c.Deferred, c.Running
	}
}
