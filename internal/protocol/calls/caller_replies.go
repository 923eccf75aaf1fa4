package calls

import (
	"math/bits"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file handles what a caller receives. Each reply shows that the receiver is alive, may give congestion control a sample of
// the round-trip time, and moves a delivery (one call at one receiver) through its phases (caller_delivery.go).
//
// An exchange is a message that awaits its reply. In a message, Piece is the index of a fragment, LastPiece the index of the last
// fragment, Run a set of fragments, and Channel the method. doc.go defines the other terms.

// Greeted handles the ack of a greeting: the probe that a silent or new peer gets in place of a message (Outgoing.IsGreeting).
func (c *Caller) Greeted(from Process) {
	p := c.peer(from)
	if p == nil {
		return
	}
	p.timeouts = 0
	p.link = link{}
	// Each answered greeting counts as one arrived fragment for the congestion window that all members share.
	c.growShared(p, c.repeatGreetings(p)*c.fragmentCost)
	c.schedule(p)
}

// repeatGreetings queues each exchange again in whose place a greeting is in flight, and returns the number of these exchanges.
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
	// A mark follows large unfragmented messages. The other side returns it as an echo, which shows that they are no longer in
	// transit.
	if m.Mark != 0 { // marks and their echoes belong to no call (whole_pipe.go)
		c.echo(from, m.Mark)
		return
	}
	p := c.peer(from)
	if p == nil {
		return
	}
	p.noteReply(now)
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
		if m.Outcome == hearsayv1.CallOutcomeRunning && m.Number <= p.slots.numbers[m.Slot] {
			c.sendOver(p, m.Slot, m.Number) // the receiver has missed the end of that call
		}
		return
	}
	if !d.isSent { // only a faulty receiver replies to a call that was never sent
		return
	}
	c.sampleRTT(now, d, m)
	// A poll can overtake a large unfragmented ("whole") request, so a reply that the call is unknown need not end the call.
	if !c.tryHandleMissingWhole(now, d, m) {
		c.applyOutcome(now, d, m)
	}
}

// noteReply marks the peer as responsive, and ends the slow start.
func (p *peer) noteReply(now Instant) {
	p.timeouts = 0
	p.silentSince = never
	p.progress.at = now
	p.link = link{}
	p.hasReplied = true
	p.slots.limit = maxSlots
}

// applyOutcome advances or ends a delivery, by the state in which the receiver reports the call.
func (c *Caller) applyOutcome(now Instant, d *delivery, m *hearsayv1.AppMessage) {
	if m.Outcome == hearsayv1.CallOutcomeBusy {
		c.retryLater(now, d)
		return
	}
	d.setDeferred(false)
	// In a reply, TimeoutMillis says for how long an unfragmented response will occupy the link.
	d.setPushTime(min(time.Duration(m.TimeoutMillis)*time.Millisecond, stuckIntervals*c.cfg.ProbeInterval))
	if !d.isAccepted {
		d.lane.unaccepted--
	}
	d.isAccepted = true
	switch {
	case m.Outcome == hearsayv1.CallOutcomeReceived:
		// Received means that the receiver has only a part of the request.
		c.requestArrived(now, d, m)
	case m.Outcome == hearsayv1.CallOutcomeRunning:
		c.schedulePoll(now, d)
	case m.Outcome == hearsayv1.CallOutcomeDone:
		c.addResponseFragment(now, d, m, Done)
	case m.Outcome == hearsayv1.CallOutcomeFailed:
		c.addResponseFragment(now, d, m, Failed)
	case m.Outcome == hearsayv1.CallOutcomeUnimplemented && m.IsOver:
		// This combination is how a leaving receiver refuses a call (receiver_drain.go).
		c.end(d, Leaving, nil)
		if m.Channel == 0 { // a refusal that names a method leaves the other methods open
			c.refuse(d.peer, Leaving)
		}
	case m.Outcome == hearsayv1.CallOutcomeUnimplemented:
		c.end(d, NoHandler, nil)
	case now >= d.call.deadline: // the receiver forgets a call at its deadline
		c.giveUp(now, d)
	default:
		c.end(d, Lost, nil)
	}
}

