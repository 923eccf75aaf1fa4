package membership

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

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
	// receivedAt is when the first envelope arrived in the latest silence. heardAt is a time in it at which a member
	// received one of this node.
	receivedAt, heardAt Instant
	// takenAt is the end of the last silence that takeOneWay has judged.
	takenAt Instant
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

// forget ends a silence, which then explains no death.
func (k *silences) forget(now Instant) {
	k.answered(now)
	k.last = silence{}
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

// noteEnvelope notes an envelope of a member. wasHeard: it has received this node's envelopes for some periods.
func (k *silences) noteEnvelope(now Instant, wasHeard bool) {
	if wasHeard {
		k.heardAt = now.Add(-2 * pendingPeriods * k.period)
	} else if k.receivedAt <= k.answeredAt && k.isSilent(now) {
		k.receivedAt = now
	}
}

// takeOneWay reports, once, that an outage has just ended in which the link worked in one direction.
func (k *silences) takeOneWay(now Instant) bool {
	s := k.last
	hasJustEnded := now.Sub(s.endedAt) < (suspicion.SoundPeriods-1)*k.period && !s.isPause
	wasHeard := k.heardAt > s.beganAt() && s.endedAt.Sub(k.heardAt) >= pendingPeriods*k.period
	// A late envelope proves nothing: after an outage, the node's own dials can take seconds longer than that of the sender.
	hasReceived := k.receivedAt > s.beganAt() && s.endedAt.Sub(k.receivedAt) >= s.length/2
	if !hasJustEnded || !wasHeard && !hasReceived || k.takenAt == s.endedAt {
		return false
	}
	k.takenAt = s.endedAt
	return s.length >= suspicion.MinOneWayOutage*k.period && s.length < suspicion.MaxOneWayOutage*k.period
}
