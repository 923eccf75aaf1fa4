package membership

import (
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// returnDelay is the time for which this node stays out after other members have declared it dead. Usually that is the
// half period in which it catches up, so that it knows which members have taken over its work. A node that flaps stays
// out for longer, or work would move back and forth. internal/protocol/suspicion/rules.go has the times.
type returnDelay struct {
	period time.Duration
	// diedAt is the time of the last death. liveAt is the end of the delay.
	diedAt, liveAt Instant
	length         time.Duration
	// isOwnFault: the node is out because of a fault that it has observed itself. returnedAt is the end of the last such
	// absence, or 0.
	isOwnFault bool
	returnedAt Instant
	flaps      suspicion.Flaps
	// announced is the end of the delay that users know.
	announced Instant
}

// catchUpTime is the least duration of each delay.
func (d *returnDelay) catchUpTime() time.Duration { return d.period / 2 }

// isShortest reports whether the delay is only for catching up.
func (d *returnDelay) isShortest() bool { return d.length <= d.catchUpTime() }

// begin starts a delay after a death that a silence explains. Users see no further change if the node dies while it is
// out, so that is no flap.
func (d *returnDelay) begin(now Instant, s silence) {
	if !d.isOwnFault {
		d.length = d.catchUpTime()
		if d.returnedAt != 0 && s.endedAt > d.returnedAt {
			periods := min(s.beganAt().Sub(d.returnedAt)/d.period, math.MaxInt)
			d.extend(d.flaps.Die(int(periods)))
		}
	}
	d.isOwnFault, d.diedAt = true, now
	d.restart(now)
}

// extend makes the delay at least some periods long.
func (d *returnDelay) extend(periods int) { d.length = max(d.length, time.Duration(periods)*d.period) }

// end notes the return.
func (d *returnDelay) end(now Instant) {
	if d.isOwnFault {
		d.isOwnFault, d.returnedAt = false, now
	}
}

// restart starts the delay again, because the node was accused. The delay ends after the
// longest delay: accusations must not keep the node out for ever.
func (d *returnDelay) restart(now Instant) {
	d.liveAt = min(now.Add(d.length), d.diedAt.Add(suspicion.MaxPenalty*d.period))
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

// step reports whether the delay is over and the node has caught up. isFaulty:
// no other member answers this node, or its link loses packets, so the delay starts again. isWaived: many members
// return together, or the cluster needs this one. It returns the time of the next call.
func (d *returnDelay) step(now, agreedAt Instant, isFaulty, isWaived bool) (next Instant, hasEnded bool) {
	switch {
	case isFaulty:
		d.diedAt = now
		d.restart(now)
	case isWaived:
		d.liveAt = min(d.liveAt, max(now, d.diedAt.Add(d.catchUpTime())))
		d.isOwnFault, d.returnedAt, d.flaps = false, 0, 0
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
