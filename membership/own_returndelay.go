package membership

import (
	"math"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// returnDelay is how long this node stays dead in all views after it has refuted its death: the length of the state
// selfReturning (own_selfstate.go, which also makes all calls).
//
// Each delay ends with half a probe interval in which the node catches up: it compares its tables with other members until they
// agree, and so learns who has taken over its work. Usually that is the whole delay. A node that flaps, which means that it dies
// again soon after a return, waits longer, or work would move back and forth. internal/protocol/suspicion/rules.go has the times.
type returnDelay struct {
	period time.Duration
	// diedAt is when the node accepted its death, or last found that the fault still lasts.
	diedAt Instant
	// length is the duration of the current delay.
	length time.Duration
	// liveAt is when the delay ends. It is at most suspicion.MaxPenalty probe intervals after diedAt.
	liveAt Instant
	// isOwnFault is true during an absence whose cause the node has observed itself. Only such absences count as flaps, so that
	// a forged death cannot cause a long delay.
	isOwnFault bool
	// returnedAt is the end of the last absence with isOwnFault, or 0.
	returnedAt Instant
	// flaps counts the recent flaps, each of which doubles the delay.
	flaps suspicion.Flaps
	// announced is the value of liveAt in the last ReturnDelayed event of this absence, or 0.
	announced Instant
}

// catchUpTime is the least duration of each delay.
func (d *returnDelay) catchUpTime() time.Duration { return d.period / 2 }

// isShortest reports whether the delay is only for catching up.
func (d *returnDelay) isShortest() bool { return d.length <= d.catchUpTime() }

// begin starts the delay for a death whose cause the node has observed itself. s is the time of that fault. A second death during
// the same absence changes no view, so it restarts the delay but is no flap.
func (d *returnDelay) begin(now Instant, s silence) {
	if !d.isOwnFault {
		d.length = d.catchUpTime()
		if d.returnedAt != 0 && s.endedAt > d.returnedAt {
			// The node was live for this many probe intervals. Flaps.Die counts the death, and returns the delay in probe
			// intervals.
			periods := min(s.beganAt().Sub(d.returnedAt)/d.period, math.MaxInt)
			d.extend(d.flaps.Die(int(periods)))
		}
	}
	d.isOwnFault = true
	d.diedAt = now
	d.restart(now)
}

// extend raises length to at least a number of probe intervals. It takes effect with the next restart.
func (d *returnDelay) extend(periods int) { d.length = max(d.length, time.Duration(periods)*d.period) }

// end records that the node has returned.
func (d *returnDelay) end(now Instant) {
	if d.isOwnFault {
		d.isOwnFault = false
		d.returnedAt = now
	}
}

// restart lets the whole length run from now. The end is capped, because each suspicion of the node restarts the delay, and
// forged suspicions must not keep it dead for ever.
func (d *returnDelay) restart(now Instant) {
	d.liveAt = min(now.Add(d.length), d.diedAt.Add(suspicion.MaxPenalty*d.period))
}

// beginShortest starts a delay that is only for catching up, and does not count the death as a flap. It is for deaths with a
// harmless cause, such as a new address, or without a known cause.
func (d *returnDelay) beginShortest(now Instant) {
	d.diedAt = now
	d.length = d.catchUpTime()
	d.restart(now)
}

// mustCatchUp reports whether the time for catching up has begun, and the node has not caught up in it. agreedAt is when the node
// last finished comparing its tables with other members.
func (d *returnDelay) mustCatchUp(now, agreedAt Instant) bool {
	from := d.liveAt.Add(-d.catchUpTime())
	return now >= from && agreedAt <= from
}

// step advances the delay. It returns the time of the next call, and whether the delay is over and the node has caught up.
//
// agreedAt is as in mustCatchUp. isFaulty is true while the node still gets no responses or loses most packets, which
// restarts the delay. isWaived is true if many members return together or the cluster needs this node, which cuts the delay
// short and forgives all flaps.
func (d *returnDelay) step(now, agreedAt Instant, isFaulty, isWaived bool) (next Instant, hasEnded bool) {
	switch {
	case isFaulty:
		d.diedAt = now
		d.restart(now)
	case isWaived:
		d.liveAt = min(d.liveAt, max(now, d.diedAt.Add(d.catchUpTime())))
		d.isOwnFault = false
		d.returnedAt = 0
		d.flaps = 0
	}
	switch {
	case now < d.liveAt.Add(-d.catchUpTime()):
		return d.liveAt.Add(-d.catchUpTime()), false
	case now < d.liveAt:
		return d.liveAt, false
	}
	return Never, !d.mustCatchUp(now, agreedAt)
}

// announce reports whether a ReturnDelayed event is due, and returns the end of the delay for it. An event is due when a
// long delay begins, and again if the announced end passes while the delay goes on.
func (d *returnDelay) announce(now Instant) (until Instant, isNew bool) {
	if now < d.announced || now >= d.liveAt || d.isShortest() {
		return 0, false
	}
	d.announced = d.liveAt
	return d.liveAt, true
}

// returnNeed tells a node that delays its return whether another member has too few members for a current view without it.
// Members say so in each envelope. That is normal for a moment after a partition, so the node follows one such member to see
// whether it lasts.
type returnNeed struct {
	// key identifies the member that the node follows, or is 0.
	key uint64
	// since is the time of the first envelope in the member's unbroken series of such envelopes.
	since Instant
	// lastAt is the time of the latest envelope in that series.
	lastAt Instant
}

// needPeriods is the number of probe intervals within which a member finds the others, if enough of them are live.
const needPeriods = catchUpPeriods + foundingPeriods

// noteNeed notes whether a live member says that it lacks members.
func (o *ownRecord) noteNeed(from *sender) {
	n, key := &o.need, from.envelope.Sender
	lacksMembers := from.entry.OwnStatus() == StatusUp && hasFlag(from, hearsayv1.EnvelopeFlagLacksMembers)
	switch {
	case o.selfState != selfReturning, key == n.key && !lacksMembers:
		*n = returnNeed{}
	case !lacksMembers: // says nothing about the member that the node follows
	case n.key == 0 || n.lastAt < o.afterPeriods(-needPeriods):
		*n = returnNeed{key: key, since: o.now, lastAt: o.now}
	case key == n.key:
		n.lastAt = o.now
	}
}

// isNeeded reports whether the node must return without further delay. The delay protects work that other members have
// taken over. It would only prolong an outage if they are all gone, are too few for a current view, or are too few for the
// replicas of a sharded service, which that service reports through the hints.
func (o *ownRecord) isNeeded() bool {
	isLacked := o.need.lastAt.Sub(o.need.since) >= needPeriods*o.cfg.ProbeInterval
	return len(o.table.Peers()) == 0 || isLacked || o.hints.isReturnNeeded
}
