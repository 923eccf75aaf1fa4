package membership

import (
	"testing"
	"time"
)

func TestAssuredTimeEndsWithTheLease(t *testing.T) {
	l := Lease{majorityUntil: Instant(2 * time.Second), liveUntil: Never, lag: lagPeriods * time.Second}
	const ms = time.Millisecond
	for _, c := range []struct{ monotonic, wall, want time.Duration }{
		{0, 0, 500 * ms}, {1900 * ms, 1900 * ms, 100 * ms}, {0, 1900 * ms, 100 * ms}, {2000 * ms, 2000 * ms, 0}, {0, -time.Hour, 0},
	} {
		if got := l.At(Instant(c.monotonic), time.Unix(0, int64(c.wall))).Assured; got != c.want {
			t.Errorf("at %v, and %v by the wall clock: got %v, want %v", c.monotonic, c.wall, got, c.want)
		}
	}
}
