package calls

import (
	"container/heap"
	"math"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

const (
	// greetAfter is the number of timeouts in a row after which a member gets greetings instead of messages.
	// They are small, and a member without calls answers them, too.
	greetAfter = 4
	// maxDoublings limits the backoff.
	maxDoublings = 6
	// messageBytes is about the size of a message without its payload.
	messageBytes = 24
)

// CallerConfig configures a Caller.
type CallerConfig struct {
	// ID is the node ID of the caller.
	ID string
	// Period is the probe interval.
	Period time.Duration
	// PieceBytes is the size of the pieces of a request.
	PieceBytes int
	// Reach reports whether messages can go to a process.
	Reach func(Process) Reach
	// RoundTrip returns the usual round-trip time to members.
	RoundTrip func() time.Duration
}

// CallerStats are the counters of a Caller, for each receiver of a call. Open is its present state.
type CallerStats struct {
	// Started counts the calls, Failed those that have ended without a response, and Repeated the timeouts.
	Started, Failed, Repeated uint64
	Open                      int
}

// Caller sends calls, and repeats their messages until each receiver has a result.
type Caller struct {
	cfg CallerConfig
	// Out has the messages to send, Requests the node's calls of itself, and Over the calls whose results have
	// become final. The owner empties them.
	Out      []Outgoing
	Requests []*Request
	Over     []*Call
	Stats    CallerStats

	lastNumber uint64
	// peers has the processes that were called recently, by key and in a fixed order. turns has those with
	// something to send.
	peers       map[uint64]*peer
	list, turns []*peer
	window      window
	timers      timers
}

// NewCaller returns a caller without calls.
func NewCaller(cfg CallerConfig) *Caller {
	return &Caller{cfg: cfg, peers: make(map[uint64]*peer)}
}

// Start begins a call of distinct targets. It keeps the request, which has at most MaxBytes.
//
// The deadline is passed on to the receivers. Call Cancel when it has come: otherwise the call ends up to
// a period later.
func (c *Caller) Start(now Instant, method uint32, request []byte, deadline Instant, targets []Target) *Call {
	if len(c.list) == 0 { // the network may have changed since the last call
		c.window = newWindow(c.cfg.Period, c.cfg.RoundTrip())
	}
	c.lastNumber++
	call := &Call{
		Method: method, StartedAt: now, Results: make([]Result, len(targets)),
		Number: c.lastNumber, request: request, deadline: deadline, deliveries: make([]delivery, len(targets)), open: len(targets),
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
		case t.IsSelf: // it needs no slot and no place among the handlers, so that handlers can call their own node
			d.result.MayHaveRun = true
			c.Requests = append(c.Requests, &Request{Caller: c.cfg.ID, Method: method, Payload: slices.Clone(request), Deadline: deadline, Number: call.Number, own: d})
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
		usual := c.cfg.RoundTrip()
		p = &peer{Process: to, silentSince: never, latest: usual, fastest: usual}
		c.peers[to.Key], c.list = p, append(c.list, p)
	}
	d.peer, p.usedAt = p, now
	p.open++
	if p.isUnsupported {
		c.end(d, Unsupported, nil)
		return
	}
	p.waiting = append(p.waiting, d)
	c.giveTurn(p)
}

// Cancel ends a call at the receivers that have not answered.
func (c *Caller) Cancel(call *Call) {
	for i := range call.deliveries {
		c.end(&call.deliveries[i], Canceled, nil)
	}
}

// AnswerOwn is Receiver.Answer for a request of the node to itself.
func (c *Caller) AnswerOwn(request *Request, response []byte, hasFailed bool) {
	if hasFailed {
		c.end(request.own, Failed, response)
	} else {
		c.end(request.own, Done, response)
	}
}

// Check ends the calls of a member if it is gone. Call it when the member's record has changed.
func (c *Caller) Check(key uint64) {
	if p := c.peers[key]; p != nil && p.open > 0 {
		c.reach(p)
	}
}

// Renewed ends the calls that have begun. Call it when the caller has a new generation: receivers would take
// a repetition for a new call.
func (c *Caller) Renewed() {
	for _, p := range c.list {
		for _, d := range p.slots {
			if d != nil && d.result.MayHaveRun {
				c.end(d, Lost, nil)
			}
		}
	}
}

// reach returns whether messages can go to a peer, and ends its calls if they never will.
func (c *Caller) reach(p *peer) Reach {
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
	p.repeats, p.transfers, p.waiting = nil, nil, nil
}

// end gives a delivery its result, unless it has one.
func (c *Caller) end(d *delivery, outcome Outcome, payload []byte) {
	if d.isOver() {
		return
	}
	d.result.Outcome, d.result.Payload = outcome, payload
	if outcome == NoHandler || outcome == Unsupported {
		d.result.MayHaveRun = false
	}
	if p := d.peer; p != nil {
		p.open--
		if d.phase == sending || d.phase == fetching {
			m := hearsayv1.AppMessage{Number: d.call.Number, Receiver: p.Nonce, Slot: d.slot, IsOver: true}
			c.Out = append(c.Out, Outgoing{To: p.Process, Message: m})
		}
		if d.hasSlot {
			c.enter(d, d.phase, 0, 0)
			p.slots[d.slot], d.response = nil, assembly{}
			c.giveTurn(p)
		}
	}
	if c.Stats.Open--; outcome != Done {
		c.Stats.Failed++
	}
	if d.call.open--; d.call.open == 0 {
		d.call.request = nil
		c.Over = append(c.Over, d.call)
	}
}

// enter closes the exchanges of a delivery, and begins a phase with those for the pieces from next to below end.
func (c *Caller) enter(d *delivery, phase phase, next, end uint32) {
	for len(d.open) > 0 {
		c.close(d.open[0])
	}
	d.phase, d.next, d.end = phase, next, end
	if next < end {
		d.peer.transfers = append(d.peer.transfers, d)
		c.giveTurn(d.peer)
	}
}

// Step repeats what is overdue, sends what the windows allow, and returns the time of the next call.
func (c *Caller) Step(now Instant) Instant {
	for len(c.timers) > 0 && c.timers[0].dueAt <= now {
		c.expire(now, c.timers[0])
	}
	for len(c.turns) > 0 && c.window.hasRoom() {
		p := pop(&c.turns)
		p.hasTurn = false
		c.serve(now, p)
	}
	if len(c.timers) == 0 {
		return never
	}
	return c.timers[0].dueAt
}

// giveTurn lets a peer take a turn if it may have something to send.
func (c *Caller) giveTurn(p *peer) {
	if !p.hasTurn && len(p.repeats)+len(p.transfers)+len(p.waiting) > 0 {
		p.hasTurn, c.turns = true, append(c.turns, p)
	}
}

// serve sends about one datagram to a peer. One that is silent has a single exchange in flight.
func (c *Caller) serve(now Instant, p *peer) {
	greets, limit := c.reach(p) == Unheard || p.timeouts >= greetAfter, peerWindow
	if greets || p.timeouts > 0 {
		limit = 1
	}
	for sent := 0; p.flying < limit; {
		if !c.window.hasRoom() || sent > 0 && sent+p.nextBytes() > c.cfg.PieceBytes {
			c.giveTurn(p)
			return
		}
		x := p.next(now, c.cfg.PieceBytes)
		if x == nil {
			return
		}
		sent += c.send(now, x, greets) + messageBytes
	}
}

// send sends the message of an exchange, or a greeting instead. It returns the size of the payload.
func (c *Caller) send(now Instant, x *exchange, greets bool) int {
	d := x.delivery
	p, call := d.peer, d.call
	if now >= call.deadline {
		c.end(d, Canceled, nil)
		return 0
	}
	m := hearsayv1.AppMessage{Number: call.Number, Receiver: p.Nonce, Slot: d.slot, Piece: x.piece, Serial: d.serial}
	if !greets && d.phase < polling {
		m.Channel, d.result.MayHaveRun = call.Method, true
		cut(&m, call.request, x.piece, c.cfg.PieceBytes)
		if call.deadline != never && x.piece == 0 {
			m.TimeoutMillis = uint32(min(call.deadline.Sub(now).Milliseconds()+1, math.MaxUint32))
		}
	}
	c.Out = append(c.Out, Outgoing{To: p.Process, Message: m, IsGreeting: greets})
	if x.last = (send{d.serial, now}); x.tries == 0 {
		x.first = x.last
	}
	d.serial++
	c.window.sent++
	// Members that are silent do not count, so that dead ones cannot block the calls of others.
	x.state, x.order, x.isCounted, x.isGreeting = flying, c.window.sent, p.timeouts == 0, greets
	x.isAlone = c.window.flying < minWindow
	if p.flying++; x.isCounted {
		c.window.flying++
	}
	p.silentSince = min(p.silentSince, now)
	x.timeout = c.backOff(p, max(x.tries, p.timeouts))
	x.tries++
	x.dueAt = now.Add(x.timeout)
	heap.Push(&c.timers, x)
	return len(m.Payload)
}

// timeout returns the time within which a peer normally answers.
func (c *Caller) timeout(p *peer) time.Duration {
	return max(c.window.rtt.Timeout(), 2*p.latest, 2*signAfter)
}

// backOff returns the timeout after some timeouts in a row. It stays short for as long as packet loss explains them.
func (c *Caller) backOff(p *peer, timeouts int) time.Duration {
	if p.timeouts > maxDoublings {
		return c.cfg.Period
	}
	timeout := c.timeout(p)
	doublings := min(max(timeouts-1, 0), maxDoublings) // one loss is no reason to wait longer
	return min(timeout<<doublings, max(4*timeout, c.cfg.Period/4), c.cfg.Period)
}

// expire handles an exchange whose flight or rest is over.
func (c *Caller) expire(now Instant, x *exchange) {
	p := x.delivery.peer
	if x.state == flying {
		if x.dueAt = max(p.progress.patientUntil(x), c.window.progress.patientUntil(x)); x.dueAt > now {
			heap.Fix(&c.timers, x.index)
			return
		}
		c.Stats.Repeated++
		if x.isCounted {
			c.window.congested(x)
		}
		if p.progress.at <= x.last.at && x.order > p.timedOutAt {
			p.timeouts, p.timedOutAt = p.timeouts+1, c.window.sent
		}
	}
	c.repeat(x)
}

// repeat makes an exchange due again.
func (c *Caller) repeat(x *exchange) {
	p := x.delivery.peer
	p.repeats = append(p.repeats, x)
	c.land(x, due)
	c.giveTurn(p)
}

// rest lets an exchange wait, the longer the older its call is.
func (c *Caller) rest(now Instant, x *exchange, longest time.Duration) {
	d := x.delivery
	c.land(x, resting)
	x.tries, x.dueAt = 0, now.Add(min(max(c.timeout(d.peer), now.Sub(d.begunAt)/2), longest))
	heap.Push(&c.timers, x)
}

func (c *Caller) close(x *exchange) {
	d := x.delivery
	c.land(x, closed)
	d.open = slices.DeleteFunc(d.open, func(other *exchange) bool { return other == x })
}

// land ends the flight or rest of an exchange.
func (c *Caller) land(x *exchange, next exchangeState) {
	if x.state == flying || x.state == resting {
		heap.Remove(&c.timers, x.index)
	}
	if p := x.delivery.peer; x.state == flying {
		if p.flying--; x.isCounted {
			c.window.flying--
		}
		c.giveTurn(p)
	}
	x.state = next
}

// Greeted handles the ack of a greeting.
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
		for _, x := range d.open {
			if x.state == flying && x.isGreeting {
				c.window.answered()
				c.repeat(x)
			}
		}
	}
	c.giveTurn(p)
}

