package membership

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// silenceMemory is the number of probe intervals after its end in which a silence still explains that this node was
// declared dead.
const silenceMemory = 60

// silences records the times in which this node was cut off. A silence is a time of at least the pause tolerance in which none of
// its probes got a response. The other members may have declared the node dead meanwhile.
//
// When the node learns that it was declared dead, a recent silence is its own evidence that this is no forgery, and
// determines how long it delays its return (own_selfstate.go). The prober reports the responses, and the coordinator all
// other inputs.
type silences struct {
	tolerance time.Duration
	period    time.Duration
	// answeredAt is the time of the last response to a probe of this node, or 0 before the node has started.
	answeredAt Instant
	// pausedFor is the part of the time since answeredAt in which the process did not run.
	pausedFor time.Duration
	// last is the latest silence that has ended.
	last silence
	// receivedAt is when the first envelope arrived during a silence, or 0. It shows that the inbound direction worked.
	receivedAt Instant
	// heardAt is roughly when a member received this node's envelopes but could not get a response through, by that member's
	// later report, or 0. It shows that the outbound direction worked.
	heardAt Instant
	// takenAt is the end of the last silence that takeOneWay has found to be one-way, so that no silence counts twice.
	takenAt Instant
}

// silence is one time without responses. The zero value means that there was none.
type silence struct {
	// length counts from the last response before the silence.
	length time.Duration
	// endedAt is the time of the first response after the silence, or the current time if the silence goes on.
	endedAt Instant
	// isPause is true if a pause of this process explains the silence, so that its links may be good.
	isPause bool
}

// beganAt returns the time of the last answer before the silence.
func (s silence) beganAt() Instant { return s.endedAt.Add(-s.length) }

// idle records the time between two inputs of the coordinator. A running process has a tick in each probe interval, so a long
// time without any input was a pause.
func (k *silences) idle(d time.Duration) {
	if d >= k.tolerance {
		k.pausedFor += d
	}
}

// answered records a response, which ends the current silence if there is one. The first call marks the start of the node.
func (k *silences) answered(now Instant) {
	if s := k.current(now); s.length > 0 && k.answeredAt != 0 {
		k.last = s
	}
	k.answeredAt = now
	k.pausedFor = 0
}

// forget ends the current silence and erases the last one, so that recent returns neither.
func (k *silences) forget(now Instant) {
	k.answered(now)
	k.last = silence{}
}

// current returns the silence that goes on now, or the zero value.
func (k *silences) current(now Instant) silence {
	length := now.Sub(k.answeredAt)
	if length < k.tolerance {
		return silence{}
	}
	return silence{length: length, endedAt: now, isPause: length-k.pausedFor < k.tolerance}
}

// isSilent reports whether a silence has not ended.
func (k *silences) isSilent(now Instant) bool { return k.current(now).length > 0 }

// recent returns the current silence, or else a silence that has ended within silenceMemory, or else the zero value.
func (k *silences) recent(now Instant) silence {
	if s := k.current(now); s.length > 0 {
		return s
	}
	if now.Sub(k.last.endedAt) > silenceMemory*k.period {
		return silence{}
	}
	return k.last
}

// noteEnvelope records an envelope from a live member. wasHeard is true if it has EnvelopeFlagOneWay, by which the sender says
// that it kept hearing this node for at least pendingPeriods probe intervals after this node was declared dead.
// heardAt is dated back accordingly.
func (k *silences) noteEnvelope(now Instant, wasHeard bool) {
	if wasHeard {
		k.heardAt = now.Add(-2 * pendingPeriods * k.period)
	} else if k.receivedAt <= k.answeredAt && k.isSilent(now) {
		k.receivedAt = now
	}
}

// takeOneWay reports whether a silence has just ended in which the link worked in one direction, and whose length calls for a
// delayed return (suspicion.MinOneWayOutage says why). It returns true at most once for each silence.
func (k *silences) takeOneWay(now Instant) bool {
	s := k.last
	hasJustEnded := now.Sub(s.endedAt) < (suspicion.SoundPeriods-1)*k.period && !s.isPause
	wasHeard := k.heardAt > s.beganAt() && s.endedAt.Sub(k.heardAt) >= pendingPeriods*k.period
	// An envelope near the end proves nothing: after a full outage, the sender may reconnect seconds earlier than this node.
	hasReceived := k.receivedAt > s.beganAt() && s.endedAt.Sub(k.receivedAt) >= s.length/2
	wasOneWay := wasHeard || hasReceived
	if !hasJustEnded || !wasOneWay || k.takenAt == s.endedAt {
		return false
	}
	k.takenAt = s.endedAt
	return s.length >= suspicion.MinOneWayOutage*k.period && s.length < suspicion.MaxOneWayOutage*k.period
}
