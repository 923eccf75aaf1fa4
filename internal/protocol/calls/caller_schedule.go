package calls

import (
	"cmp"
	"slices"
)

// This file decides what Caller.Step sends next. It shares the congestion windows on three levels:
//
//   - Peers (receivers) take turns round-robin, in sendBatch.
//   - The lanes of a peer (one queue for each method) get equal shares of bytes, by start-time fair queueing, in next.
//   - Within a lane, small calls and transfers (requests or responses of many fragments) get equal shares, in nextOfLane.
//
// The unit of sending is an exchange: a small request, a poll for a response, or a run of up to 64 fragments of a transfer.

const (
	// peerQueue limits the single messages to one member that can be in the local queues of the transports, in fragments. These
	// messages and their replies must leave room for probes in the queue of a connection.
	peerQueue = 24
	// urgentWindow is the number of fragments that an urgent method may have in flight even if the windows are full.
	urgentWindow = minPeerWindow
	// messageOverhead is the approximate size in bytes of a message without its payload.
	messageOverhead = 24
)

// allowance says what congestion control lets the caller send to a peer now. The zero value allows nothing.
type allowance struct {
	// maxFragments is the largest number of fragments in a run. It is 0 if transfers must wait.
	maxFragments int
	// single is set if a small request or a poll may be sent.
	single bool
	// bytes is the size of the largest small request that may start: the room left in the present datagram.
	bytes int
}

// permits reports whether a call may send in its present phase.
func (a allowance) permits(d *delivery) bool {
	if d.isTransfer() {
		return a.maxFragments > 0
	}
	return a.single
}

// schedule adds a peer to the queues for which it may have something to send.
func (c *Caller) schedule(p *peer) {
	for _, l := range p.lanes {
		if !l.hasWork() {
			continue
		}
		if !p.isScheduled {
			p.isScheduled = true
			p.shared.sendQueue = append(p.shared.sendQueue, p)
		}
		p.shared.offerScout(p)
		if l.isUrgent && !p.isUrgent {
			p.isUrgent = true
			c.urgent = append(c.urgent, p)
		}
	}
}

// sendUrgent sends the calls of urgent methods to a peer, regardless of what other methods have in flight.
func (c *Caller) sendUrgent(now Instant, p *peer) {
	reach := c.checkReach(p)
	if p.needsGreeting(reach) {
		return
	}
	for _, l := range p.lanes {
		for l.isUrgent && c.hasUrgentRoom(p, l) {
			x := c.nextOfLane(now, l, allowance{maxFragments: 1, single: true, bytes: c.cfg.FragmentBytes})
			if x == nil {
				break
			}
			c.send(now, x, asMessage)
		}
	}
}

// hasUrgentRoom reports whether an urgent lane may send. An unresponsive peer gets one message of the lane at a time.
func (c *Caller) hasUrgentRoom(p *peer, l *lane) bool {
	if !p.isResponsive() {
		return l.inFlight == 0
	}
	return l.inFlight < urgentWindow*c.fragmentCost
}

// needsGreeting reports whether a peer must answer a small probe (a greeting) before it gets any more messages of calls.
func (p *peer) needsGreeting(reach Reach) bool {
	return reach == Untrusted || p.timeouts >= greetAfterTimeouts
}

// sendModeOf returns what a peer is sent. It ends the calls to a peer that is gone.
func (c *Caller) sendModeOf(p *peer) sendMode {
	reach := c.checkReach(p)
	if p.needsGreeting(reach) {
		return asGreeting
	}
	return asMessage
}

// fillWindow lets the peers of a shared window take turns, until none has more to send or the window is full.
func (c *Caller) fillWindow(now Instant, w *sharedWindow) {
	for len(w.sendQueue) > 0 {
		if !w.hasRoom() {
			c.moveOvertakenDown(now, w)
		}
		if !w.hasRoom() || len(w.sendQueue) == 0 {
			break
		}
		p := pop(&w.sendQueue)
		p.isScheduled = false
		c.sendBatch(now, p)
	}
	c.sendScout(now, w)
}

// sendBatch sends a run to a peer, or about one datagram of small messages. Then it is the next peer's turn.
func (c *Caller) sendBatch(now Instant, p *peer) {
	mode := c.sendModeOf(p)
	c.fillPipe(now, p) // large requests that travel unfragmented have their own limit (whole_request.go)
	room := c.cfg.FragmentBytes
	for room >= 0 && p.shared.hasRoom() {
		allowed := c.allow(now, p, mode)
		allowed.bytes = room
		if allowed.maxFragments == 0 && !allowed.single {
			break
		}
		x := c.next(now, p, allowed)
		if x == nil {
			break
		}
		size := c.send(now, x, mode)
		room -= size + messageOverhead
	}
	if room < c.cfg.FragmentBytes { // the peer could send, so it may be able to send more
		c.schedule(p)
	}
}

// allow returns what may be sent to a peer now. If pacing is the obstacle, it also queues the peer to be woken in time.
func (c *Caller) allow(now Instant, p *peer, mode sendMode) allowance {
	if mode == asGreeting || !p.isResponsive() { // a peer that is not known to reply gets one message at a time
		if p.path.inFlight > 0 {
			return allowance{}
		}
		return allowance{maxFragments: 1, single: true}
	}
	run := p.path.runLength(p.shared.size)
	// On a link that may be thin, and that other members use too, a long run beyond the shared window would hold up probes.
	if p.path.latestRTT > minQueueDelay && p.shared.used() > p.path.inFlight+c.fragmentCost {
		run = min(run, max((p.shared.size-p.shared.used())/c.fragmentCost, shortRun))
	}
	hasLocalRoom := p.localBytes < peerQueue*c.fragmentCost
	switch {
	case p.path.inFlight+(run+1)*c.fragmentCost/2 > p.path.window():
		// The window has no room for even half a run. The next reply or timeout schedules the peer again.
	case p.path.mustWait(now):
		if !p.isPaced {
			p.isPaced = true
			c.paced = append(c.paced, p)
		}
	case p.hasReplied:
		return allowance{maxFragments: run, single: hasLocalRoom}
	case hasLocalRoom: // the slow start
		return allowance{maxFragments: 1, single: true}
	}
	// One datagram of small calls may always be in flight (RFC 8085, section 3.1.3).
	return allowance{single: p.smallInFlight < c.fragmentCost}
}

