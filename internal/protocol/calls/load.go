package calls

import "time"

// refusalDelay is the time after which a refused call ends. A program that retries at once would otherwise spin.
const refusalDelay = 10 * time.Millisecond

// load notices that a lane gets more calls than it can answer. If all were sent in their order, each would arrive when its time is
// over. So the lane refuses the excess, and keeps a queue that the others pass in time. Calls without a deadline always wait.
type load struct {
	// latency is the smoothed time from the first transmission to the answer, or 0.
	latency time.Duration
	// answers counts those since the beginning of the present measurement, which lasts while the lane has a backlog.
	answers       int
	measuredSince Instant
	// spacing is the time for each answer in the last measurement, or 0. isSteady: the one before it has found about the same.
	spacing  time.Duration
	isSteady bool
	// The lane is overloaded before until, for calls with a timeout up to about timeout.
	until   Instant
	timeout time.Duration
}

// observe adds the duration of a call.
func (l *load) observe(duration time.Duration) {
	if l.latency == 0 {
		l.latency = duration
	}
	l.latency += (duration - l.latency) / 8
}

// measure updates the rate of answers. Without a backlog, that rate says nothing about the capacity.
func (l *load) measure(now Instant, period time.Duration, hasBacklog bool) {
	switch elapsed := now.Sub(l.measuredSince); {
	case !hasBacklog && now >= l.until:
		l.spacing, l.isSteady = 0, false
	case elapsed < max(period/4, 2*l.latency):
		return
	default:
		spacing := elapsed / time.Duration(max(l.answers, 1))
		l.spacing, l.isSteady = spacing, l.answers > 1 && (spacing-l.spacing).Abs() <= spacing/8
	}
	l.answers, l.measuredSince = 0, now
}

// missed notes that a call with a timeout has failed, or would fail, because of the backlog.
func (l *load) missed(now Instant, period, timeout time.Duration) {
	if now >= l.until {
		l.timeout = 0
	}
	l.until, l.timeout = now.Add(period), max(l.timeout, timeout)
}

// refuses reports whether a new call should not wait behind a number of others, some of which wait too. It begins to refuse
// when such a call would be too late, and then admits those that need half of their time.
func (l *load) refuses(now Instant, period, timeout time.Duration, ahead, backlog int) bool {
	switch needed := time.Duration(ahead) * l.spacing; {
	case time.Duration(backlog)*l.spacing < timeout/8: // the handlers are slow, but keep up
		return false
	case l.isSteady && needed > timeout:
		l.missed(now, period, timeout)
	case now < l.until && timeout <= 2*l.timeout && needed > timeout/2:
		l.until = now.Add(period)
	default:
		return false
	}
	return true
}

// isHopeless reports whether a call has waited for so long that its answer would be late.
func (l *load) isHopeless(now Instant, call *Call) bool {
	return call.deadline != never && call.deadline.Sub(now) < l.latency*5/4 && now.Sub(call.StartedAt) > call.timeout()/8
}

// refusal is a call that ends as Overloaded at a time.
type refusal struct {
	delivery *delivery
	dueAt    Instant
}

// admit moves the new calls of a peer into their lanes, or refuses them. A member that does not reply is not overloaded.
func (c *Caller) admit(now Instant, p *peer) {
	for _, d := range p.arrivals {
		if d.isOver() {
			continue
		}
		l := c.laneOf(now, p, d.call.Method)
		isBehind := l.backlog() > 0 && p.timeouts == 0
		l.load.measure(now, c.cfg.Period, isBehind)
		if isBehind && !l.isUrgent && d.call.deadline != never && l.load.refuses(now, c.cfg.Period, d.call.timeout(), l.pending, l.backlog()) {
			p.pending--
			d.peer, c.refusals = nil, append(c.refusals, refusal{d, now.Add(refusalDelay)})
			continue
		}
		d.lane, l.usedAt = l, now
		l.pending++
		if d.call.request.size() <= c.cfg.PieceBytes {
			l.small = append(l.small, d)
		} else {
			l.large = append(l.large, d)
		}
	}
	clear(p.arrivals)
	p.arrivals = p.arrivals[:0]
	c.schedule(p)
}

// endRefused ends the refused calls that are due, and returns the time of the next one.
func (c *Caller) endRefused(now Instant) Instant {
	for len(c.refusals) > 0 {
		if now < c.refusals[0].dueAt {
			return c.refusals[0].dueAt
		}
		c.end(pop(&c.refusals).delivery, Overloaded, nil)
	}
	return never
}

// giveUp ends a call that nobody waits for any more.
func (c *Caller) giveUp(now Instant, d *delivery) {
	if l := d.lane; l != nil && !d.isOver() && now >= d.call.deadline && l.backlog() > 0 && d.peer.timeouts == 0 {
		l.load.missed(now, c.cfg.Period, d.call.timeout())
		if d.hasSlot {
			d.noteAge(now, false)
		}
	}
	c.end(d, Canceled, nil)
}
