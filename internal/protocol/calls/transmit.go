package calls

import (
	"container/heap"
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
	// streamTimeouts is how many retransmission timeouts a run on a stream may take.
	streamTimeouts = 8
)

// Step handles expired timers, sends what the windows allow, and returns when Step must be called again.
func (c *Caller) Step(now Instant) Instant {
	for len(c.timers) > 0 && c.timers[0].dueAt <= now {
		c.expire(now, c.timers[0])
	}
	for len(c.called) > 0 {
		c.admit(now, pop(&c.called))
	}
	c.paced = slices.DeleteFunc(c.paced, func(p *peer) bool {
		p.isPaced = p.path.sendAt > now.Add(pacingSlack)
		if !p.isPaced {
			c.schedule(p)
		}
		return !p.isPaced
	})
	for len(c.urgent) > 0 {
		p := pop(&c.urgent)
		c.sendUrgent(now, p)
		p.isUrgent = false
	}
	c.stepPipes(now)
	for len(c.sendQueue) > 0 && c.window.hasRoom() {
		p := pop(&c.sendQueue)
		p.isScheduled = false
		c.sendBatch(now, p)
	}
	next := min(c.endRefused(now), c.sendReleases(now))
	if len(c.timers) > 0 {
		next = min(next, c.timers[0].dueAt)
	}
	for _, p := range c.paced {
		next = min(next, p.path.sendAt-p.path.sendAt%Instant(pacingSlack)) // one step serves all members
	}
	for _, p := range c.piped {
		next = min(next, p.pipe.markAt)
	}
	return next
}

// send transmits an exchange, or a probe instead if greets is true. It returns the size of the payload.
func (c *Caller) send(now Instant, x *exchange, greets bool) (size int) {
	d := x.delivery
	p := d.peer
	if now >= d.call.deadline {
		c.giveUp(now, d)
		return 0
	}
	x.isRun, x.isGreeting, x.credit = x.fragments.len() > 1, greets, 0
	out := Outgoing{To: p.Process, Message: hearsayv1.AppMessage{
		Number: d.call.Number, Receiver: p.Nonce, Slot: d.slot, Piece: x.fragments.lowest(), Serial: d.serial,
	}}
	if x.isRun {
		out.Message.Run = x.fragments.bits
	}
	switch {
	case greets:
		out.IsGreeting, out.AsksOthers = true, c.noteGreeting(now, &p.link)
		c.Out = append(c.Out, out)
	case d.phase < polling:
		size = c.sendRequest(now, x, out)
	default:
		c.Out = append(c.Out, out)
	}
	c.await(now, x, transmission{d.serial, now}, size)
	d.serial++
	return size
}

// await counts an exchange as in flight, and starts its timer. size is that of the payload which was sent.
func (c *Caller) await(now Instant, x *exchange, sent transmission, size int) {
	d := x.delivery
	p := d.peer
	x.last = sent
	if x.attempts == 0 {
		x.first = x.last
	}
	c.window.sent++
	// Messages to unresponsive peers do not count against the window, so that dead members cannot block other calls.
	x.state, x.sendOrder, x.isInWindow = inFlight, c.window.sent, p.timeouts == 0
	x.isLowLoad, x.isSampled = c.window.inFlight < minWindow*c.segment, false
	c.setCharge(x, c.chargeOf(x, size))
	x.flight, d.sentAt = p.path.inFlight, now
	if x.flight > c.segment {
		p.path.loadedAt = now
	}
	p.path.pace(now, x.charge.path)
	c.noteTurn(d, x.charge.path)
	x.opensDatagram, p.sentAt = p.sentAt != now, now
	if p.timeouts > 1 {
		p.stalledAt = now.Add(1)
	}
	p.silentSince = min(p.silentSince, now)
	x.timeout = c.backOff(x, max(x.attempts, p.timeouts))
	if c.cfg.MinTimeout != nil {
		x.timeout = max(x.timeout, c.cfg.MinTimeout(x.delivery.call.Method))
	}
	x.attempts++
	x.dueAt = now.Add(x.timeout)
	heap.Push(&c.timers, x)
}

