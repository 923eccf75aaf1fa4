package calls

import (
	"math/bits"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// Greeted handles the ack of a probe sent for Outgoing.IsGreeting. knowsCalls is whether the peer supports calls.
func (c *Caller) Greeted(from Process, knowsCalls bool) {
	p := c.peer(from)
	if p == nil {
		return
	}
	if !knowsCalls {
		p.refusal = Unsupported
		c.endAll(p, Unsupported)
		return
	}
	p.timeouts, p.link = 0, link{}
	c.growShared(p, c.repeatGreetings(p)*c.segment)
	c.schedule(p)
}

// repeatGreetings queues the exchanges of a peer for which a greeting is in flight, and returns their number.
func (c *Caller) repeatGreetings(p *peer) (count int) {
	for _, d := range p.slots.calls {
		if d == nil {
			continue
		}
		for _, x := range d.exchanges {
			if x.state == inFlight && x.isGreeting {
				c.requeue(x)
				count++
			}
		}
	}
	return count
}

// Answered handles a reply from a receiver. It does not retain m or its payload.
func (c *Caller) Answered(now Instant, from Process, m *hearsayv1.AppMessage) {
	if m.Mark != 0 {
		c.echo(from, m.Mark)
		return
	}
	p := c.peer(from)
	if p == nil {
		return
	}
	p.timeouts, p.silentSince, p.progress.at, p.link = 0, never, now, link{}
	if m.Run != 0 || m.Slots != 0 || m.Echo != 0 {
		p.hasRuns, p.slots.limit = true, max(p.slots.limit, slotsOfVersion2, int(min(m.Slots, maxSlots)))
	}
	c.schedule(p)
	if m.Echo != 0 {
		p.pipe.echoed(now, m.Echo, func(d *delivery) { c.requestPassed(now, d) })
		return
	}
	if m.Slot >= uint32(len(p.slots.calls)) {
		return
	}
	d := p.slots.calls[m.Slot]
	if d == nil || d.call.Number != m.Number {
		if m.Outcome == hearsayv1.CallOutcomeRunning && m.Number <= p.slots.numbers[m.Slot] { // it has missed the end of the call
			c.sendOver(p, m.Slot, m.Number)
		}
		return
	}
	if !d.isSent { // only a faulty receiver replies to such a call
		return
	}
	c.sampleRTT(now, d, m)
	if c.missesWhole(now, d, m) {
		return
	}
	if m.Outcome == hearsayv1.CallOutcomeBusy {
		c.retryLater(now, d)
		return
	}
	d.setDeferred(false)
	d.setPushTime(min(time.Duration(m.TimeoutMillis)*time.Millisecond, stuckPeriods*c.cfg.Period))
	if !d.isAccepted {
		d.lane.unaccepted--
	}
	d.isAccepted = true
	switch {
	case m.Outcome == hearsayv1.CallOutcomeReceived:
		c.requestArrived(now, d, m)
	case m.Outcome == hearsayv1.CallOutcomeRunning:
		c.schedulePoll(now, d)
	case m.Outcome == hearsayv1.CallOutcomeDone:
		c.addResponseFragment(now, d, m, Done)
	case m.Outcome == hearsayv1.CallOutcomeFailed:
		c.addResponseFragment(now, d, m, Failed)
	case m.Outcome == hearsayv1.CallOutcomeUnimplemented && m.IsOver:
		c.end(d, Leaving, nil)
		if m.Channel == 0 { // otherwise it still takes the calls of other methods
			c.refuse(p, Leaving)
		}
	case m.Outcome == hearsayv1.CallOutcomeUnimplemented:
		c.end(d, NoHandler, nil)
	case now >= d.call.deadline:
		c.giveUp(now, d)
	default:
		c.end(d, Lost, nil)
	}
}

// sampleRTT measures the round-trip time of the transmission that a reply answers, and reduces the windows if it is late.
func (c *Caller) sampleRTT(now Instant, d *delivery, m *hearsayv1.AppMessage) {
	at := slices.IndexFunc(d.exchanges, func(x *exchange) bool { return x.isAnsweredBy(m) })
	if at < 0 {
		return
	}
	x, p := d.exchanges[at], d.peer
	isComplete := m.Outcome != hearsayv1.CallOutcomeReceived && d.phase != fetchingRest // arrived handles the others
	if isComplete {
		p.path.arrived(x, m.Serial)
	}
	c.window.progress.at = now
	if x.isSampled {
		return
	}
	sample := now.Sub(x.first.at)
	if x.last.serial == m.Serial {
		sample, x.isSampled = now.Sub(x.last.at), true
		p.progress.note(now, x.sendOrder)
		c.window.progress.note(now, x.sendOrder)
	}
	c.window.rtt.Observe(sample)
	if !x.isRun && x.isLowLoad && now >= p.path.refreshAt || p.path.minRTT == 0 { // the route may have changed
		p.path.minRTT, p.path.delay.baseRTT, p.path.refreshAt = sample, sample, now.Add(idleTimeoutPeriods*c.cfg.Period)
	}
	p.path.latestRTT, p.path.minRTT = sample, min(p.path.minRTT, sample)
	var handlerTime time.Duration
	if m.Outcome != hearsayv1.CallOutcomeReceived && d.phase < polling {
		handlerTime = ackDelay
	}
	if c.cfg.Measured != nil && !x.isRun {
		most := sample
		if m.Outcome == hearsayv1.CallOutcomeRunning && x.attempts == 1 && sample > handlerTime { // it was held back for so long
			most -= handlerTime
		}
		c.cfg.Measured(p.Process, sample-handlerTime, most)
	}
	if p.path.delay.observe(now, sample, handlerTime, x.flight) {
		p.path.delayed(x, c.window.sent, now.Add(competingPeriods*c.cfg.Period))
	}
	if p.path.queueDelay() > c.cfg.Period/queueDelayDivisor {
		c.window.congested(x)
	} else if isComplete {
		c.grow(now, x, max(x.charge.path, x.charge.shared))
	}
}

// grow enlarges the windows after an exchange has delivered up to a number of bytes.
func (c *Caller) grow(now Instant, x *exchange, bytes int) {
	c.growShared(x.delivery.peer, bytes)
	x.delivery.peer.path.grow(now, x, min(bytes, x.charge.path))
}

// growShared enlarges the window of all members after bytes to or from a peer have arrived, unless queues are long.
func (c *Caller) growShared(p *peer, bytes int) {
	// The window doubles in each round trip, and the delay with it.
	if 2*p.path.queueDelay() <= c.cfg.Period/queueDelayDivisor && !p.path.isQueued(c.window.size) {
		c.window.grow(bytes)
	}
}

// arrived removes fragments from the exchanges of a delivery, and closes those that have none left.
func (c *Caller) arrived(now Instant, d *delivery, fragments run, serial uint32) {
	for i := len(d.exchanges) - 1; i >= 0; i-- {
		x := d.exchanges[i]
		count := bits.OnesCount64(x.fragments.bits & fragments.bits)
		if x.fragments.block != fragments.block || count == 0 {
			continue
		}
		if x.state == inFlight {
			c.grow(now, x, count*c.segment)
			c.setCharge(x, x.charge.without(count*c.segment))
			x.first, x.attempts = x.last, 1
		}
		x.fragments.bits &^= fragments.bits
		if x.fragments.bits == 0 {
			d.peer.path.arrived(x, serial)
			c.close(x)
		}
	}
}

// retryLater handles the reply of a busy receiver. Until it takes the call, it gets only the first fragment.
func (c *Caller) retryLater(now Instant, d *delivery) {
	if d.isAccepted {
		return
	}
	d.setDeferred(true)
	if d.phase != sendingFirst {
		c.enterPhase(d, sendingFirst, 0, 0)
		d.startExchange(firstFragment)
	}
	c.pause(now, d.exchanges[0], c.cfg.Period/4)
}

// requestArrived handles the acknowledgement of request fragments. The receiver still lacks others.
func (c *Caller) requestArrived(now Instant, d *delivery, m *hearsayv1.AppMessage) {
	if d.phase > sendingRest {
		return
	}
	c.arrived(now, d, runOf(m), m.Serial)
	if len(d.exchanges) > 0 {
		return
	}
	if d.phase == sendingFirst {
		c.enterPhase(d, sendingRest, 1, d.call.request.lastFragment(c.cfg.PieceBytes)+1)
	}
	if d.next >= d.end { // only a faulty receiver acknowledges every fragment as incomplete
		c.schedulePoll(now, d)
	}
}

// schedulePoll schedules the next poll for the response. The receiver sends it unasked, but that message may be lost.
func (c *Caller) schedulePoll(now Instant, d *delivery) {
	if d.phase < polling {
		c.enterPhase(d, polling, 0, 0)
		d.startExchange(firstFragment)
	}
	if d.phase == polling {
		c.pause(now, d.exchanges[0], c.cfg.Period)
	}
}

// addResponseFragment adds a fragment to the response, and ends the delivery if the response is complete or invalid.
func (c *Caller) addResponseFragment(now Instant, d *delivery, m *hearsayv1.AppMessage, outcome Outcome) {
	isCredited := m.Credit > 0 && m.LastPiece <= d.credit
	if d.phase < fetchingRest && m.Piece != 0 && !isCredited {
		return
	}
	if l := d.lane; d.phase < fetchingRest {
		l.replyBytes += (min(len(m.Payload), c.cfg.PieceBytes) - l.replyBytes) / 8
		l.usualPushTime = (l.usualPushTime + d.pushTime) / 2
		l.fetchFragments = (l.fetchFragments + int(min(m.LastPiece, maxFragments))) / 2
		l.wantedCredit = max(l.wantedCredit/2, min(m.LastPiece, maxFragments)*3/2)
	} else {
		c.arrived(now, d, runFrom(m.Piece, 1), m.Serial)
	}
	response, isComplete, isValid := d.response.add(m)
	switch {
	case !isValid:
		c.end(d, Lost, nil)
	case isComplete:
		if m.LastPiece == 0 && m.Run != 0 {
			d.peer.noteWholeResponse(d.slot)
		}
		d.lane.load.answers++
		d.noteAge(now, true)
		d.result.Code = m.Code
		c.end(d, outcome, response.body)
		if d.phase == fetchingRest {
			c.releaseResponse(now, d)
		}
	case d.phase < fetchingRest && isCredited:
		c.awaitCredited(now, d, m)
	case d.phase < fetchingRest:
		c.enterPhase(d, fetchingRest, 1, m.LastPiece+1)
	}
}
