package calls

import "testing"

// A busy path in a LAN has so many round trips in minutes. Times the size of a segment, they exceed 32 bits.
func TestDelayLimitNeverShrinksWithoutCongestion(t *testing.T) {
	l := delayLimit{segment: 1200, size: 12000}
	l.reduce(l.size, 1)
	for round := range 2_000_000 {
		before := l.size
		if l.grow(l.size); l.size < before {
			t.Fatalf("the limit has fallen from %d to %d in round %d", before, l.size, round)
		}
	}
}
