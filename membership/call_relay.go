package membership

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// callRelay connects the calls of the application (package internal/protocol/calls) to records, routes and the outbox.
// It sends nothing before the first call.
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
	greeter     callGreeter
	// drainedAt is the time of the last DrainCalls before Leave, and lingerUntil the limit of the latest one.
	drainedAt, lingerUntil Instant
	// awaited are the members that have left, and may still answer open calls.
	awaited []awaitedMember
	// batch has the messages of a step.
	batch []calls.Outgoing
}

type awaitedMember struct {
	process calls.Process
	address netip.AddrPort
}

// Types of calls. docs/reference/call-guarantees.md describes their guarantees.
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
	//		Header   []byte // of Call.SetHeader
	//		Code     uint32 // can be set before an answer with an error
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
	c.calls.openReceiver()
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
			ID: r.cfg.ID, Period: r.cfg.ProbeInterval, PieceBytes: r.fragmentBytes(), Reach: r.reach, RoundTrip: r.rtt.Mean,
			MinTimeout: r.minTimeout, Measured: r.noteCallTime, HasStreams: r.cfg.MaxEnvelopeBytes >= 2*r.cfg.DatagramBudget,
			UrgentMethods: urgentMethods(), IsReliable: r.reliability(),
		})
		r.version, r.callerNonce = r.table.Version(), r.nonce
		r.greeter.start(r.caller)
	}
	targets := slices.Grow(make([]calls.Target, 0, 1), len(members)) // one stays on the stack
	for _, id := range members {
		targets = append(targets, r.target(id, method))
	}
	return r.caller.Start(r.now, method, request, deadline, targets), nil
}

func callTooLarge(kind string, payload []byte) error {
	return fmt.Errorf("%w: the %s has %d bytes, and the limit is %d: send it in parts, or send where to fetch it",
		ErrCallTooLarge, kind, len(payload), MaxCallBytes)
}

// CancelCall cancels a call at the members that have not answered.
func (c *Coordinator) CancelCall(now Instant, call *Call) {
	c.begin(now)
	c.calls.caller.Cancel(c.now, call)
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

// AnswerCall completes a request with a response, which it keeps, or with the text of an error if hasFailed. The
// caller gets an error instead of a response above MaxCallBytes.
func (c *Coordinator) AnswerCall(now Instant, request *CallRequest, response []byte, hasFailed bool) {
	c.begin(now)
	if len(response) > MaxCallBytes {
		response, hasFailed = []byte(callTooLarge("response", response).Error()), true
	}
	if request.IsOwn() {
		c.calls.caller.AnswerOwn(c.now, request, response, hasFailed)
	} else {
		c.calls.receiver.Answer(c.now, request, response, hasFailed)
	}
}

// DrainMethod makes a node that is about to leave reject further calls to one method, as DrainCalls does for all.
func (c *Coordinator) DrainMethod(method uint32) {
	c.calls.openReceiver()
	c.calls.receiver.DrainMethod(method)
}

// DrainCalls makes the node reject all further calls from other members, as a step before Leave. The callers learn that no
// handler has run. It returns the time by which the callers will have fetched the present answers, unless they ask
// again. Call it repeatedly, and Leave when that time has come and all requests are answered.
//
// After Leave, the node then stays to reject the calls that are on their way, but not beyond limit.
func (c *Coordinator) DrainCalls(now, limit Instant) (fetchedAt Instant) {
	c.begin(now)
	r := &c.calls
	if r.receiver == nil {
		return now
	}
	r.receiver.Drain()
	r.lingerUntil = limit
	if c.stage != stageLeaving {
		r.drainedAt = now
	}
	return r.receiver.FetchedAt(r.retryTime())
}

// retryTime is the time in which a caller repeats a lost message several times.
func (r *callRelay) retryTime() time.Duration { return max(r.cfg.GossipInterval, 4*r.rtt.Timeout()) }

// idleAt returns the time until which a node that has announced its leave answers callers.
func (r *callRelay) idleAt() Instant {
	if r.receiver == nil {
		return 0
	}
	return min(r.receiver.QuietAt(r.now, r.drainedAt, r.retryTime()), r.lingerUntil)
}

func (r *callRelay) fragmentBytes() int { return r.cfg.DatagramBudget - calls.Overhead }

func (r *callRelay) openReceiver() {
	if r.receiver == nil {
		r.receiver = calls.NewReceiver(calls.ReceiverConfig{
			Period: r.cfg.ProbeInterval, PieceBytes: r.fragmentBytes(), Admit: r.admit, UrgentMethods: urgentMethods(), IsReliable: r.reliability(),
			IsKnown: func(p calls.Process) bool { return r.entryOf(p) != nil },
			IsLive:  func(p calls.Process) bool { return r.member(p.Key) != nil },
		})
	}
}

func processOf(e *records.Entry) calls.Process {
	return calls.Process{Key: e.Key(), Nonce: e.Generation().Nonce()}
}

// entryOf returns the entry of a process, live or not. It is nil if the member is unknown or has another generation.
func (r *callRelay) entryOf(p calls.Process) *records.Entry {
	if e := r.table.Lookup(p.Key); e != nil && e.HasNonce(p.Nonce) {
		return e
	}
	return nil
}

// isLingering reports whether a member has just left, and may still answer.
func (r *callRelay) isLingering(e *records.Entry) bool {
	return e.Verdict() == hearsayv1.VerdictRemoved && r.now.Sub(e.VerdictChangedAt()) < 2*r.cfg.ProbeInterval
}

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
		t.Process = processOf(e)
	}
	return t
}

