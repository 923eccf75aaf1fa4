package membership

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/traffic"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/state"
)

// callRelay carries the application's calls (RPCs) in the envelopes of the membership protocol.
//
// The call protocol itself is in package internal/protocol/calls, as two state machines that know nothing of members or
// addresses: a Caller for outgoing calls, and a Receiver for incoming ones. They name a peer by a calls.Process, which is a
// member's key with the random nonce of its generation, so that a restarted member is another process. The relay answers
// their questions from the member table, hands them the messages that arrive (receive), and packs their output into
// envelopes (step). It sends nothing until there is a call.
type callRelay struct {
	base
	// updates fills the spare room of envelopes with gossip.
	updates *broadcaster
	// batch collects the outgoing messages during step. It is empty in between, and only keeps its memory.
	batch []calls.Outgoing
	// jumbo knows which members take larger datagrams.
	jumbo jumboPaths

	// caller is nil until the first StartCall.
	caller *calls.Caller
	// version is the version of the member table up to which the caller has been told of changed members.
	version uint64
	// callerNonce is the nonce of this node that the caller knows. step tells the caller when a new generation changes it.
	callerNonce uint32
	// greeter probes silent receivers for the caller.
	greeter callGreeter
	// awaited are the members that have left, but may still respond to open calls: see delayForgetting.
	awaited []awaitedMember

	// receiver is nil until a handler is added or a call arrives.
	receiver *calls.Receiver
	// methods has the IDs of the methods that have a handler.
	methods map[uint32]bool
	// openAt is handlerGrace after the node's start. Until then, calls of other methods are told to try again.
	openAt Instant
	// drainedAt is the time of the last DrainCalls before Leave, or 0.
	drainedAt Instant
	// lingerUntil is the limit that was passed to the latest DrainCalls, or 0. A leaving node stays no longer for late calls.
	lingerUntil Instant
}

// awaitedMember is a member that has left while calls to it were open.
type awaitedMember struct {
	// process is the receiver of the calls.
	process calls.Process
	// address is where the transport must keep its connection.
	address netip.AddrPort
}

// Types of calls. docs/guides/calls.md describes their guarantees.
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

	// CallRequest is a call that this node must handle. Pass it to AnswerCall, once.
	//
	//	type CallRequest struct {
	//		Caller   string // ID of the calling member
	//		Method   uint32
	//		Payload  []byte
	//		Header   []byte // as the caller passed it to Call.SetHeader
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
	inside{c: c}.HandleBuiltIn(method)
	c.calls.openReceiver()
}

// HandleBuiltIn is HandleCalls for a method that every node has. A node that nobody has called then still needs no memory for calls,
// and does not stay for them after its leave.
func (in inside) HandleBuiltIn(method uint32) {
	r := &in.c.calls
	if r.methods == nil {
		r.methods = make(map[uint32]bool)
	}
	r.methods[method] = true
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
			ID: r.cfg.ID, ProbeInterval: r.cfg.ProbeInterval, FragmentBytes: r.fragmentBytes(), Reach: r.reach, RoundTrip: r.rtt.Mean,
			MinTimeout: r.minTimeout, Measured: r.noteCallTime, HasStreams: r.cfg.MaxEnvelopeBytes >= 2*r.cfg.DatagramBudget,
			UrgentMethods: urgentMethods(), IsReliable: r.reliability(),
		})
		r.version = r.table.Version()
		r.callerNonce = r.nonce
		r.greeter.start(r.caller)
	}
	targets := slices.Grow(make([]calls.Target, 0, 1), len(members)) // a single target needs no allocation
	for _, id := range members {
		targets = append(targets, r.target(id, method))
	}
	return r.caller.Start(r.now, method, request, deadline, targets), nil
}

// callTooLarge returns the error for an oversized payload. kind is "request" or "response".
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
		over = caller.Over
		requests = caller.Requests
		caller.Over = nil
		caller.Requests = nil
	}
	if receiver := c.calls.receiver; receiver != nil && len(receiver.Requests) > 0 {
		requests = append(receiver.Requests, requests...)
		receiver.Requests = nil
	}
	return over, requests
}

