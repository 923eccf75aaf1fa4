package records

import "time"

// Instant is a moment of protocol time: monotonic nanoseconds since an origin that the
// driver chooses once. It is unrelated to the wall clock.
type Instant int64

// Never is later than every other Instant.
const Never Instant = 1<<63 - 1

// Add returns the instant d after t. If the result is too large, or t is Never, it returns
// Never.
func (t Instant) Add(d time.Duration) Instant {
	if t == Never || d > 0 && t > Never-Instant(d) {
		return Never
	}
	return t + Instant(d)
}

// Sub returns the time from u to t.
func (t Instant) Sub(u Instant) time.Duration { return time.Duration(t - u) }