func (r *callRelay) reach(p calls.Process) calls.Reach {
	e := r.entryOf(p)
	if e == nil || !e.Live() && !r.isLingering(e) {
		return calls.Ended
	}
	switch _, hasRoute := r.peers.route(e); {
	case !hasRoute && e.Live():
		return calls.Unroutable
	case !hasRoute:
		return calls.Ended
	case !e.Live():
		return calls.Lingering
	case r.table.IsDoubted(e):
		return calls.Unheard
	}
	return calls.Reachable
}

// reliability returns the test of whether large calls to and from a process can travel whole, or nil if none can.
func (r *callRelay) reliability() func(calls.Process) bool {
	if len(r.cfg.ReliableNetworks) == 0 {
		return nil
	}
	return func(p calls.Process) bool {
		e := r.entryOf(p)
		if e == nil {
			return false
		}
		to, ok := r.peers.route(e)
		return ok && r.isReliable(to)
	}
}

func (r *callRelay) isReliable(to destination) bool {
	return slices.Contains(r.cfg.ReliableNetworks, to.network)
}

var renewalMethod = state.TypeID(calls.RenewalMethod)

// urgentMethods returns those of the quorum, whose leases would expire behind other calls.
func urgentMethods() (ids []uint32) {
	for _, name := range calls.QuorumMethods() {
		ids = append(ids, state.TypeID(name))
	}
	return ids
}

// minTimeout slows the retransmission of renewals in a large cluster. If their receiver falls behind, all members would otherwise
// multiply its load at the same moment.
func (r *callRelay) minTimeout(method uint32) time.Duration {
	if method == renewalMethod && r.table.LiveCount() >= largeClusterSize {
		return r.cfg.ProbeInterval * 2 / 5
	}
	return 0
}

// noteCallTime notes the round trip of a call.
func (r *callRelay) noteCallTime(p calls.Process, least, most time.Duration) {
	if e := r.entryOf(p); e != nil {
		r.distances.ObserveBetween(p.Key, e.Zone(), least, most)
	}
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

// receive handles the messages of an envelope. They must be for this generation, and calls must come from the
// present generation of a live member. So a recorded call runs no handler after a restart, or at another node.
func (r *callRelay) receive(from *sender) {
	process := calls.Process{Key: from.envelope.Sender, Nonce: from.envelope.Generation}
	for i := range from.envelope.App {
		m := &from.envelope.App[i]
		isAnswer := m.Outcome != hearsayv1.CallOutcomeUnspecified
		switch {
		case m.Number == 0 && from.envelope.Probe != 0: // a greeting
		case m.Receiver != r.nonce || m.Number|m.Mark|m.Echo == 0 || !r.hasRecord() || process.Key == r.key:
			r.stats.PartsIgnored++
		case isAnswer && r.caller != nil:
			r.caller.Answered(r.now, process, m)
		case isAnswer || !from.isCurrent || !from.entry.Live():
			r.stats.PartsIgnored++
		default:
			r.openReceiver()
			r.receiver.Receive(r.now, process, from.entry.ID(), m)
		}
	}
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
		r.collect(&receiver.Out)
		r.outbox.spent = append(r.outbox.spent, receiver.Spent...)
		receiver.Spent = slices.Delete(receiver.Spent, 0, len(receiver.Spent))
	}
	if caller := r.caller; caller != nil {
		if r.callerNonce != r.nonce {
			r.callerNonce = r.nonce
			caller.Renewed()
		}
		if caller.Stats.Open > 0 && r.version != r.table.Version() {
			for e := range r.table.ChangedSince(r.version) {
				caller.Check(e.Key())
				r.noteAwaited(e)
			}
		}
		r.version = r.table.Version()
		next = min(next, caller.Step(r.now))
		r.collect(&caller.Out)
	}
	r.sendAll(r.batch)
	clear(r.batch)
	r.batch = r.batch[:0]
	return next
}