// next returns the exchange to send to a peer, or nil. After a timeout, new small calls come before retransmissions: the network
// may drop only certain messages, such as large ones, and repeating these must not block all calls.
func (c *Caller) next(now Instant, p *peer, allowed allowance) *exchange {
	slices.SortStableFunc(p.lanes, byTurn)
	if !p.isResponsive() {
		for _, l := range p.lanes {
			if x := c.nextSmallCall(now, l, allowed); x != nil {
				return x
			}
		}
	}
	for _, l := range p.lanes {
		if x := c.nextOfLane(now, l, allowed); x != nil {
			return x
		}
	}
	return nil
}

// byTurn orders lanes by their right to send: urgent lanes first, and then by virtual time.
func byTurn(a, b *lane) int {
	switch {
	case a.isUrgent == b.isUrgent:
		return cmp.Compare(a.virtualTime, b.virtualTime)
	case a.isUrgent:
		return -1
	}
	return 1
}

// noteTurn charges a transmission of some bytes to the call's lane, and within the lane to the small calls or the transfers.
func (c *Caller) noteTurn(d *delivery, bytes int) {
	p, l := d.peer, d.lane
	cost := int64(bytes)
	p.virtualTime = max(p.virtualTime, l.virtualTime)
	l.virtualTime = p.virtualTime + cost
	if d.isTransfer() {
		// Neither kind saves up turns while it is idle: a run cancels any lead of small calls, and transfers lead by one run at most.
		l.smallCallLeadBytes = max(min(l.smallCallLeadBytes, 0)-cost, -int64(MaxRun*c.fragmentCost))
	} else {
		l.smallCallLeadBytes += cost
	}
}

// nextOfLane returns the next exchange of a lane, or nil. Retransmissions come first. Small calls and transfers get equal shares.
func (c *Caller) nextOfLane(now Instant, l *lane, allowed allowance) *exchange {
	x := l.nextRetransmit(allowed)
	if x == nil && l.smallCallLeadBytes > 0 {
		x = c.nextRun(now, l, allowed)
	}
	if x == nil {
		x = c.nextSmallCall(now, l, allowed)
	}
	if x == nil && l.smallCallLeadBytes <= 0 {
		x = c.nextRun(now, l, allowed)
	}
	return x
}

// nextSmallCall begins the oldest call with a request of one fragment, and returns its exchange or nil.
func (c *Caller) nextSmallCall(now Instant, l *lane, allowed allowance) *exchange {
	if !allowed.single {
		return nil
	}
	if d := c.begin(now, &l.small, allowed.bytes); d != nil {
		return d.startExchange(firstFragment)
	}
	return nil
}

// nextRun returns the next run of a lane, or nil. A large request begins only when the previous large request has been sent.
func (c *Caller) nextRun(now Instant, l *lane, allowed allowance) *exchange {
	if allowed.maxFragments == 0 {
		return nil
	}
	if len(l.large) > 0 && !l.isSendingRequest() && !c.sendsWhole(now, l.large[0].peer, l) {
		d := c.begin(now, &l.large, MaxBytes+MaxHeaderBytes)
		switch {
		case d == nil:
			// No request can begin, but responses may still need fetching.
		case !d.peer.hasReplied: // the reply to the first fragment ends the slow start
			return d.startExchange(firstFragment)
		default:
			c.enterPhase(d, sendingRest, 0, d.call.request.lastFragment(c.cfg.FragmentBytes)+1)
		}
	}
	return l.nextRun(allowed.maxFragments, now.Add(-c.cfg.ProbeInterval))
}

// begin takes the first call from a queue of a lane, and gives it a slot at the receiver. It returns nil if the queue is empty,
// the request exceeds maxBytes, or the call must still wait.
func (c *Caller) begin(now Instant, queue *[]*delivery, maxBytes int) *delivery {
	d := c.shedLateCalls(now, queue)
	if d == nil || d.call.request.size() > maxBytes {
		return nil
	}
	if !d.peer.hasSlotFor(d) || d.lane.isFetchingTooMuch(d) {
		return nil
	}
	if !d.lane.tryClaimStart(now, d.peer) {
		return nil
	}
	pop(queue)
	d.peer.slots.take(d)
	d.lane.started++
	d.lane.unaccepted++
	d.startedAt = now
	d.sentAt = now
	return d
}

// shedLateCalls ends the calls at the front of a queue that would miss their deadline, and only delay the calls behind them. It
// returns the first remaining call, or nil.
func (c *Caller) shedLateCalls(now Instant, queue *[]*delivery) *delivery {
	for {
		d := head(queue)
		if d == nil {
			return nil
		}
		mayShed := len(*queue) > 1 && !d.lane.isUrgent && d.peer.isResponsive()
		if !mayShed || !d.lane.load.wouldBeLate(now, d.call) {
			return d
		}
		d.lane.load.noteMissedDeadline(now, c.cfg.ProbeInterval, d.call.timeout())
		c.end(d, Overloaded, nil)
	}
}