// Answered handles an answer. It keeps no part of the message.
func (c *Caller) Answered(now Instant, from Process, m *hearsayv1.AppMessage) {
	p := c.peers[from.Key]
	if p == nil || p.Process != from {
		return
	}
	p.timeouts, p.silentSince, p.progress.at = 0, never, now
	c.giveTurn(p)
	if m.Slot >= uint32(len(p.slots)) {
		return
	}
	d := p.slots[m.Slot]
	if d == nil || d.call.Number != m.Number {
		return
	}
	c.measure(now, d, m.Serial)
	switch m.Outcome {
	case hearsayv1.CallOutcomeBusy:
		if d.phase == offering {
			c.rest(now, d.open[0], c.cfg.Period/4)
		}
	case hearsayv1.CallOutcomeReceived:
		c.received(now, d, m.Piece)
	case hearsayv1.CallOutcomeRunning:
		c.poll(now, d)
	case hearsayv1.CallOutcomeDone:
		c.collect(d, m, Done)
	case hearsayv1.CallOutcomeFailed:
		c.collect(d, m, Failed)
	case hearsayv1.CallOutcomeUnimplemented:
		c.end(d, NoHandler, nil)
	default:
		c.end(d, Lost, nil)
	}
}

// measure takes the round-trip time from an answer, and adapts the window.
func (c *Caller) measure(now Instant, d *delivery, serial uint32) {
	at := slices.IndexFunc(d.open, func(x *exchange) bool {
		return x.tries > 0 && (x.first.serial == serial || x.last.serial == serial)
	})
	if at < 0 {
		return
	}
	x, p := d.open[at], d.peer
	took := now.Sub(x.first.at)
	if x.last.serial == serial {
		took = now.Sub(x.last.at)
		p.progress.note(now, x.order)
		c.window.progress.note(now, x.order)
	}
	c.window.progress.at = now
	c.window.rtt.Observe(took)
	if took > p.fastest+c.cfg.Period/queueFraction {
		c.window.congested(x)
	} else {
		c.window.answered()
	}
	if p.latest = took; took < p.fastest || !p.hasFastest && x.isAlone {
		p.fastest, p.hasFastest = took, true
	}
}

