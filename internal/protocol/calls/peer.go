package calls

import "slices"

// peer is the caller's state for one receiver.
type peer struct {
	Process
	// hasRuns: the receiver has at least version 2 of the protocol. refusal, unless it is Open, ends each new call at once.
	hasRuns bool
	refusal Outcome

	// A new call waits in arrivals until the next step, then in a lane, and then has a slot.
	arrivals []*delivery
	lanes    []*lane
	slots    slotTable
	// served is the virtual time of the latest turn of a lane.
	served int64
	// pending counts the unfinished calls.
	pending int
	// These are parts of path.inFlight: that of small calls, and what of all single messages can be in local queues.
	smallInFlight, queued int
	// The peer is in Caller.sendQueue, urgent, paced, piped and held while these are true.
	isScheduled, isUrgent, isPaced, isPiped, isHeld bool

	// pipe has the whole requests, and releasable the slots whose whole responses have arrived since the receiver's last mark.
	pipe       pipe[*delivery]
	releasable []uint32

	path     path
	progress ackProgress
	link     link
	// timeouts counts the timeouts since the last reply. timeoutOrder is window.sent at the latest one, so that
	// messages that were in flight together count as one timeout.
	timeouts     int
	timeoutOrder uint64
	// silentSince is the time of the first transmission after the last reply, or never.
	silentSince, usedAt Instant
	// sentAt is the time of the last transmission, and stalledAt that of the last one after several timeouts.
	sentAt, stalledAt Instant
}

// laneOf returns the lane of a method, which it adds if necessary.
func (c *Caller) laneOf(now Instant, p *peer, method uint32) *lane {
	for _, l := range p.lanes {
		if l.method == method {
			return l
		}
	}
	l := &lane{method: method, isUrgent: slices.Contains(c.cfg.UrgentMethods, method), replyBytes: c.cfg.PieceBytes / 3, usedAt: now}
	p.lanes = append(p.lanes, l)
	return l
}

// deliveries iterates over the unfinished deliveries of a peer.
func (p *peer) deliveries(yield func(*delivery) bool) {
	stops := func(d *delivery) bool { return d != nil && !d.isOver() && !yield(d) }
	stopsIn := func(l *lane) bool { return slices.ContainsFunc(l.small, stops) || slices.ContainsFunc(l.large, stops) }
	_ = slices.ContainsFunc(p.slots.calls, stops) || slices.ContainsFunc(p.lanes, stopsIn) || slices.ContainsFunc(p.arrivals, stops)
}

// tidy removes the finished entries from the lanes, and the lanes that have been idle since a time.
func (p *peer) tidy(idleSince Instant) {
	p.lanes = slices.DeleteFunc(p.lanes, func(l *lane) bool {
		l.removeFinished()
		return l.pending == 0 && l.usedAt <= idleSince
	})
}

// hasSlotFor reports whether a waiting call can begin.
func (p *peer) hasSlotFor(d *delivery) bool {
	if d.lane.started >= MaxRunning && d.lane.started >= d.lane.slotLimit(p) {
		return false
	}
	if usable := p.slots.usable(d.call.Number, d.lane.isUrgent); usable != 1 {
		return usable > 1
	}
	return !p.hasOlder(d)
}

// hasOlder reports whether a call that began before d waits for a slot.
func (p *peer) hasOlder(d *delivery) bool {
	isOlder := func(other *delivery) bool { return other != nil && other.call.Number < d.call.Number }
	return slices.ContainsFunc(p.lanes, func(l *lane) bool { return isOlder(head(&l.small)) || isOlder(head(&l.large)) })
}
