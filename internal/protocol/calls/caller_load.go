package calls

import "time"

// This file sheds load at the caller. If calls come faster than a receiver answers them, and all were sent in their order, each
// would arrive after its deadline. So the caller measures the rate of answers in each lane (the queue of one method to one
// member), and refuses the calls that could not pass the queue in time. Calls without a deadline always wait.

// refusalDelay is the time after which a refused call ends. A program that retries at once would otherwise spin.
const refusalDelay = 10 * time.Millisecond

// load holds the measurements of one lane. Its backlog is the number of calls that wait for other calls (lane.backlog).
type load struct {
	// latency is the smoothed time from a call's first transmission to its response, or 0 before the first sample.
	latency time.Duration
	// answers counts the responses since measuredSince.
	answers int
	// measuredSince is the start of the present measurement.
	measuredSince Instant
	// timePerAnswer is the inverse of the rate that the last measurement found. It is 0 while the lane keeps up.
	timePerAnswer time.Duration
	// isSteady is set if the last two measurements agree within an eighth.
	isSteady bool
	// overloadedUntil is the time before which the lane counts as overloaded. Each refusal or missed deadline extends it.
	overloadedUntil Instant
	// timeout is the longest timeout that was missed in this overload. Calls with more than twice as much time are not affected.
	timeout time.Duration
}

// observe adds the duration of a call to latency.
func (l *load) observe(duration time.Duration) {
	if l.latency == 0 {
		l.latency = duration
	}
	l.latency += (duration - l.latency) / 8
}

// measure completes the present measurement if it has lasted long enough, and starts the next. Without a backlog it discards
// the result, because the rate of answers then says nothing about the receiver's capacity.
func (l *load) measure(now Instant, probeInterval time.Duration, hasBacklog bool) {
	switch elapsed := now.Sub(l.measuredSince); {
	case !hasBacklog && now >= l.overloadedUntil:
		l.timePerAnswer = 0
		l.isSteady = false
	case elapsed < max(probeInterval/4, 2*l.latency):
		return
	default:
		measured := elapsed / time.Duration(max(l.answers, 1))
		l.isSteady = l.answers > 1 && (measured-l.timePerAnswer).Abs() <= measured/8
		l.timePerAnswer = measured
	}
	l.answers = 0
	l.measuredSince = now
}

// noteMissedDeadline marks the lane as overloaded, because its backlog has made a call with this timeout fail, or would do so.
func (l *load) noteMissedDeadline(now Instant, probeInterval, timeout time.Duration) {
	if now >= l.overloadedUntil {
		l.timeout = 0
	}
	l.overloadedUntil = now.Add(probeInterval)
	l.timeout = max(l.timeout, timeout)
}

// tryRefuse decides whether to refuse a new call with a timeout. ahead counts all unfinished calls of the lane, including the
// backlog. An overload begins when a call would miss its deadline. While it lasts, the lane admits only calls that will need
// at most half of their timeout.
func (l *load) tryRefuse(now Instant, probeInterval, timeout time.Duration, ahead, backlog int) bool {
	switch needed := time.Duration(ahead) * l.timePerAnswer; {
	case time.Duration(backlog)*l.timePerAnswer < timeout/8: // the handlers are slow, but keep up
		return false
	case l.isSteady && needed > timeout:
		l.noteMissedDeadline(now, probeInterval, timeout)
	case now < l.overloadedUntil && timeout <= 2*l.timeout && needed > timeout/2:
		l.overloadedUntil = now.Add(probeInterval)
	default:
		return false
	}
	return true
}

// wouldBeLate reports whether an unsent call has waited for so long that its response would come after the deadline.
func (l *load) wouldBeLate(now Instant, call *Call) bool {
	if call.deadline == never {
		return false
	}
	hasTooLittleTime := call.deadline.Sub(now) < l.latency*5/4
	hasWaited := now.Sub(call.StartedAt) > call.timeout()/8
	return hasTooLittleTime && hasWaited
}

// overloadedCall is a refused call that waits for refusalDelay.
type overloadedCall struct {
	// delivery is the call at the overloaded receiver.
	delivery *delivery
	// dueAt is when the delivery ends as Overloaded.
	dueAt Instant
}

// admit moves the new calls of a peer into their lanes, or refuses them. Caller.Step calls it.
func (c *Caller) admit(now Instant, p *peer) {
	for _, d := range p.arrivals {
		if !d.isOver() {
			c.admitCall(now, d)
		}
	}
	clear(p.arrivals)
	p.arrivals = p.arrivals[:0]
	c.schedule(p)
}

func (c *Caller) admitCall(now Instant, d *delivery) {
	p := d.peer
	l := c.laneOf(now, p, d.call.Method)
	isBehind := l.isBehind(p)
	l.load.measure(now, c.cfg.ProbeInterval, isBehind)
	// Calls of CallerConfig.UrgentMethods are never refused.
	if isBehind && !l.isUrgent && d.call.deadline != never {
		if l.load.tryRefuse(now, c.cfg.ProbeInterval, d.call.timeout(), l.pending, l.backlog()) {
			p.pending--
			d.peer = nil
			c.overloaded = append(c.overloaded, overloadedCall{d, now.Add(refusalDelay)})
			return
		}
	}
	d.lane = l
	l.usedAt = now
	l.pending++
	if d.call.request.size() <= c.cfg.FragmentBytes {
		l.small = append(l.small, d)
	} else {
		l.large = append(l.large, d)
	}
}

// isBehind reports whether a lane has a backlog although its receiver replies. A backlog for a silent member is no sign of load.
func (l *lane) isBehind(p *peer) bool { return l.backlog() > 0 && p.isResponsive() }

// endRefused ends the refused calls that are due, and returns the time of the next one.
func (c *Caller) endRefused(now Instant) Instant {
	for len(c.overloaded) > 0 {
		if now < c.overloaded[0].dueAt {
			return c.overloaded[0].dueAt
		}
		c.end(pop(&c.overloaded).delivery, Overloaded, nil)
	}
	return never
}

// giveUp ends a call that is canceled or past its deadline. A deadline that is missed behind a backlog shows an overload.
func (c *Caller) giveUp(now Instant, d *delivery) {
	hasTimedOut := !d.isOver() && now >= d.call.deadline
	if hasTimedOut && d.lane != nil && d.lane.isBehind(d.peer) {
		d.lane.load.noteMissedDeadline(now, c.cfg.ProbeInterval, d.call.timeout())
		if d.hasSlot {
			d.sampleLatencySoFar(now)
		}
	}
	c.end(d, Canceled, nil)
}