// received handles the answer that a piece of the request has arrived, and that others are missing.
func (c *Caller) received(now Instant, d *delivery, piece uint32) {
	switch x := d.find(piece); {
	case x == nil || d.phase > sending:
		return
	case d.phase == offering:
		c.enter(d, sending, 1, lastPiece(d.call.request, c.cfg.PieceBytes)+1)
	default:
		c.close(x)
	}
	if len(d.open) == 0 && d.next >= d.end { // a correct receiver has another answer to the last piece
		c.poll(now, d)
	}
}

// poll lets a delivery wait for its response, and ask for it from time to time in case that it is lost.
func (c *Caller) poll(now Instant, d *delivery) {
	if d.phase < polling {
		c.enter(d, polling, 0, 0)
		d.begin(0)
	}
	if d.phase == polling {
		c.rest(now, d.open[0], c.cfg.Period)
	}
}

// collect handles a piece of the response.
func (c *Caller) collect(d *delivery, m *hearsayv1.AppMessage, outcome Outcome) {
	if d.phase < fetching && m.Piece != 0 {
		return
	}
	response, isComplete, isValid := d.response.add(m)
	switch {
	case !isValid:
		c.end(d, Lost, nil)
	case isComplete:
		c.end(d, outcome, response)
	case d.phase < fetching:
		c.enter(d, fetching, 1, m.LastPiece+1)
	default:
		if x := d.find(m.Piece); x != nil {
			c.close(x)
		}
	}
}

