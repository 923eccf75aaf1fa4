package quic

import (
	"math"
	"testing"
	"time"
)

func TestDefaultIdleTimeoutGrowsWithConnections(t *testing.T) {
	for connections, want := range map[int]time.Duration{
		0: 3 * time.Minute, 45: 3 * time.Minute, 100: 400 * time.Second,
		1000: 4000 * time.Second, 1800: 2 * time.Hour, 65_536: 2 * time.Hour,
	} {
		if got := defaultIdleTimeout(connections); got != want {
			t.Errorf("with %d connections %v, want %v", connections, got, want)
		}
	}
}

func TestShortIdleTimeoutIsTheSameAtBothEnds(t *testing.T) {
	for configured, want := range map[time.Duration]time.Duration{
		0: 0, time.Second: 5 * time.Second, 5 * time.Second: 5 * time.Second, time.Minute: time.Minute,
	} {
		if got := newQUICConfig(Config{IdleTimeout: configured}.withDefaults()).MaxIdleTimeout; got != want {
			t.Errorf("IdleTimeout %v becomes %v, want %v", configured, got, want)
		}
	}
}

// The first connections expire too early, but each later one lasts longer.
func TestDefaultIdleTimeoutReachesStableValue(t *testing.T) {
	const n = 1000 // each node sends and receives two messages a second
	connections := 10
	for range 5 {
		alive := 1 - math.Exp(-defaultIdleTimeout(connections).Seconds()*4/n)
		connections = int(alive * (n - 1))
	}
	if connections < n-2 {
		t.Errorf("stable at %d connections to %d peers", connections, n-1)
	}
}
