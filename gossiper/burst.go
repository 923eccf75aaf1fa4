package gossiper

import "time"

const (
	// burstGap is the longest time between two calls of Post that begin a burst.
	burstGap = 200 * time.Microsecond
	// A burst ends after burstYields yields in a row that have gathered nothing, or one that has taken longestYield.
	burstYields  = 8
	longestYield = 10 * time.Millisecond
)

// burstDetector decides whether the loop yields the processor after Post has woken it. Go runs the loop directly after the
// goroutine that has posted, so in a burst of calls each would get a step and a datagram of its own. But a single call would
// only be delayed. Without the yield, gets of a map by 64 clients take about 25% more CPU time ("make figures NAME=map").
type burstDetector struct{ yieldsLeft int }

// isLikely reports whether other goroutines are about to post. wasPosted and age describe the previous step.
func (b *burstDetector) isLikely(wasPosted bool, age time.Duration) bool {
	return b.yieldsLeft > 0 || wasPosted && age < burstGap
}

// yielded notes how many functions were posted during a yield.
func (b *burstDetector) yielded(gathered int, took time.Duration) {
	switch {
	case took >= longestYield:
		b.yieldsLeft = 0
	case gathered > 0:
		b.yieldsLeft = burstYields
	case b.yieldsLeft > 0:
		b.yieldsLeft--
	}
}
