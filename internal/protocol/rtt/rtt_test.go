package rtt

import (
	"testing"
	"time"
)

func TestTimeoutFollowsTheRoundTripTime(t *testing.T) {
	e := New(time.Second)
	want := func(when string, least, most time.Duration) {
		t.Helper()
		if got := e.Timeout(); got < least || got > most {
			t.Fatalf("%s: %v, want %v to %v", when, got, least, most)
		}
	}
	want("nothing is known", defaultProbeTimeout, defaultProbeTimeout)
	e.Observe(time.Millisecond)
	e.Observe(time.Millisecond)
	want("two samples", defaultProbeTimeout, defaultProbeTimeout)
	for range 20 {
		e.Observe(time.Millisecond)
	}
	want("a fast network", minProbeTimeout, minProbeTimeout)
	e.BackOff()
	want("one time-out", 2*minProbeTimeout, 2*minProbeTimeout)
	for range 20 {
		e.BackOff()
	}
	want("many", 250*time.Millisecond, 250*time.Millisecond)
	e.Observe(time.Millisecond)
	want("an answer", minProbeTimeout, minProbeTimeout)
	for range 30 {
		e.Observe(60 * time.Millisecond)
	}
	want("a slow network", 60*time.Millisecond, 100*time.Millisecond)
	e.Observe(time.Hour)
	e.Observe(-time.Hour)
	want("nonsense", 60*time.Millisecond, 250*time.Millisecond)
	for range 40 {
		e.Observe(time.Millisecond)
	}
	want("fast again", minProbeTimeout, 2*minProbeTimeout)
}
