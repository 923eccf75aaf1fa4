package mesh

import (
	"testing"
	"time"
)

func TestDialWindowAdaptsToDurationOfDials(t *testing.T) {
	const quick, late = 5 * time.Millisecond, slowDialTime + time.Millisecond
	now := time.Unix(1, 0)
	w := newDialWindow(16)
	if w.activeCount = 1; !w.hasRoom(now) {
		t.Error("no room for a second dial at first")
	}
	if w.activeCount = 2; w.hasRoom(now) {
		t.Error("room for a third dial at first")
	}
	for range 500 {
		w.recordSuccess(quick, 0, now)
	}
	if w.size != 16 {
		t.Errorf("window %v after fast dials, want the maximum of 16", w.size)
	}
	for range 16 { // these dials started together
		w.recordSuccess(late, 0, now)
	}
	if w.size != 8 {
		t.Errorf("window %v after a round of slow dials, want 8", w.size)
	}
	for range 10 {
		now = now.Add(late)
		w.recordSuccess(late, 0, now)
	}
	if w.size != 1 {
		t.Errorf("window %v after ten rounds of slow dials, want 1", w.size)
	}
	if w.activeCount = 0; !w.hasRoom(now) {
		t.Error("pause after a dial that may be slow because of a long path")
	}
}

func TestDialWindowBelowOnePausesBetweenDials(t *testing.T) {
	now := time.Unix(1, 0)
	w := newDialWindow(16)
	for range 10 {
		now = now.Add(2 * overdueDialTime)
		w.recordSuccess(2*overdueDialTime, 0, now)
	}
	if w.size != minWindow {
		t.Errorf("window %v after dials of two seconds, want %v", w.size, minWindow)
	}
	const rest = 3 * overdueDialTime // a window of 1/4 pauses for three quarters of the time
	if w.hasRoom(now) || w.hasRoom(now.Add(rest-1)) {
		t.Error("room for a dial during the pause")
	}
	if !w.hasRoom(now.Add(rest)) {
		t.Error("no room for a dial after the pause")
	}
	for range 2 {
		w.recordSuccess(time.Millisecond, 0, now)
	}
	if !w.hasRoom(now.Add(3 * time.Millisecond)) {
		t.Errorf("no room after two fast dials; window %v", w.size)
	}
}

func TestDialWindowEstimatesDelay(t *testing.T) {
	w := newDialWindow(16)
	if got := w.expectedDelay(100); got != 0 {
		t.Errorf("delay of %v before the first dial has ended", got)
	}
	for range 300 {
		w.recordSuccess(100*time.Millisecond, 0, time.Unix(1, 0))
	}
	// 16 dials run in parallel, so the sixteenth waits for one round.
	if got := w.expectedDelay(15).Round(time.Millisecond); got != 100*time.Millisecond {
		t.Errorf("the sixteenth dial waits for %v, want 100ms", got)
	}
}

func TestOverdueDialsCountOnlyTowardsMaximum(t *testing.T) {
	now := time.Unix(1, 0)
	w := newDialWindow(4)
	if w.activeCount, w.overdueCount = 1, 2; !w.hasRoom(now) {
		t.Error("overdue dials count in the window")
	}
	if w.activeCount, w.overdueCount = 1, 3; w.hasRoom(now) {
		t.Error("room for more dials than the maximum")
	}
	one := newDialWindow(1)
	if !one.hasRoom(now) {
		t.Error("no room for one dial with a maximum of 1")
	}
	one.recordSuccess(time.Millisecond, 0, now)
	if one.size != 1 {
		t.Errorf("window %v with a maximum of 1", one.size)
	}
}

func TestDialWindowTellsDistanceFromOverload(t *testing.T) {
	const ms = time.Millisecond
	for _, test := range []struct {
		took, pathTime time.Duration
		want           float64
	}{
		{460 * ms, 450 * ms, 16},
		{1900 * ms, 1800 * ms, 16},
		{460 * ms, 300 * ms, 1}, // the load explains both
		{2200 * ms, 1800 * ms, 1},
		{3000 * ms, 450 * ms, minWindow},
	} {
		now, w := time.Unix(1, 0), newDialWindow(16)
		for range 200 {
			now = now.Add(test.took)
			w.recordSuccess(test.took, test.pathTime, now)
		}
		if w.size != test.want {
			t.Errorf("%+v: window %v", test, w.size)
		}
	}
}
