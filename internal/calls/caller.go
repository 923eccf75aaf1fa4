package calls

import (
	"container/heap"
	"math"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

const (
	// greetAfterTimeouts is the number of consecutive timeouts after which a member gets probes instead of messages.
	// Probes are small, and even a version that does not support calls acknowledges them.
	greetAfterTimeouts = 4
	// maxDoublings limits the exponential backoff of the retransmission timeout.
	maxDoublings = 6
	// messageOverhead is the approximate size in bytes of a message without its payload.
	messageOverhead = 24
)

// CallerConfig configures a Caller.
type CallerConfig struct {
	// ID is the node ID of the caller.
	ID string
	// Period is the probe interval.
	Period time.Duration
	// PieceBytes is the maximum size of a request fragment.
	PieceBytes int
	// Reach reports whether messages can be sent to a process.
	Reach func(Process) Reach
	// RoundTrip returns the mean round-trip time (RTT) to members, or 0 if it is unknown.
	RoundTrip func() time.Duration
}

// CallerStats are the counters of a Caller. A call counts once for each receiver. Open is the number in progress.
type CallerStats struct {
	// Started counts calls, Failed those that ended without a response, and Repeated retransmission timeouts.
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
	// peers holds the recently called processes by key, and peerList holds them in a deterministic order.
	// sendQueue is the round-robin queue of those that may have something to send.
	peers               map[uint64]*peer
	peerList, sendQueue []*peer
	window              window
	timers              timerHeap
}

// NewCaller returns a caller without calls.
func NewCaller(cfg CallerConfig) *Caller {
	return &Caller{cfg: cfg, peers: make(map[uint64]*peer)}
}

// Start begins a call to the targets, which must be distinct. It retains the request, which must not exceed MaxBytes.
//
// The deadline is sent to the receivers. Call Cancel when it expires: otherwise the call ends up to one
// probe interval late.
func (c *Caller) Start(now Instant, method uint32, request []byte, deadline Instant, targets []Target) *Call {
	if len(c.peerList) == 0 { // the network may have changed since the last call
		c.window = newWindow(c.cfg.Period, c.cfg.RoundTrip())
	}
	c.lastNumber++
	call := &Call{
		Method: method, StartedAt: now, Results: make([]Result, len(targets)),
		Number: c.lastNumber, request: request, deadline: deadline, deliveries: make([]delivery, len(targets)), pending: len(targets),
	}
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
			c.Requests = append(c.Requests, &Request{Caller: c.cfg.ID, Method: method, Payload: slices.Clone(request), Deadline: deadline, Number: call.Number, local: d})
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
		meanRTT := c.cfg.RoundTrip()
		p = &peer{Process: to, silentSince: never, latestRTT: meanRTT, minRTT: meanRTT}
		c.peers[to.Key], c.peerList = p, append(c.peerList, p)
	}
	d.peer, p.usedAt = p, now
	p.pending++
	if p.isUnsupported {
		c.end(d, Unsupported, nil)
		return
	}
	p.waiting = append(p.waiting, d)
	c.schedule(p)
}

// Cancel ends a call at the receivers that have not answered.
func (c *Caller) Cancel(call *Call) {
	for i := range call.deliveries {
		c.end(&call.deliveries[i], Canceled, nil)
	}
}

// AnswerOwn is the equivalent of Receiver.Answer for a node's call to itself.
func (c *Caller) AnswerOwn(request *Request, response []byte, hasFailed bool) {
	if hasFailed {
		c.end(request.local, Failed, response)
	} else {
		c.end(request.local, Done, response)
	}
}

// Check ends the calls to a member if it is gone or unroutable. Call it when the member's record has changed.
func (c *Caller) Check(key uint64) {
	if p := c.peers[key]; p != nil && p.pending > 0 {
		c.checkReach(p)
	}
}

