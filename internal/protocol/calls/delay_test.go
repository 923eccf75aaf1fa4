package calls

import "testing"

// A busy path in a LAN has so many round trips in minutes. Times the size of a fragment, they exceed 32 bits.
func TestDelayLimitNeverShrinksWithoutCongestion(t *testing.T) {
	l := delayLimit{fragmentCost: 1200, size: 12000}
	l.reduce(l.size, 1)
	for round := range 2_000_000 {
		before := l.size
		if l.grow(l.size); l.size < before {
			t.Fatalf("the limit has fallen from %d to %d in round %d", before, l.size, round)
		}
	}
}

// With little in flight, such replies are jitter, and a smaller window would only cost throughput.
func TestEverySecondReplyLateIsCongestionOnlyBehindAFullRun(t *testing.T) {
	for fragments, want := range map[int]bool{20: false, MaxRun: false, MaxRun + 1: true} {
		l := delayLimit{fragmentCost: 1200}
		for round := 1; round <= 2*lateReplies; round++ {
			l.detectCongestion(0, 0, 0, l.fragmentCost)
			if got := l.detectCongestion(0, 2*minQueueDelay, 0, fragments*l.fragmentCost); got != (want && round >= lateReplies) {
				t.Errorf("with %d fragments in flight, late reply %d is congestion: %t", fragments, round, got)
			}
		}
	}
}