// sampleRTT measures the round-trip time of the transmission that a reply answers, and adapts the congestion windows to it.
func (c *Caller) sampleRTT(now Instant, d *delivery, m *hearsayv1.AppMessage) {
	at := slices.IndexFunc(d.exchanges, func(x *exchange) bool { return x.isAnsweredBy(m) })
	if at < 0 {
		return
	}
	x, p := d.exchanges[at], d.peer
	// A reply about single fragments may cover only a part of the exchange. fragmentsArrived accounts for such replies.
	completesExchange := m.Outcome != hearsayv1.CallOutcomeReceived && d.phase != fetchingRest
	if completesExchange {
		p.path.undoSpuriousLoss(x, m.Serial)
		c.pauseCreditIfLost(now, x, m.Serial)
	}
	c.progress.at = now
	if x.isSampled {
		return
	}
	sample := now.Sub(x.first.at)
	if x.last.serial == m.Serial {
		sample = now.Sub(x.last.at)
		x.isSampled = true
		p.progress.note(now, x.sendOrder)
		c.progress.note(now, x.sendOrder)
	}
	c.updateRTT(now, x, sample)
	p.unansweredFor = 0
	p.shared.queueDelay = p.path.queueDelay()
	if x.isSampled && c.isTimely(p) {
		c.noteTimelyReply(now, x)
	}
	// A receiver holds back its reply to a complete request while the handler runs, for at most ackDelay.
	var handlerTime time.Duration
	if m.Outcome != hearsayv1.CallOutcomeReceived && d.phase < polling {
		handlerTime = ackDelay
	}
	if c.cfg.Measured != nil && !x.isRun {
		most := sample
		isDelayedAck := m.Outcome == hearsayv1.CallOutcomeRunning && x.attempts == 1 && sample > handlerTime
		if isDelayedAck { // the reply was held back for all of handlerTime
			most -= handlerTime
		}
		c.cfg.Measured(p.Process, sample-handlerTime, most)
	}
	if p.path.delay.detectCongestion(now, sample, handlerTime, x.flightSize) {
		// This shrinks the receiver's window. If that has repeatedly not helped, delay is ignored for competingIntervals instead.
		p.path.delayed(x, c.sent, now.Add(competingIntervals*c.cfg.ProbeInterval))
	}
	if p.path.queueDelay() > c.cfg.ProbeInterval/queueDelayDivisor {
		c.noteLateReply(now, x)
	} else if completesExchange {
		c.grow(now, x, max(x.charge.path, x.charge.shared))
	}
}

// updateRTT adds the round-trip time of an exchange to the estimates for its receiver and for its shared window.
func (c *Caller) updateRTT(now Instant, x *exchange, sample time.Duration) {
	x.delivery.peer.shared.rtt.Observe(sample)
	p := &x.delivery.peer.path
	// The route may have become longer, so now and then a sample without queueing replaces the minimum.
	// In a lower tier a short run will do, because no near member makes the window grow while far ones seem late.
	isShortRun := x.delivery.peer.shared.tier > 0 && x.fragments.len() <= minWindow
	isShort := !x.isRun || isShortRun
	replacesMinimum := isShort && x.isLowLoad && now >= p.refreshAt
	if replacesMinimum || p.minRTT == 0 {
		p.minRTT = sample
		p.delay.baseRTT = sample
		p.refreshAt = now.Add(idleTimeoutIntervals * c.cfg.ProbeInterval)
	}
	p.latestRTT = sample
	p.minRTT = min(p.minRTT, sample)
}

// grow enlarges the shared window and the receiver's window after bytes of an exchange have arrived.
func (c *Caller) grow(now Instant, x *exchange, bytes int) {
	w := x.delivery.peer.shared
	before := w.size
	c.growShared(x.delivery.peer, bytes)
	if x.delivery.phase == fetchingRest && now < w.uplinkFullUntil {
		w.fetchGrowth += w.size - before
	}
	x.delivery.peer.path.grow(now, x, min(bytes, x.charge.path))
}

// growShared enlarges the shared window after bytes to or from a peer have arrived, unless queues are long.
func (c *Caller) growShared(p *peer, bytes int) {
	// The window can double within a round trip, and the delay with it. So growth stops at half the delay that is congestion.
	if c.isTimely(p) && !p.path.isQueued(p.shared.size) {
		p.shared.grow(bytes)
	}
}

