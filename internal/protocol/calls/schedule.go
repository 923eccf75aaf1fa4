package calls

import (
	"cmp"
	"slices"
)

// This file decides what is sent next. Members take turns, and so do the methods of each, by bytes (start-time fair queueing).

const (
	// peerQueue limits the single messages to one member that can be in local queues, in fragments. They and their replies must
	// leave room for probes in the queue of a connection.
	peerQueue = 24
	// urgentWindow is the number of fragments that an urgent method may have in flight, whatever the others have.
	urgentWindow = minPeerWindow
	// messageOverhead is the approximate size in bytes of a message without its payload.
	messageOverhead = 24
)

// allowance says what may be sent.
type allowance struct {
	// run is the number of fragments in a run. It is 0 if transfers must wait.
	run int
	// single: a small request or a poll may be sent. A new request must not exceed bytes.
	single bool
	bytes  int
}

// schedule adds a peer to the queues for which it may have something to send.
func (c *Caller) schedule(p *peer) {
	for _, l := range p.lanes {
		if !l.hasWork() {
			continue
		}
		if !p.isScheduled {
			p.isScheduled, c.sendQueue = true, append(c.sendQueue, p)
		}
		if l.isUrgent && !p.isUrgent {
			p.isUrgent, c.urgent = true, append(c.urgent, p)
		}
	}
}

// sendUrgent sends the urgent calls to a peer, without regard to what the others have in flight.
func (c *Caller) sendUrgent(now Instant, p *peer) {
	if c.greets(p) {
		return
	}
	for _, l := range p.lanes {
		for l.isUrgent && l.inFlight < urgentWindow*c.segment && (p.timeouts == 0 || l.inFlight == 0) {
			x := c.nextOfLane(now, l, allowance{run: 1, single: true, bytes: c.cfg.PieceBytes})
			if x == nil {
				break
			}
			c.send(now, x, false)
		}
	}
}

// greets reports whether a peer gets probes instead of messages. It ends the calls to one that is gone.
func (c *Caller) greets(p *peer) bool {
	return c.checkReach(p) == Unheard || p.timeouts >= greetAfterTimeouts
}

// sendBatch sends a run to a peer, or about one datagram of small messages. Then it is the next peer's turn.
func (c *Caller) sendBatch(now Instant, p *peer) {
	greets := c.greets(p)
	c.fillPipe(now, p)
	room := c.cfg.PieceBytes
	for room >= 0 && c.window.hasRoom() {
		allowed := c.allow(now, p, greets)
		allowed.bytes = room
		if allowed.run == 0 && !allowed.single {
			break
		}
		x := c.next(now, p, allowed)
		if x == nil {
			break
		}
		room -= c.send(now, x, greets) + messageOverhead
	}
	if room < c.cfg.PieceBytes {
		c.schedule(p)
	}
}

// allow returns what may be sent to a peer now. One that is unresponsive or never heard gets one message at a time. One datagram of
// small calls may always be in flight.
func (c *Caller) allow(now Instant, p *peer, greets bool) allowance {
	run, single := p.path.runLength(c.window.size), p.queued < peerQueue*c.segment
	switch {
	case greets || p.timeouts > 0:
		if p.path.inFlight > 0 {
			return allowance{}
		}
		return allowance{run: 1, single: true}
	case p.path.inFlight+(run+1)*c.segment/2 > p.path.window():
	case p.path.sendAt > now.Add(pacingSlack):
		if !p.isPaced {
			p.isPaced, c.paced = true, append(c.paced, p)
		}
	case p.hasRuns:
		return allowance{run: run, single: single}
	case single:
		return allowance{run: 1, single: true}
	}
	return allowance{single: p.smallInFlight < c.segment}
}

// next returns the exchange to send to a peer, or nil. After a timeout, new small calls come first, because the path may drop
// only the retransmitted messages, such as large ones.
func (c *Caller) next(now Instant, p *peer, allowed allowance) *exchange {
	slices.SortStableFunc(p.lanes, byTurn)
	if p.timeouts > 0 {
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

func byTurn(a, b *lane) int {
	switch {
	case a.isUrgent == b.isUrgent:
		return cmp.Compare(a.served, b.served)
	case a.isUrgent:
		return -1
	}
	return 1
}

// noteTurn notes that an exchange has cost some bytes.
func (c *Caller) noteTurn(d *delivery, bytes int) {
	p, l, cost, most := d.peer, d.lane, int64(bytes), int64(MaxRun*c.segment)
	p.served = max(p.served, l.served)
	l.served = p.served + cost
	if d.isTransfer() {
		l.lead = max(min(l.lead, 0)-cost, -most)
	} else {
		l.lead += cost
	}
}

// nextOfLane returns the next exchange of a lane, or nil. Retransmissions come first. Small calls and transfers get equal shares.
func (c *Caller) nextOfLane(now Instant, l *lane, allowed allowance) *exchange {
	x := l.nextRetransmit(allowed)
	if x == nil && l.lead > 0 {
		x = c.nextRun(now, l, allowed)
	}
	if x == nil {
		x = c.nextSmallCall(now, l, allowed)
	}
	if x == nil && l.lead <= 0 {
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

// nextRun returns the next run of a lane, or nil. A large request begins when the one before it has been sent.
func (c *Caller) nextRun(now Instant, l *lane, allowed allowance) *exchange {
	if allowed.run == 0 {
		return nil
	}
	if len(l.large) > 0 && !l.isSendingRequest() && !c.sendsWhole(now, l.large[0].peer, l) {
		switch d := c.begin(now, &l.large, MaxBytes+MaxHeaderBytes); {
		case d == nil:
		case !d.peer.hasRuns:
			return d.startExchange(firstFragment)
		default:
			c.enterPhase(d, sendingRest, 0, d.call.request.lastFragment(c.cfg.PieceBytes)+1)
		}
	}
	return l.nextRun(allowed.run, now.Add(-c.cfg.Period))
}

// begin gives a slot to the first call of a queue if it can, and returns that call or nil. It skips the calls that would only take
// the place of a later one.
func (c *Caller) begin(now Instant, queue *[]*delivery, maxBytes int) *delivery {
	d := head(queue)
	for ; d != nil && len(*queue) > 1 && !d.lane.isUrgent && d.peer.timeouts == 0 && d.lane.load.isHopeless(now, d.call); d = head(queue) {
		d.lane.load.missed(now, c.cfg.Period, d.call.timeout())
		c.end(d, Overloaded, nil)
	}
	if d == nil || d.call.request.size() > maxBytes || !d.peer.hasSlotFor(d) || d.lane.isFetchingTooMuch(d) || !d.lane.spread(now, d.peer) {
		return nil
	}
	d.peer.slots.take(pop(queue))
	d.lane.started++
	d.lane.unaccepted++
	d.startedAt, d.sentAt = now, now
	return d
}