// Renewed ends as Lost all calls whose request was sent, even in part. Call it when the node's generation changes:
// receivers suppress duplicates per generation, so a retransmission could run a handler twice.
func (c *Caller) Renewed() {
	for _, p := range c.peerList {
		for _, d := range p.slots {
			if d != nil && d.result.MayHaveRun {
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
	}
	return reach
}

func (c *Caller) endAll(p *peer, outcome Outcome) {
	for d := range p.deliveries {
		c.end(d, outcome, nil)
	}
	p.retransmits, p.transfers, p.waiting = nil, nil, nil
}

// end sets the result of a delivery and frees its slot, unless it has already ended.
func (c *Caller) end(d *delivery, outcome Outcome, payload []byte) {
	if d.isOver() {
		return
	}
	d.result.Outcome, d.result.Payload = outcome, payload
	if outcome == NoHandler || outcome == Unsupported {
		d.result.MayHaveRun = false
	}
	if p := d.peer; p != nil {
		p.pending--
		if d.phase == sendingRest || d.phase == fetchingRest {
			m := hearsayv1.AppMessage{Number: d.call.Number, Receiver: p.Nonce, Slot: d.slot, IsOver: true}
			c.Out = append(c.Out, Outgoing{To: p.Process, Message: m})
		}
		if d.hasSlot {
			c.enterPhase(d, d.phase, 0, 0)
			p.slots[d.slot], d.response = nil, reassembly{}
			c.schedule(p)
		}
	}
	if c.Stats.Open--; outcome != Done {
		c.Stats.Failed++
	}
	if d.call.pending--; d.call.pending == 0 {
		d.call.request = nil
		c.Over = append(c.Over, d.call)
	}
}

// enterPhase closes all exchanges of a delivery, and starts a phase that transfers the fragments in [next, end).
func (c *Caller) enterPhase(d *delivery, phase phase, next, end uint32) {
	for len(d.exchanges) > 0 {
		c.close(d.exchanges[0])
	}
	d.phase, d.next, d.end = phase, next, end
	if next < end {
		d.peer.transfers = append(d.peer.transfers, d)
		c.schedule(d.peer)
	}
}

// Step handles expired timers, sends what the windows allow, and returns when Step must be called again.
func (c *Caller) Step(now Instant) Instant {
	for len(c.timers) > 0 && c.timers[0].dueAt <= now {
		c.expire(now, c.timers[0])
	}
	for len(c.sendQueue) > 0 && c.window.hasRoom() {
		p := pop(&c.sendQueue)
		p.isScheduled = false
		c.sendBatch(now, p)
	}
	if len(c.timers) == 0 {
		return never
	}
	return c.timers[0].dueAt
}

// schedule adds a peer to the send queue if it may have something to send and is not queued yet.
func (c *Caller) schedule(p *peer) {
	if !p.isScheduled && len(p.retransmits)+len(p.transfers)+len(p.waiting) > 0 {
		p.isScheduled, c.sendQueue = true, append(c.sendQueue, p)
	}
}

// sendBatch sends about one datagram of messages to a peer. An unresponsive or never-heard peer gets one at a time.
func (c *Caller) sendBatch(now Instant, p *peer) {
	greets, limit := c.checkReach(p) == Unheard || p.timeouts >= greetAfterTimeouts, peerWindow
	if greets || p.timeouts > 0 {
		limit = 1
	}
	for sent := 0; p.inFlight < limit; {
		if !c.window.hasRoom() || sent > 0 && sent+p.nextRequestBytes() > c.cfg.PieceBytes {
			c.schedule(p)
			return
		}
		x := p.next(now, c.cfg.PieceBytes)
		if x == nil {
			return
		}
		sent += c.send(now, x, greets) + messageOverhead
	}
}

// send transmits the message of an exchange, or a probe instead if greets is true. It returns the payload size.
func (c *Caller) send(now Instant, x *exchange, greets bool) int {
	d := x.delivery
	p, call := d.peer, d.call
	if now >= call.deadline {
		c.end(d, Canceled, nil)
		return 0
	}
	m := hearsayv1.AppMessage{Number: call.Number, Receiver: p.Nonce, Slot: d.slot, Piece: x.fragment, Serial: d.serial}
	if !greets && d.phase < polling {
		m.Channel, d.result.MayHaveRun = call.Method, true
		putFragment(&m, call.request, x.fragment, c.cfg.PieceBytes)
		if call.deadline != never && x.fragment == 0 {
			m.TimeoutMillis = uint32(min(call.deadline.Sub(now).Milliseconds()+1, math.MaxUint32))
		}
	}
	c.Out = append(c.Out, Outgoing{To: p.Process, Message: m, IsGreeting: greets})
	if x.last = (transmission{d.serial, now}); x.attempts == 0 {
		x.first = x.last
	}
	d.serial++
	c.window.sent++
	// Messages to unresponsive peers do not count against the window, so that dead members cannot block other calls.
	x.state, x.sendOrder, x.isInWindow, x.isGreeting = inFlight, c.window.sent, p.timeouts == 0, greets
	x.isLowLoad = c.window.inFlight < minWindow
	if p.inFlight++; x.isInWindow {
		c.window.inFlight++
	}
	p.silentSince = min(p.silentSince, now)
	x.timeout = c.backOff(p, max(x.attempts, p.timeouts))
	x.attempts++
	x.dueAt = now.Add(x.timeout)
	heap.Push(&c.timers, x)
	return len(m.Payload)
}

// timeout returns the retransmission timeout for a peer, before backoff.
func (c *Caller) timeout(p *peer) time.Duration {
	return max(c.window.rtt.Timeout(), 2*p.latestRTT, 2*ackDelay)
}

// backOff returns the retransmission timeout after consecutive timeouts, at most one probe interval. It stays short
// for the first few, which packet loss can explain.
func (c *Caller) backOff(p *peer, timeouts int) time.Duration {
	if p.timeouts > maxDoublings {
		return c.cfg.Period
	}
	timeout := c.timeout(p)
	doublings := min(max(timeouts-1, 0), maxDoublings) // one loss is no reason to wait longer
	return min(timeout<<doublings, max(4*timeout, c.cfg.Period/4), c.cfg.Period)
}

// expire queues an exchange for retransmission when its timer has expired, unless lossDeadline extends the timer.
func (c *Caller) expire(now Instant, x *exchange) {
	p := x.delivery.peer
	if x.state == inFlight {
		if x.dueAt = max(p.progress.lossDeadline(x), c.window.progress.lossDeadline(x)); x.dueAt > now {
			heap.Fix(&c.timers, x.heapIndex)
			return
		}
		c.Stats.Repeated++
		if x.isInWindow {
			c.window.congested(x)
		}
		if p.progress.at <= x.last.at && x.sendOrder > p.timeoutOrder {
			p.timeouts, p.timeoutOrder = p.timeouts+1, c.window.sent
		}
	}
	c.requeue(x)
}

// requeue queues an exchange for retransmission.
func (c *Caller) requeue(x *exchange) {
	p := x.delivery.peer
	p.retransmits = append(p.retransmits, x)
	c.setState(x, queued)
	c.schedule(p)
}

// pause delays the next transmission by half the call's age or the retransmission timeout if longer, at most longest.
func (c *Caller) pause(now Instant, x *exchange, longest time.Duration) {
	d := x.delivery
	c.setState(x, paused)
	x.attempts, x.dueAt = 0, now.Add(min(max(c.timeout(d.peer), now.Sub(d.startedAt)/2), longest))
	heap.Push(&c.timers, x)
}

func (c *Caller) close(x *exchange) {
	d := x.delivery
	c.setState(x, closed)
	d.exchanges = slices.DeleteFunc(d.exchanges, func(other *exchange) bool { return other == x })
}

// setState changes the state of an exchange. It stops its timer, and no longer counts it as in flight.
func (c *Caller) setState(x *exchange, next exchangeState) {
	if x.state == inFlight || x.state == paused {
		heap.Remove(&c.timers, x.heapIndex)
	}
	if p := x.delivery.peer; x.state == inFlight {
		if p.inFlight--; x.isInWindow {
			c.window.inFlight--
		}
		c.schedule(p)
	}
	x.state = next
}

// Greeted handles the ack of a probe sent for Outgoing.IsGreeting. knowsCalls is whether the peer supports calls.
func (c *Caller) Greeted(from Process, knowsCalls bool) {
	p := c.peers[from.Key]
	if p == nil || p.Process != from {
		return
	}
	if !knowsCalls {
		p.isUnsupported = true
		c.endAll(p, Unsupported)
		return
	}
	p.timeouts = 0
	for _, d := range p.slots {
		if d == nil {
			continue
		}
		for _, x := range d.exchanges {
			if x.state == inFlight && x.isGreeting {
				c.window.grow()
				c.requeue(x)
			}
		}
	}
	c.schedule(p)
}

// Answered handles a reply from a receiver. It does not retain m or its payload.
func (c *Caller) Answered(now Instant, from Process, m *hearsayv1.AppMessage) {
	p := c.peers[from.Key]
	if p == nil || p.Process != from {
		return
	}
	p.timeouts, p.silentSince, p.progress.at = 0, never, now
	c.schedule(p)
	if m.Slot >= uint32(len(p.slots)) {
		return
	}
	d := p.slots[m.Slot]
	if d == nil || d.call.Number != m.Number {
		return
	}
	c.sampleRTT(now, d, m.Serial)
	switch m.Outcome {
	case hearsayv1.CallOutcomeBusy:
		if d.phase == sendingFirst {
			c.pause(now, d.exchanges[0], c.cfg.Period/4)
		}
	case hearsayv1.CallOutcomeReceived:
		c.fragmentAcked(now, d, m.Piece)
	case hearsayv1.CallOutcomeRunning:
		c.schedulePoll(now, d)
	case hearsayv1.CallOutcomeDone:
		c.addResponseFragment(d, m, Done)
	case hearsayv1.CallOutcomeFailed:
		c.addResponseFragment(d, m, Failed)
	case hearsayv1.CallOutcomeUnimplemented:
		c.end(d, NoHandler, nil)
	default:
		c.end(d, Lost, nil)
	}
}

// sampleRTT measures the round-trip time of the message that a reply acknowledges, and adjusts the congestion window.
func (c *Caller) sampleRTT(now Instant, d *delivery, serial uint32) {
	at := slices.IndexFunc(d.exchanges, func(x *exchange) bool {
		return x.attempts > 0 && (x.first.serial == serial || x.last.serial == serial)
	})
	if at < 0 {
		return
	}
	x, p := d.exchanges[at], d.peer
	sample := now.Sub(x.first.at)
	if x.last.serial == serial {
		sample = now.Sub(x.last.at)
		p.progress.note(now, x.sendOrder)
		c.window.progress.note(now, x.sendOrder)
	}
	c.window.progress.at = now
	c.window.rtt.Observe(sample)
	if sample > p.minRTT+c.cfg.Period/queueDelayDivisor {
		c.window.congested(x)
	} else {
		c.window.grow()
	}
	if p.latestRTT = sample; sample < p.minRTT || !p.hasMinRTT && x.isLowLoad {
		p.minRTT, p.hasMinRTT = sample, true
	}
}

// fragmentAcked handles the acknowledgement of a request fragment. The receiver still lacks other fragments.
func (c *Caller) fragmentAcked(now Instant, d *delivery, fragment uint32) {
	switch x := d.findExchange(fragment); {
	case x == nil || d.phase > sendingRest:
		return
	case d.phase == sendingFirst:
		c.enterPhase(d, sendingRest, 1, lastFragment(d.call.request, c.cfg.PieceBytes)+1)
	default:
		c.close(x)
	}
	if len(d.exchanges) == 0 && d.next >= d.end { // only a faulty receiver acknowledges every fragment as incomplete
		c.schedulePoll(now, d)
	}
}

// schedulePoll schedules the next poll for the response. The receiver sends it unasked, but that message may be lost.
func (c *Caller) schedulePoll(now Instant, d *delivery) {
	if d.phase < polling {
		c.enterPhase(d, polling, 0, 0)
		d.startExchange(0)
	}
	if d.phase == polling {
		c.pause(now, d.exchanges[0], c.cfg.Period)
	}
}

// addResponseFragment adds a fragment to the response, and ends the delivery if the response is complete or invalid.
func (c *Caller) addResponseFragment(d *delivery, m *hearsayv1.AppMessage, outcome Outcome) {
	if d.phase < fetchingRest && m.Piece != 0 {
		return
	}
	response, isComplete, isValid := d.response.add(m)
	switch {
	case !isValid:
		c.end(d, Lost, nil)
	case isComplete:
		c.end(d, outcome, response)
	case d.phase < fetchingRest:
		c.enterPhase(d, fetchingRest, 1, m.LastPiece+1)
	default:
		if x := d.findExchange(m.Piece); x != nil {
			c.close(x)
		}
	}
}

// Sweep ends the calls that have timed out, and removes idle peers. Call it once per probe interval.
func (c *Caller) Sweep(now Instant) {
	idleCutoff := now.Add(-idleTimeoutPeriods * c.cfg.Period)
	isUnanswered := func(x *exchange) bool { return x.attempts > 0 && x.first.at <= idleCutoff }
	c.peerList = slices.DeleteFunc(c.peerList, func(p *peer) bool {
		if p.pending == 0 {
			p.silentSince = never
		} else {
			p.usedAt = now
			c.checkReach(p)
		}
		for d := range p.deliveries {
			switch call := d.call; {
			case now >= call.deadline:
				c.end(d, Canceled, nil)
			case call.deadline == never && (max(p.silentSince, call.StartedAt) <= idleCutoff || slices.ContainsFunc(d.exchanges, isUnanswered)):
				c.end(d, Silent, nil)
			}
		}
		p.waiting = slices.DeleteFunc(p.waiting, (*delivery).isOver)
		p.retransmits = slices.DeleteFunc(p.retransmits, func(x *exchange) bool { return x.state == closed })
		if p.usedAt > idleCutoff {
			return false
		}
		if c.peers[p.Key] == p {
			delete(c.peers, p.Key)
		}
		return true
	})
	if len(c.peerList) == 0 {
		c.peerList, c.sendQueue, c.timers = nil, nil, nil
	}
}