// AnswerCall completes a request with a response, which it keeps, or with the text of an error if hasFailed. The
// caller gets an error instead of a response above MaxCallBytes.
func (c *Coordinator) AnswerCall(now Instant, request *CallRequest, response []byte, hasFailed bool) {
	c.begin(now)
	if len(response) > MaxCallBytes {
		response = []byte(callTooLarge("response", response).Error())
		hasFailed = true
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

// idleAt returns the time until which a node that has announced its leave should stay, to respond to calls that are on their way.
func (r *callRelay) idleAt() Instant {
	if r.receiver == nil {
		return 0
	}
	return min(r.receiver.QuietAt(r.now, r.drainedAt, r.retryTime()), r.lingerUntil)
}

// fragmentBytes returns how much of a request or response fits into one datagram.
func (r *callRelay) fragmentBytes() int { return r.cfg.DatagramBudget - calls.Overhead }

// openReceiver creates the receiver if there is none yet.
func (r *callRelay) openReceiver() {
	if r.receiver == nil {
		r.receiver = calls.NewReceiver(calls.ReceiverConfig{
			ProbeInterval: r.cfg.ProbeInterval, FragmentBytes: r.fragmentBytes(), Admit: r.admit, UrgentMethods: urgentMethods(), IsReliable: r.reliability(),
			IsKnown: func(p calls.Process) bool { return r.entryOf(p) != nil },
			IsLive:  func(p calls.Process) bool { return r.livePeer(p.Key) != nil },
		})
	}
}

// processOf returns the current process of a member.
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

// isLingering reports whether a member has just left, and may still respond to calls (idleAt).
func (r *callRelay) isLingering(e *records.Entry) bool {
	return e.Verdict() == hearsayv1.VerdictRemoved && r.now.Sub(e.VerdictChangedAt()) < 2*r.cfg.ProbeInterval
}

// hasEnded reports whether a process takes no further part in calls. e is the result of entryOf.
func (r *callRelay) hasEnded(e *records.Entry) bool {
	if e == nil {
		return true
	}
	return !e.Live() && !r.isLingering(e)
}

// target resolves the ID of a member to its current process, or to the reason why the call must fail at once.
func (r *callRelay) target(id string, method uint32) calls.Target {
	t := calls.Target{Member: id, IsSelf: id == r.cfg.ID}
	switch e := r.table.LookupID(id); {
	case t.IsSelf && !r.methods[method]:
		t.Refusal = calls.NoHandler
	case t.IsSelf: // a local call needs no process
	// Without a member record of its own, this node is no member, and others would ignore its call.
	case e == nil || !r.hasRecord():
		t.Refusal = calls.NoMember
	case !e.Live():
		t.Refusal = calls.Gone
	default:
		t.Process = processOf(e)
	}
	return t
}

// reach tells the caller whether it can still expect responses from a process, and can send to it.
func (r *callRelay) reach(p calls.Process) calls.Reach {
	e := r.entryOf(p)
	if r.hasEnded(e) {
		return calls.Ended
	}
	switch _, hasRoute := r.peers.route(e); {
	case !hasRoute && e.Live():
		return calls.Unroutable
	case !hasRoute:
		return calls.Ended
	case !e.Live():
		return calls.Lingering
	case !r.table.IsTrusted(e):
		return calls.Untrusted
	}
	return calls.Reachable
}

// reliability returns a function that tells whether the route to a process is reliable, so that large calls need not be cut into
// datagrams. It returns nil if this node has no reliable network.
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

// renewalMethod is the ID of the method by which all members renew their leases with the Raft leader (package quorum).
var renewalMethod = state.TypeID(unlinked.RenewalMethod)

// urgentMethods returns the IDs of the methods that overtake other calls. They belong to package quorum, whose leases would
// expire if its calls waited in a queue.
func urgentMethods() (ids []uint32) {
	for _, name := range unlinked.QuorumMethods() {
		ids = append(ids, state.TypeID(name))
	}
	return ids
}

// minTimeout returns the least time before a call of a method is retransmitted. It slows only lease renewals in a large cluster.
// If the Raft leader falls behind, all members would otherwise multiply its load at the same moment.
func (r *callRelay) minTimeout(method uint32) time.Duration {
	if method == renewalMethod && r.table.LiveCount() >= largeClusterSize {
		return r.cfg.ProbeInterval * 2 / 5
	}
	return 0
}

// noteCallTime adds a call to the measured round trips. Only bounds are known, because the time includes the handler.
func (r *callRelay) noteCallTime(p calls.Process, least, most time.Duration) {
	if e := r.entryOf(p); e != nil {
		r.distances.ObserveBetween(p.Key, e.Zone(), least, most)
	}
}

// admit tells the receiver whether a method has a handler, or may be about to get one.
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
		isForThisProcess := m.Receiver == r.nonce && r.hasRecord()
		// The message belongs to no call (Number), and neither asks (Mark) nor confirms (Echo) that earlier data has arrived.
		isEmpty := m.Number|m.Mark|m.Echo == 0
		switch {
		case m.Number == 0 && from.envelope.Probe != 0: // a greeting (call_greeter.go), which the prober has acknowledged
		case !isForThisProcess || isEmpty || process.Key == r.key:
			r.stats.PartsIgnored++
		case isAnswer && r.caller != nil:
			r.caller.Answered(r.now, process, m)
		case isAnswer || !from.isKnownProcess || !from.entry.Live():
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
		// Unsent envelopes may still point into the buffers that the receiver is done with, so the outbox recycles them.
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

// delayForgetting edits the list of addresses whose connections the transport should close. It removes the addresses of awaited
// members, whose responses would be lost with the connection, and adds each when its calls are over.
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

// collect moves the output of the caller or the receiver to the batch. Both slices keep their memory until the next sweep.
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
	byReceiver := func(a, b calls.Outgoing) int { return cmp.Compare(a.To.Key, b.To.Key) }
	if !slices.IsSortedFunc(messages, byReceiver) {
		slices.SortStableFunc(messages, byReceiver)
	}
	for len(messages) > 0 {
		messages = messages[r.send(messages):]
	}
}

// send sends one envelope with as many of the first messages as can share it. It returns how many it has sent or dropped,
// at least one. Even a response goes to the endpoint in the member's record, because the source address of a call may be
// forged.
//
// The first message determines the size of the envelope:
//
//   - A large message for a reliable network (IsOrdered) gets a large envelope, which the transport keeps in order.
//   - Consecutive fragments of a large message (IsBulk) share the largest envelope that the transport takes. Not so on a reliable
//     network, where such an envelope would queue behind the ordered ones.
//   - All others fit into a datagram, so that they wait for no large transfer. Gossip fills the spare room.
func (r *callRelay) send(messages []calls.Outgoing) (count int) {
	first := &messages[0]
	e := r.entryOf(first.To)
	if r.hasEnded(e) {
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
	budget := r.cfg.DatagramBudget
	var class traffic.Class
	switch isReliable := r.isReliable(to); {
	case isReliable && first.IsOrdered:
		budget, class = calls.WholeEnvelopeBytes, traffic.ClassBulk
	case isReliable: // also fragments, which are used there to pass the ordered messages
		class = traffic.ClassCall
	case first.IsBulk:
		budget = r.jumbo.bulkBudget(to, &first.Message)
	}
	d := r.newEnvelope(to)
	d.class = class
	d.measure(budget)
	isTransfer := first.IsBulk || first.IsOrdered
	if isTransfer {
		r.outbox.noteTransfer()
	}
	hasCall := false
	for ; count < len(messages) && sharesEnvelope(first, &messages[count]); count++ {
		m := &messages[count].Message
		if !d.addMessage(m) {
			break // the envelope is full
		}
		if m.Channel != 0 && m.Outcome == hearsayv1.CallOutcomeUnspecified { // a request, and not a response
			hasCall = true
		}
	}
	if hasCall && !r.table.DistrustsUnheard() { // this node has only just joined, and the receiver may not have its record yet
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
		return next == first || b.Mark != 0 // only a mark, which asks whether all earlier data has arrived, rides along
	case first.IsBulk:
		// Piece is the index of a fragment. An envelope takes one aligned group of calls.MaxRun fragments of one message.
		return a.Number == b.Number && a.Serial == b.Serial && a.Piece/calls.MaxRun == b.Piece/calls.MaxRun
	}
	return true
}

// sweep expires old state, and releases the memory that a burst of calls has left in the queues. It runs once in each probe
// interval.
func (r *callRelay) sweep() {
	r.batch = nil
	r.jumbo.sweep()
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

func (r *callRelay) addStats(s *Stats) {
	if r.caller != nil {
		c := &r.caller.Stats
		s.CallsStarted = c.Started
		s.CallsFailed = c.Failed
		s.CallsRepeated = c.Repeated
		s.OpenCalls = c.Open
	}
	if r.receiver != nil {
		c := &r.receiver.Stats
		s.CallsHandled = c.Handled
		s.CallsDeferred = c.Deferred
		s.RunningHandlers = c.Running
	}
}
