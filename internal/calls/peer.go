package calls

import "slices"

// peer is the caller's state for one receiver.
type peer struct {
	Process
	// hasRuns: the receiver has version 2 of the protocol. refusal, unless it is Open, ends each new call at once.
	hasRuns bool
	refusal Outcome

	// slots holds the started deliveries by slot index, or nil, and numbers the latest call number of each slot.
	slots   []*delivery
	numbers []uint64
	// The send queues are retransmits, transfers (calls with fragments left), large (large requests with a slot,
	// not begun) and lanes (calls without a slot). Finished entries are removed lazily.
	retransmits      []*exchange
	transfers, large []*delivery
	lanes            []*lane
	// pending counts the unfinished calls, and singles the exchanges in flight that are not runs.
	pending, singles int
	// isScheduled is true while the peer is in Caller.sendQueue, and isPaced while it is in Caller.paced.
	isScheduled, isPaced, isCallNext bool

	path     path
	progress ackProgress
	link     link
	// timeouts counts the timeouts since the last reply. timeoutOrder is window.sent at the latest one, so that
	// messages that were in flight together count as one timeout.
	timeouts     int
	timeoutOrder uint64
	// silentSince is the time of the first transmission after the last reply, or never.
	silentSince, usedAt Instant
}

// lane has the calls of one method, so that a method whose handlers hang blocks no other.
type lane struct {
	method  uint32
	waiting []*delivery
	// started counts the calls that have a slot.
	started int
}

func (p *peer) hasRunsInFlight() bool { return p.path.inFlight > p.singles }

// wait adds a delivery to those without a slot.
func (p *peer) wait(d *delivery) {
	at := slices.IndexFunc(p.lanes, func(l *lane) bool { return l.method == d.call.Method })
	if at < 0 {
		at, p.lanes = len(p.lanes), append(p.lanes, &lane{method: d.call.Method})
	}
	p.lanes[at].waiting = append(p.lanes[at].waiting, d)
}

// deliveries iterates over the unfinished deliveries of a peer.
func (p *peer) deliveries(yield func(*delivery) bool) {
	for i := -1; i < len(p.lanes); i++ {
		list := p.slots
		if i >= 0 {
			list = p.lanes[i].waiting
		}
		for _, d := range list {
			if d != nil && !d.isOver() && !yield(d) {
				return
			}
		}
	}
}

// removeFinished removes the finished entries from the send queues.
func (p *peer) removeFinished() {
	p.retransmits = slices.DeleteFunc(p.retransmits, func(x *exchange) bool { return x.state == closed })
	p.transfers = slices.DeleteFunc(p.transfers, (*delivery).isOver)
	p.large = slices.DeleteFunc(p.large, (*delivery).isOver)
	p.lanes = slices.DeleteFunc(p.lanes, func(l *lane) bool {
		l.waiting = slices.DeleteFunc(l.waiting, (*delivery).isOver)
		return len(l.waiting)+l.started == 0
	})
}

// allowance says what may be sent to a peer.
type allowance struct {
	// run is the number of fragments in a run. It is 0 if transfers must wait.
	run int
	// single: a call with a small request may begin. Its request must not exceed bytes.
	single bool
	bytes  int
}

// next returns the exchange to send, or nil. Retransmissions come first, except after a timeout: then new calls do,
// because the path may drop only the retransmitted messages, such as large ones. Small calls alternate with the runs
// of transfers.
func (p *peer) next(now Instant, allowed allowance, fragmentBytes int) *exchange {
	if p.timeouts > 0 {
		if x := p.nextSmallCall(now, allowed, fragmentBytes); x != nil {
			return x
		}
	}
	if x := p.nextRetransmit(allowed); x != nil {
		return x
	}
	if p.isCallNext = !p.isCallNext; !p.isCallNext {
		if x := p.nextRun(allowed.run, fragmentBytes); x != nil {
			return x
		}
	}
	if x := p.nextSmallCall(now, allowed, fragmentBytes); x != nil {
		return x
	}
	return p.nextRun(allowed.run, fragmentBytes)
}