// Sweep ends the calls that have waited too long, and forgets idle members. Call it once per period.
func (c *Caller) Sweep(now Instant) {
	longAgo := now.Add(-silencePeriods * c.cfg.Period)
	isUnanswered := func(x *exchange) bool { return x.tries > 0 && x.first.at <= longAgo }
	c.list = slices.DeleteFunc(c.list, func(p *peer) bool {
		if p.open == 0 {
			p.silentSince = never
		} else {
			p.usedAt = now
			c.reach(p)
		}
		for d := range p.deliveries {
			switch call := d.call; {
			case now >= call.deadline:
				c.end(d, Canceled, nil)
			case call.deadline == never && (max(p.silentSince, call.StartedAt) <= longAgo || slices.ContainsFunc(d.open, isUnanswered)):
				c.end(d, Silent, nil)
			}
		}
		p.waiting = slices.DeleteFunc(p.waiting, (*delivery).isOver)
		p.repeats = slices.DeleteFunc(p.repeats, func(x *exchange) bool { return x.state == closed })
		if p.usedAt > longAgo {
			return false
		}
		if c.peers[p.Key] == p {
			delete(c.peers, p.Key)
		}
		return true
	})
	if len(c.list) == 0 {
		c.list, c.turns, c.timers = nil, nil, nil
	}
}
