package membership

import "time"

// The limits of the return delay, in periods.
const (
	// The first delay is twice the silence, from minReturnDelay to maxReturnDelay.
	minReturnDelay = 15
	maxReturnDelay = 30
	// A silence of splitSilence or more was probably caused by a split, not by the node's
	// link. The first delay is then splitReturnDelay.
	splitSilence     = 40
	splitReturnDelay = 5
	// The next delays are 2, 4, 8 and 16 times maxReturnDelay. The count starts again
	// after returnMemory without a death.
	maxDoublings = 4
	returnMemory = 600
)

// returnDelay is the time for which this node stays out after other members have declared it dead. It grows with each
// death. Otherwise a node with a bad link would appear and disappear again and again. In the last half period of each
// delay, the node catches up, so that it knows which members have taken over its work.
type returnDelay struct {
	period time.Duration
	// diedAt is the time of the last death that counts. liveAt is the end of the delay.
	diedAt, liveAt Instant
	length         time.Duration
	// count is the number of deaths. It is void after countUntil.
	count      int
	countUntil Instant
	// announced is the end of the delay that users know.
	announced Instant
}

// catchUpTime is the least duration of each delay.
func (d *returnDelay) catchUpTime() time.Duration { return d.period / 2 }

// isShortest reports whether the delay is only for catching up.
func (d *returnDelay) isShortest() bool { return d.length <= d.catchUpTime() }

// begin starts a delay after a death that a silence explains. A node returns after its first pause as
// soon as it has caught up.
func (d *returnDelay) begin(now Instant, s silence) {
	if s.length == 0 {
		return
	}
	if now >= d.countUntil {
		d.count = 0
	}
	switch {
	case d.count > 0:
		d.length = maxReturnDelay << d.count * d.period
	case s.isPause:
		d.length = d.catchUpTime()
	case s.length >= splitSilence*d.period:
		d.length = splitReturnDelay * d.period
	default:
		d.length = min(max(2*s.length, minReturnDelay*d.period), maxReturnDelay*d.period)
	}
	d.count = min(d.count+1, maxDoublings)
	d.diedAt = now
	d.restart(now)
}

// restart starts the delay again, because the node was accused. The delay ends after the
// longest delay: accusations must not keep the node out for ever.
func (d *returnDelay) restart(now Instant) {
	longest := maxReturnDelay << maxDoublings * d.period
	d.liveAt = min(now.Add(d.length), d.diedAt.Add(longest))
	d.countUntil = d.liveAt.Add(returnMemory * d.period)
}

// beginShortest starts the shortest delay after a death that a new address explains, or none that the node
// knows. It does not count.
func (d *returnDelay) beginShortest(now Instant) {
	d.diedAt, d.length = now, d.catchUpTime()
	d.restart(now)
}

// mustCatchUp reports whether the last part of the delay has begun, and no member has agreed with this node in it.
func (d *returnDelay) mustCatchUp(now, agreedAt Instant) bool {
	from := d.liveAt.Add(-d.catchUpTime())
	return now >= from && agreedAt <= from
}

// step reports whether the delay is over and the node has caught up. isSilent:
// no other member answers this node, so the delay starts again. isWaived: many members
// return together, or the cluster needs this one. It returns the time of the next call.
func (d *returnDelay) step(now, agreedAt Instant, isSilent, isWaived bool) (next Instant, hasEnded bool) {
	switch {
	case isSilent:
		d.diedAt = now
		d.restart(now)
	case isWaived:
		d.liveAt, d.count = min(d.liveAt, max(now, d.diedAt.Add(d.catchUpTime()))), 0
	}
	switch {
	case now < d.liveAt.Add(-d.catchUpTime()):
		return d.liveAt.Add(-d.catchUpTime()), false
	case now < d.liveAt:
		return d.liveAt, false
	}
	return Never, !d.mustCatchUp(now, agreedAt)
}

// announce returns the end of the delay, and reports whether users must learn it: the delay is
// new, or it did not end when they expected it.
func (d *returnDelay) announce(now Instant) (until Instant, isNew bool) {
	if now < d.announced || now >= d.liveAt || d.isShortest() {
		return 0, false
	}
	d.announced = d.liveAt
	return d.liveAt, true
}

// silenceMemory is the number of periods in which a death that follows a silence is explained
// by it.
const silenceMemory = 60

// silences records when other members answered this node. A silence is a time without an answer
// that is at least as long as the pause tolerance. The others may then have declared this node
// dead.
type silences struct {
	tolerance, period time.Duration
	// answeredAt is the time of the last answer to a probe of this node.
	answeredAt Instant
	// pausedFor is the part of the time since then in which the process did not run.
	pausedFor time.Duration
	// last is the last silence that has ended.
	last silence
}

// silence is the zero value if there was none.
type silence struct {
	length  time.Duration
	endedAt Instant
	// isPause: the process did not run, and its links may be good.
	isPause bool
}

// beganAt returns the time of the last answer before the silence.
func (s silence) beganAt() Instant { return s.endedAt.Add(-s.length) }

// idle records the time between two inputs. A process that runs has an input in each period.
func (k *silences) idle(d time.Duration) {
	if d >= k.tolerance {
		k.pausedFor += d
	}
}

// answered ends a silence. The first call is for the start of the node, which no silence precedes.
func (k *silences) answered(now Instant) {
	if s := k.current(now); s.length > 0 && k.answeredAt != 0 {
		k.last = s
	}
	k.answeredAt, k.pausedFor = now, 0
}

// current returns the silence that has not ended.
func (k *silences) current(now Instant) silence {
	length := now.Sub(k.answeredAt)
	if length < k.tolerance {
		return silence{}
	}
	return silence{length, now, length-k.pausedFor < k.tolerance}
}

// isSilent reports whether a silence has not ended.
func (k *silences) isSilent(now Instant) bool { return k.current(now).length > 0 }

// recent returns the present silence, or the last one if it has ended a moment ago.
func (k *silences) recent(now Instant) silence {
	if s := k.current(now); s.length > 0 {
		return s
	}
	if now.Sub(k.last.endedAt) > silenceMemory*k.period {
		return silence{}
	}
	return k.last
}
