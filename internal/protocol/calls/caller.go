package calls

import (
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// CallerConfig configures a Caller.
type CallerConfig struct {
	// ID is the node ID of the caller.
	ID string
	// Period is the probe interval.
	Period time.Duration
	// PieceBytes is the maximum size of a request fragment.
	PieceBytes int
	// HasStreams tells that the transport sends runs on streams. It then retransmits by itself, and small messages
	// overtake them.
	HasStreams bool
	// IsReliable, if set, reports whether the present route to a process is a reliable network that takes WholeEnvelopeBytes.
	IsReliable func(Process) bool
	// UrgentMethods have calls that wait for no others.
	UrgentMethods []uint32
	// Reach reports whether messages can be sent to a process.
	Reach func(Process) Reach
	// RoundTrip returns the mean round-trip time (RTT) to members, or 0 if it is unknown.
	RoundTrip func() time.Duration
	// MinTimeout, if set, returns the least time between two transmissions of a call to a method.
	MinTimeout func(method uint32) time.Duration
	// Measured, if set, receives bounds of each round trip without the time of the handler. Runs are left out,
	// because they wait in queues.
	Measured func(p Process, least, most time.Duration)
}

// CallerStats are the counters of a Caller. A call counts once for each receiver. Open is the number in progress.
type CallerStats struct {
	// Started counts calls, Failed those that ended without a response, and Repeated retransmission timeouts and lost whole requests.
	Started, Failed, Repeated uint64
	Open                      int
}

// Caller is the client side of the RPC protocol. It retransmits until a call has a result for each receiver.
type Caller struct {
	cfg CallerConfig
	// Out holds the messages to send, Requests the node's calls to itself, and Over the finished calls.
	// The code that drives the Caller must drain all three.
	Out      []Outgoing
	Requests []*Request
	Over     []*Call
	Stats    CallerStats

	lastNumber uint64
	// segment is the cost of a full fragment.
	segment int
	// peers holds the recently called processes by key, and peerList holds them in a deterministic order.
	// sendQueue is the round-robin queue of those that may have something to send. paced wait for their path.sendAt.
	peers                      map[uint64]*peer
	peerList, sendQueue, paced []*peer
	// called have arrivals, and urgent may have urgent calls to send.
	called, urgent []*peer
	refusals       []refusal
	releases       []release
	window         window
	timers         timerHeap
	// piped have whole requests in their pipes, of which pipedBytes count against maxPipedBytes. held wait for that limit.
	piped, held []*peer
	pipedBytes  int
	// asked counts the requests for indirect probes since the last sweep. No call ends early before patientUntil.
	asked        int
	patientUntil Instant
}

// NewCaller returns a caller without calls.
func NewCaller(cfg CallerConfig) *Caller {
	return &Caller{cfg: cfg, segment: cfg.PieceBytes + datagramOverhead, peers: make(map[uint64]*peer)}
}

// Start begins a call to the targets, which must be distinct. It retains the request, which must not exceed MaxBytes.
//
// The deadline is sent to the receivers. Call Cancel when it expires: otherwise the call ends up to one
// probe interval late.
func (c *Caller) Start(now Instant, method uint32, request []byte, deadline Instant, targets []Target) *Call {
	if len(c.peerList) == 0 { // the network may have changed since the last call
		c.window = newWindow(c.segment, c.cfg.Period, c.cfg.RoundTrip())
	}
	c.lastNumber++
	call := newCall(len(targets))
	call.Number, call.Method, call.StartedAt, call.request.body, call.deadline = c.lastNumber, method, now, request, deadline
	if len(targets) == 0 {
		c.Over = append(c.Over, call)
	}
	c.Stats.Started += uint64(len(targets))
	c.Stats.Open += len(targets)
	for i, t := range targets {
		d := &call.deliveries[i]
		d.call, d.result = call, &call.Results[i]
		d.result.Member = t.Member
		switch {
		case t.Refusal != Open:
			c.end(d, t.Refusal, nil)
		case t.IsSelf: // exempt from slots and MaxRunning, so that a handler can call its own node without deadlock
			d.result.MayHaveRun = true
			d.own = &Request{Caller: c.cfg.ID, Method: method, Payload: slices.Clone(request), Deadline: deadline, Number: call.Number, local: d}
			c.Requests = append(c.Requests, d.own)
		default:
			c.enqueue(now, d, t.Process)
		}
	}
	return call
}

func (c *Caller) enqueue(now Instant, d *delivery, to Process) {
	p := c.peers[to.Key]
	if p == nil || p.Process != to {
		if p != nil {
			c.endAll(p, Gone)
		}
		p = &peer{Process: to, silentSince: never, slots: slotTable{limit: slotsOfVersion1}, path: newPath(now, c.segment, c.cfg.RoundTrip())}
		c.peers[to.Key], c.peerList = p, append(c.peerList, p)
	}
	d.peer, p.usedAt = p, now
	p.pending++
	switch {
	case p.refusal != Open:
		c.end(d, p.refusal, nil)
	case now < p.link.missingUntil:
		c.end(d, Silent, nil)
	default:
		p.arrivals = append(p.arrivals, d)
		if len(p.arrivals) == 1 {
			c.called = append(c.called, p)
		}
	}
}

// peer returns the state for a process, or nil.
func (c *Caller) peer(process Process) *peer {
	if p := c.peers[process.Key]; p != nil && p.Process == process {
		return p
	}
	return nil
}

// Cancel ends a call at the receivers that have not answered.
func (c *Caller) Cancel(now Instant, call *Call) {
	for i := range call.deliveries {
		c.giveUp(now, &call.deliveries[i])
	}
}

// AnswerOwn is the equivalent of Receiver.Answer for a node's call to itself.
func (c *Caller) AnswerOwn(now Instant, request *Request, response []byte, hasFailed bool) {
	switch {
	case request.local.isOver():
	case now >= request.Deadline:
		c.end(request.local, Canceled, nil)
	case hasFailed:
		request.local.result.Code = request.Code
		c.end(request.local, Failed, response)
	default:
		c.end(request.local, Done, response)
	}
}

// Check ends the calls to a member if it is gone or unroutable. Call it when the member's record has changed.
func (c *Caller) Check(key uint64) {
	p := c.peers[key]
	if p == nil || p.pending == 0 || c.checkReach(p) != Lingering {
		return
	}
	for d := range p.deliveries { // the member will not wait for the next poll
		if len(d.exchanges) > 0 && d.exchanges[0].state == paused {
			c.requeue(d.exchanges[0])
		}
	}
}

// Awaits reports whether a call to a process is open.
func (c *Caller) Awaits(process Process) bool {
	p := c.peer(process)
	return p != nil && p.pending > 0
}

// Renewed ends as Lost all calls whose request was sent, even in part. Call it when the node's generation changes:
// receivers suppress duplicates per generation, so a retransmission could run a handler twice.
func (c *Caller) Renewed() {
	for _, p := range c.peerList {
		for _, d := range p.slots.calls {
			if d != nil && d.isSent {
				c.end(d, Lost, nil)
			}
		}
	}
}

// checkReach returns whether messages can be sent to a peer, and ends its calls if it is gone or unroutable.
func (c *Caller) checkReach(p *peer) Reach {
	reach := c.cfg.Reach(p.Process)
	switch reach {
	case Ended:
		c.endAll(p, Gone)
	case Unroutable:
		c.endAll(p, NoRoute)
	case Lingering:
		c.refuse(p, Gone)
	}
	return reach
}

func (c *Caller) endAll(p *peer, outcome Outcome) {
	for d := range p.deliveries {
		c.end(d, outcome, nil)
	}
}

// refuse ends the calls to a peer that it cannot have received in full, and all later ones.
func (c *Caller) refuse(p *peer, outcome Outcome) {
	if p.refusal != Open {
		return
	}
	p.refusal = outcome
	for d := range p.deliveries {
		if !d.result.MayHaveRun {
			c.end(d, outcome, nil)
		}
	}
}

// end sets the result of a delivery and frees its slot, unless it has already ended.
func (c *Caller) end(d *delivery, outcome Outcome, payload []byte) {
	if d.isOver() {
		return
	}
	d.result.Outcome, d.result.Payload = outcome, payload
	if outcome == NoHandler || outcome == Unsupported || outcome == Leaving {
		d.result.MayHaveRun = false
	}
	isGivenUp := outcome == Canceled || outcome == Silent || outcome == Lost
	if d.own != nil && isGivenUp {
		d.own.abandon()
	}
	if p := d.peer; p != nil {
		p.pending--
		d.result.HasNoLink = isGivenUp && p.link.isWitnessed
		if isAnswered := outcome == Done || outcome == Failed; d.isSent && isGivenUp || d.phase == fetchingRest && !isAnswered {
			c.sendOver(p, d.slot, d.call.Number)
		}
		if d.lane != nil {
			c.leaveLane(d)
		}
	}
	c.Stats.Open--
	if outcome != Done {
		c.Stats.Failed++
	}
	d.call.pending--
	if d.call.pending == 0 {
		d.call.request = content{}
		c.Over = append(c.Over, d.call)
	}
}

// leaveLane frees what a finished delivery has taken.
func (c *Caller) leaveLane(d *delivery) {
	d.lane.pending--
	if d.hasSlot {
		c.enterPhase(d, d.phase, 0, 0)
		d.setDeferred(false)
		d.setPushTime(0)
		d.peer.slots.release(d)
		d.response = reassembly{}
		d.lane.started--
		if !d.isAccepted {
			d.lane.unaccepted--
		}
	}
	c.schedule(d.peer)
}

// sendOver tells a receiver that nobody waits for a call any more.
func (c *Caller) sendOver(p *peer, slot uint32, number uint64) {
	c.Out = append(c.Out, Outgoing{To: p.Process, Message: hearsayv1.AppMessage{Number: number, Receiver: p.Nonce, Slot: slot, IsOver: true}})
}

// enterPhase closes all exchanges of a delivery, and starts a phase that transfers the fragments in [next, end).
func (c *Caller) enterPhase(d *delivery, phase phase, next, end uint32) {
	for len(d.exchanges) > 0 {
		c.close(d.exchanges[0])
	}
	if d.next < d.end {
		d.lane.removeTransfer(d)
	}
	d.phase, d.next, d.end = phase, next, end
	if next < end {
		d.lane.addTransfer(d)
		c.schedule(d.peer)
	}
}

// Sweep ends the calls that have timed out, and removes idle peers. Call it once per probe interval.
func (c *Caller) Sweep(now Instant) {
	idleCutoff := now.Add(-idleTimeoutPeriods * c.cfg.Period)
	isUnanswered := func(x *exchange) bool { return x.attempts > 0 && x.first.at <= idleCutoff }
	silentPeers := 0
	c.asked = 0
	c.peerList = slices.DeleteFunc(c.peerList, func(p *peer) bool {
		if p.pending == 0 {
			p.silentSince = never
		} else {
			p.usedAt = now
			c.checkReach(p)
		}
		if now.Sub(p.usedAt) > 2*c.cfg.Period {
			p.link = link{}
		}
		if p.link.askAt != 0 {
			silentPeers++
		}
		for d := range p.deliveries {
			switch call := d.call; {
			case now >= call.deadline:
				c.giveUp(now, d)
			case call.deadline == never && (max(p.silentSince, call.StartedAt) <= idleCutoff || slices.ContainsFunc(d.exchanges, isUnanswered)):
				c.end(d, Silent, nil)
			}
		}
		p.tidy(idleCutoff)
		if p.path.loadedAt <= idleCutoff {
			p.path.restart(now)
		}
		if p.usedAt > idleCutoff {
			return false
		}
		if c.peers[p.Key] == p {
			delete(c.peers, p.Key)
		}
		return true
	})
	if silentPeers > maxSilentPeers {
		c.patientUntil = now.Add(patientPeriods * c.cfg.Period)
	}
	if len(c.peerList) == 0 {
		c.peerList, c.sendQueue, c.paced, c.piped, c.held, c.timers = nil, nil, nil, nil, nil, nil
	}
}