// fragmentsArrived removes fragments that have reached their destination from the exchanges of a delivery, and closes each
// exchange that has none left. serial identifies the transmission that the reply answers.
func (c *Caller) fragmentsArrived(now Instant, d *delivery, fragments run, serial uint32) {
	for i := len(d.exchanges) - 1; i >= 0; i-- {
		x := d.exchanges[i]
		count := bits.OnesCount64(x.fragments.bits & fragments.bits)
		if x.fragments.block != fragments.block || count == 0 {
			continue
		}
		if x.state == inFlight {
			c.grow(now, x, count*c.fragmentCost)
			c.setCharge(x, x.charge.without(count*c.fragmentCost))
			x.first = x.last
			x.attempts = 1
		}
		x.fragments.bits &^= fragments.bits
		if x.fragments.bits == 0 {
			d.peer.path.undoSpuriousLoss(x, serial)
			c.pauseCreditIfLost(now, x, serial)
			c.close(x)
		}
	}
}

// retryLater handles the reply of a busy receiver. Until the receiver accepts the call, only the first fragment is repeated.
func (c *Caller) retryLater(now Instant, d *delivery) {
	if d.isAccepted {
		return
	}
	d.setDeferred(true)
	if d.phase != sendingFirst {
		c.enterPhase(d, sendingFirst, 0, 0)
		d.startExchange(firstFragment)
	}
	longest := c.cfg.ProbeInterval / 4
	// A receiver defers calls for a moment after a stall. Do not sleep through the deadline if a retry after that can still succeed.
	if half := d.call.deadline.Sub(now) / 2; half >= c.cfg.ProbeInterval/stallDivisor {
		longest = min(longest, half)
	}
	c.pause(now, d.exchanges[0], longest)
}

// requestArrived handles the acknowledgement of some fragments of a request that is still incomplete.
func (c *Caller) requestArrived(now Instant, d *delivery, m *hearsayv1.AppMessage) {
	if d.phase > sendingRest {
		return
	}
	c.fragmentsArrived(now, d, runOf(m), m.Serial)
	if len(d.exchanges) > 0 {
		return
	}
	if d.phase == sendingFirst {
		c.enterPhase(d, sendingRest, 1, d.call.request.lastFragment(c.cfg.FragmentBytes)+1)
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
		c.pause(now, d.exchanges[0], c.cfg.ProbeInterval)
	}
}

// addResponseFragment adds a fragment to the response, and ends the delivery if the response is complete or invalid.
func (c *Caller) addResponseFragment(now Instant, d *delivery, m *hearsayv1.AppMessage, outcome Outcome) {
	// A response begins with fragment 0, unless the caller has allowed all fragments at once (congestion_credit.go).
	isCredited := m.Credit > 0 && m.LastPiece <= d.credit
	beginsResponse := d.phase < fetchingRest
	if beginsResponse && m.Piece != 0 && !isCredited {
		return
	}
	if beginsResponse {
		c.noteResponseSize(d, m)
	} else {
		c.fragmentsArrived(now, d, runFrom(m.Piece, 1), m.Serial)
	}
	response, isComplete, isValid := d.response.add(m)
	switch {
	case !isValid:
		c.end(d, Lost, nil)
	case isComplete:
		if m.LastPiece == 0 && m.Run != 0 { // this combination marks a large response in one message
			d.peer.noteWholeResponse(d.slot)
		}
		d.lane.load.answers++
		d.sampleLatency(now)
		d.result.Code = m.Code
		c.end(d, outcome, response.body)
		if d.phase == fetchingRest {
			c.releaseResponse(now, d)
		}
	case beginsResponse && isCredited:
		c.awaitCredited(now, d, m)
	case beginsResponse:
		c.enterPhase(d, fetchingRest, 1, m.LastPiece+1)
	}
}

// noteResponseSize updates the moving averages that predict the method's next responses, from the first message of a response.
func (c *Caller) noteResponseSize(d *delivery, m *hearsayv1.AppMessage) {
	l := d.lane
	furtherFragments := min(m.LastPiece, maxFragments)
	l.replyBytes += (min(len(m.Payload), c.cfg.FragmentBytes) - l.replyBytes) / 8
	l.usualPushTime = (l.usualPushTime + d.pushTime) / 2
	l.fetchFragments = (l.fetchFragments + int(furtherFragments)) / 2
	if furtherFragments > 0 || l.wantedCredit > 0 {
		l.wantedCredit = max(l.wantedCredit/2, furtherFragments*3/2, minCredit)
	}
}