// sendRequest sends the request fragments of an exchange, each as a copy of out. It returns their size.
func (c *Caller) sendRequest(now Instant, x *exchange, out Outgoing) (size int) {
	d, m := x.delivery, &out.Message
	m.Channel, m.TimeoutMillis, out.IsBulk = d.call.Method, d.call.millisLeft(now), x.isRun
	for index := range x.fragments.all {
		d.call.request.putFragment(m, index, c.cfg.PieceBytes)
		if m.Piece == m.LastPiece && len(m.Header)+len(m.Payload)+creditBytes <= c.cfg.PieceBytes {
			x.credit = c.creditFor(now, x)
			m.Credit, d.credit = x.credit, max(d.credit, x.credit)
		}
		c.Out, size = append(c.Out, out), size+len(m.Header)+len(m.Payload)
	}
	d.isSent, d.result.MayHaveRun = true, d.result.MayHaveRun || m.Piece == m.LastPiece
	return size
}

// timeout returns the retransmission timeout for a peer, before backoff.
func (c *Caller) timeout(p *peer) time.Duration {
	return max(c.window.rtt.Timeout(), 2*p.path.latestRTT, 2*ackDelay)
}

// backOff returns the retransmission timeout after consecutive timeouts, at most one probe interval. It stays short
// for the first few, which packet loss can explain.
func (c *Caller) backOff(x *exchange, timeouts int) time.Duration {
	p := x.delivery.peer
	timeout := c.timeout(p)
	switch {
	case p.link.isInDoubt():
		return c.cfg.Period / missedGreetings
	case p.timeouts > maxDoublings:
		return c.cfg.Period
	case x.isRun && c.cfg.HasStreams:
		return min(streamTimeouts*timeout, c.cfg.Period)
	}
	doublings := min(max(timeouts-1, 0), maxDoublings) // one loss is no reason to wait longer
	return min(timeout<<doublings, max(4*timeout, c.cfg.Period/4), c.cfg.Period)
}

// expire queues an exchange for retransmission when its timer has expired, unless lossDeadline extends the timer.
func (c *Caller) expire(now Instant, x *exchange) {
	p := x.delivery.peer
	if x.state == inFlight {
		x.dueAt = max(p.progress.lossDeadline(x), c.window.progress.lossDeadline(x))
		if x.dueAt > now {
			heap.Fix(&c.timers, x.heapIndex)
			return
		}
		c.Stats.Repeated++
		p.path.lost(x, c.window.sent)
		c.pauseCredit(now, x)
		if x.isInWindow {
			c.window.congested(x)
		}
		if p.progress.at <= x.last.at && x.sendOrder > p.timeoutOrder {
			p.timeouts, p.timeoutOrder = p.timeouts+1, c.window.sent
			if p.timeouts == collapseTimeouts && p.path.lostExchange != nil {
				p.path.controller.collapsed()
			}
		}
	}
	c.requeue(x)
}

// requeue queues an exchange for retransmission.
func (c *Caller) requeue(x *exchange) {
	d := x.delivery
	at := len(d.lane.retransmits)
	if !d.isSent { // only a greeting was sent for it, so it does not wait for those that the path may always drop
		at = 0
	}
	d.lane.retransmits = slices.Insert(d.lane.retransmits, at, x)
	c.setState(x, queued)
	c.schedule(d.peer)
}

// pause delays the next transmission by half the call's age or the retransmission timeout if longer, at most longest.
func (c *Caller) pause(now Instant, x *exchange, longest time.Duration) {
	d := x.delivery
	d.noteAge(now, false)
	age := now.Sub(d.startedAt)
	wait := max(c.timeout(d.peer), age/2)
	if d.phase == polling && d.lane.started > manySlots { // early polls of many calls would fill the window
		wait = max(wait, d.lane.load.latency*9/8-age)
	}
	if d.passage == inPipe { // the poll can only show that the member replies
		wait = max(wait, c.cfg.Period/4)
	}
	c.setState(x, paused)
	x.attempts, x.dueAt = 0, now.Add(min(wait, longest))
	heap.Push(&c.timers, x)
}

func (c *Caller) close(x *exchange) {
	d := x.delivery
	c.setState(x, closed)
	if d.peer.path.lostExchange == x {
		d.peer.path.lostExchange = nil
	}
	d.exchanges = slices.DeleteFunc(d.exchanges, func(other *exchange) bool { return other == x })
}

// setState changes the state of an exchange. It stops its timer, and no longer counts it as in flight.
func (c *Caller) setState(x *exchange, next exchangeState) {
	if x.state == inFlight || x.state == paused {
		heap.Remove(&c.timers, x.heapIndex)
	}
	if x.state == inFlight {
		c.setCharge(x, charge{})
		c.schedule(x.delivery.peer)
	}
	x.state = next
}
