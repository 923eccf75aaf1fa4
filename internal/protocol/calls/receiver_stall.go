package calls

import (
	"slices"
	"time"
)

// stallDivisor divides the probe interval to give the resolution of stall detection. That time is how late a step must be to show
// a stall, how long messages then count as delayed by the stall, and the time between the steps of a receiver that has calls.
const stallDivisor = 20

// stall notices that the receiver's process has stood still, as in a paused virtual machine, from a Receiver.Step that is late.
//
// This keeps handlers from starting after their deadline. Clocks differ, so a request carries its remaining time, which the
// receiver counts from when it reads the request. A request that has waited in the socket during a stall would seem to have all
// that time left. Receiver.mustDefer therefore compares the time with longestWait.
type stall struct {
	// steppedAt is the time of the last step.
	steppedAt Instant
	// dueAt is the latest time at which the next step is expected. It has the value never before the first step, and from
	// the detection of a stall to the next step.
	dueAt Instant
	// since is the earliest time at which a message that the latest stall has delayed can have arrived.
	since Instant
	// until is the time by which the delayed messages are assumed to have been read. It is 0 before the first stall.
	until Instant
	// beganAt is the time of the last step before the latest stall.
	beganAt Instant
	// calls counts the stored calls that keep the detection fine.
	calls int
}

// countForStalls notes that a call is stored or removed. Urgent calls do not count: they belong to the quorum, which tolerates any
// delay, and whose heartbeats would keep an idle node from ever sleeping.
func (r *Receiver) countForStalls(s *slot, change int) {
	if !slices.Contains(r.cfg.UrgentMethods, s.method) {
		r.stall.calls += change
	}
}

// longestWait returns how long a message that is read now may have waited because of a stall, or 0.
func (s *stall) longestWait(now Instant, probeInterval time.Duration) time.Duration {
	s.detect(now, probeInterval) // after a stall, messages are handled before the next step
	if now >= s.until {
		return 0
	}
	return now.Sub(s.since)
}

// detect records a stall if the next step is overdue.
func (s *stall) detect(now Instant, probeInterval time.Duration) {
	slack := probeInterval / stallDivisor
	if now.Add(-slack) <= s.dueAt {
		return
	}
	s.since = s.steppedAt
	if s.steppedAt < s.until { // messages from the previous stall may still be unread
		s.since = s.beganAt
	}
	s.beganAt = s.steppedAt
	s.until = now.Add(slack)
	s.dueAt = never
}

// step notes a step of the receiver, and returns the time of the following step. That is next, the receiver's earliest timer, or
// sooner if the receiver has calls, so that it notices short stalls too.
func (s *stall) step(now, next Instant, probeInterval time.Duration) Instant {
	s.detect(now, probeInterval)
	if s.calls > 0 {
		next = min(next, now.Add(probeInterval/stallDivisor))
	}
	s.steppedAt = now
	s.dueAt = min(next, now.Add(probeInterval))
	return next
}