// noteAwaited notes a member that has left while calls to it are open.
func (r *callRelay) noteAwaited(e *records.Entry) {
	if process := processOf(e); !e.Live() && r.caller.Awaits(process) {
		if to, ok := r.peers.route(e); ok {
			r.awaited = append(r.awaited, awaitedMember{process, to.address})
		}
	}
}

// delayForgetting takes the addresses that the transport should forget. It holds back those of awaited members, whose
// answers would end with the connection, and adds them when their calls are over.
func (r *callRelay) delayForgetting(addresses []netip.AddrPort) []netip.AddrPort {
	r.awaited = slices.DeleteFunc(r.awaited, func(m awaitedMember) bool {
		addresses = slices.DeleteFunc(addresses, func(address netip.AddrPort) bool { return address == m.address })
		if r.caller.Awaits(m.process) {
			return false
		}
		addresses = append(addresses, m.address)
		return true
	})
	return addresses
}

// collect moves messages to the batch. All three slices keep their memory until the next sweep.
func (r *callRelay) collect(messages *[]calls.Outgoing) {
	if len(r.batch) == 0 {
		r.batch, *messages = *messages, r.batch
		return
	}
	r.batch = append(r.batch, *messages...)
	clear(*messages)
	*messages = (*messages)[:0]
}

// sendAll sends messages in as few envelopes as it can. It changes their order.
func (r *callRelay) sendAll(messages []calls.Outgoing) {
	if byReceiver := func(a, b calls.Outgoing) int { return cmp.Compare(a.To.Key, b.To.Key) }; !slices.IsSortedFunc(messages, byReceiver) {
		slices.SortStableFunc(messages, byReceiver)
	}
	for len(messages) > 0 {
		messages = messages[r.send(messages):]
	}
}

// send sends one envelope with the first messages, and returns their number. It goes to the endpoint in the
// member's record, because the source of a call may be forged. Updates fill the rest.
//
// Each whole message has a large envelope of its own. So has each run if the transport takes those, unless it would wait
// behind whole messages. The others always fit a datagram, so that they wait for neither.
func (r *callRelay) send(messages []calls.Outgoing) (count int) {
	first := &messages[0]
	e := r.entryOf(first.To)
	if e == nil || !e.Live() && !r.isLingering(e) {
		return 1
	}
	to, ok := r.peers.route(e)
	if !ok {
		return 1
	}
	if first.IsGreeting {
		r.greeter.greet(e, to, first.AsksOthers)
		return 1
	}
	d := r.open(to)
	switch isReliable := r.isReliable(to); {
	case first.IsOrdered && isReliable:
		d.isBulk = true
		d.measure(calls.WholeEnvelopeBytes)
	case first.IsBulk && !isReliable:
		d.measure(r.cfg.MaxEnvelopeBytes)
	default:
		d.measure(r.cfg.DatagramBudget)
	}
	isTransfer := first.IsBulk || first.IsOrdered
	if isTransfer {
		r.outbox.noteTransfer()
	}
	hasCall := false
	for ; count < len(messages) && sharesEnvelope(first, &messages[count]) && d.addMessage(&messages[count].Message); count++ {
		m := &messages[count].Message
		hasCall = hasCall || m.Channel != 0 && m.Outcome == hearsayv1.CallOutcomeUnspecified
	}
	if hasCall && !r.table.HasDoubt() { // this node is new, and the receiver may not have its record yet
		d.addEntry(r.table.Self())
	}
	if isTransfer || !e.Live() {
		r.post(d)
	} else {
		r.updates.postFilled(d, e)
	}
	return max(count, 1)
}

// sharesEnvelope reports whether a message can travel with an earlier one.
func sharesEnvelope(first, next *calls.Outgoing) bool {
	a, b := &first.Message, &next.Message
	switch {
	case next.To != first.To, next.IsGreeting, next.IsBulk != first.IsBulk, next.IsOrdered != first.IsOrdered:
		return false
	case first.IsOrdered:
		return next == first || b.Mark != 0
	}
	return !first.IsBulk || a.Number == b.Number && a.Serial == b.Serial && a.Piece/calls.MaxRun == b.Piece/calls.MaxRun
}

// sweep runs once per period.
func (r *callRelay) sweep() {
	r.batch = nil
	if r.receiver != nil {
		r.receiver.Out = append([]calls.Outgoing(nil), r.receiver.Out...)
		r.receiver.Sweep(r.now)
	}
	if r.caller != nil {
		r.caller.Out = append([]calls.Outgoing(nil), r.caller.Out...)
		r.caller.Sweep(r.now)
		r.greeter.sweep()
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
