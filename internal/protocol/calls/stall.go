package calls

import "time"

// stallDivisor divides the probe interval. The result is how late a step must be to show a stall, how long messages
// then count as delayed by it, and the time between the steps of a receiver that has calls.
const stallDivisor = 20

// stall notices that the receiver's process has stood still, as in a paused virtual machine. A request has its
// timeout, not its deadline, because clocks differ. One that has waited in the socket would seem to have all that time left.
type stall struct {
	// steppedAt is the time of the last step, and dueAt the latest time of the next one.
	steppedAt, dueAt Instant
	// Messages that are handled before until may have waited from since on. beganAt is the last step before the
	// latest stall.
	since, until, beganAt Instant
}

// longestWait returns how long a message may have waited because of a stall, or 0.
func (s *stall) longestWait(now Instant, period time.Duration) time.Duration {
	if slack := period / stallDivisor; now.Add(-slack) > s.dueAt {
		s.since = s.steppedAt
		if s.steppedAt < s.until { // the backlog of the stall before it may still wait
			s.since = s.beganAt
		}
		s.beganAt, s.until, s.dueAt = s.steppedAt, now.Add(slack), never
	}
	if now >= s.until {
		return 0
	}
	return now.Sub(s.since)
}

// step notes a step of the receiver, which wants the next one at next. It returns the time of that step.
func (s *stall) step(now, next Instant, period time.Duration, hasCalls bool) Instant {
	s.longestWait(now, period)
	if hasCalls {
		next = min(next, now.Add(period/stallDivisor))
	}
	s.steppedAt, s.dueAt = now, min(next, now.Add(period))
	return next
}