// nextRetransmit returns the first queued exchange that may be sent. It splits a run that is too long by now.
func (p *peer) nextRetransmit(allowed allowance) *exchange {
	for len(p.retransmits) > 0 && p.retransmits[0].state != queued {
		pop(&p.retransmits)
	}
	at := slices.IndexFunc(p.retransmits, func(x *exchange) bool {
		return x.state == queued && (x.fragments.len() == 1 && allowed.single || x.fragments.len() > 1 && allowed.run > 0)
	})
	if at < 0 {
		return nil
	}
	x := p.retransmits[at]
	if head, tail := x.fragments.split(max(allowed.run, 1)); tail.bits != 0 {
		x.fragments, p.retransmits[at] = head, x.delivery.startExchange(tail)
	} else {
		p.retransmits = slices.Delete(p.retransmits, at, at+1)
	}
	return x
}

// nextRun returns the next run of a transfer, or nil. Transfers take turns, because the receiver discards idle
// calls. A large request begins when the one before it has been sent.
func (p *peer) nextRun(length, fragmentBytes int) *exchange {
	if length == 0 {
		return nil
	}
	for len(p.large) > 0 && !slices.ContainsFunc(p.transfers, func(d *delivery) bool { return d.phase == sendingRest && d.next < d.end }) {
		switch d := pop(&p.large); {
		case d.isOver():
		case !p.hasRuns:
			return d.startExchange(firstFragment)
		default:
			d.phase, d.end = sendingRest, d.call.request.lastFragment(fragmentBytes)+1
			p.transfers = append(p.transfers, d)
		}
	}
	for len(p.transfers) > 0 {
		if d := pop(&p.transfers); d.next < d.end {
			fragments := runFrom(d.next, min(length, int(d.end-d.next)))
			if d.next += uint32(fragments.len()); d.next < d.end {
				p.transfers = append(p.transfers, d)
			}
			return d.startExchange(fragments)
		}
	}
	return nil
}

// nextSmallCall begins the oldest call with a request of one fragment that can get a slot, and returns its exchange.
// It gives slots to the older large calls on the way, so that it can overtake them.
func (p *peer) nextSmallCall(now Instant, allowed allowance, fragmentBytes int) *exchange {
	for {
		l, slot := p.nextLane()
		if l == nil {
			return nil
		}
		size := l.waiting[0].call.request.size()
		if size <= fragmentBytes && (!allowed.single || size > allowed.bytes) {
			return nil
		}
		if slot == len(p.slots) {
			p.slots, p.numbers = append(p.slots, nil), append(p.numbers, 0)
		}
		d := pop(&l.waiting)
		l.started++
		d.lane, d.slot, d.startedAt = l, uint32(slot), now
		if p.slots[slot], p.numbers[slot] = d, d.call.Number; size <= fragmentBytes {
			return d.startExchange(firstFragment)
		}
		p.large = append(p.large, d)
	}
}

// nextLane returns the lane with the oldest call that can get a slot, and that slot.
//
// The call numbers in a slot must increase. Calls overtake another only while its method has all its slots. Those
// have lower numbers, and no younger call gets one of them first. So each call gets a slot in the end.
func (p *peer) nextLane() (oldest *lane, slot int) {
	for _, l := range p.lanes {
		for len(l.waiting) > 0 && l.waiting[0].isOver() {
			pop(&l.waiting)
		}
		if len(l.waiting) == 0 || l.started == methodSlots || oldest != nil && oldest.waiting[0].call.Number < l.waiting[0].call.Number {
			continue
		}
		free := 0
		for free < len(p.slots) && (p.slots[free] != nil || p.numbers[free] > l.waiting[0].call.Number) {
			free++
		}
		if free < methodSlots || p.hasRuns && free < maxSlots {
			oldest, slot = l, free
		}
	}
	return oldest, slot
}
