package gossiper

import "time"

// A ticker is busy after busyResets calls of Reset in a row, each within busyGap of the one before it.
const (
	busyResets = 16
	busyGap    = time.Millisecond
)

// systemTicker is a Ticker on the system clock. While it is busy it postpones no tick: calls move the deadline back and
// forth in each step, and a step too many costs less than the changes of a timer. An idle node gets no early ticks.
type systemTicker struct {
	*time.Ticker
	createdAt time.Time
	// resetAt and dueAt count from createdAt.
	resetAt, dueAt time.Duration
	quickResets    int
}

func newSystemTicker(d time.Duration) Ticker {
	return &systemTicker{Ticker: time.NewTicker(d), createdAt: time.Now()}
}

func (t *systemTicker) C() <-chan time.Time { return t.Ticker.C }

func (t *systemTicker) Reset(d time.Duration) {
	now := time.Since(t.createdAt)
	t.quickResets = min(t.quickResets+1, busyResets)
	if now-t.resetAt > busyGap {
		t.quickResets = 0
	}
	t.resetAt = now
	switch {
	case t.quickResets < busyResets:
		t.dueAt = now + d
		t.replace(d)
	case t.dueAt <= now || t.dueAt > now+d:
		t.dueAt = now + d
		t.Ticker.Reset(d)
	}
}

// replace is Reset with a new timer, and so with a new channel. Go leaves a timer that is reset at its old place in the heap, and
// wakes the process at the old time only to move it. That would happen after each probe and each call, whose timeouts are set and
// then postponed. But when Go adds a timer, it removes the stopped ones from the top of the heap.
func (t *systemTicker) replace(d time.Duration) {
	t.Ticker.Stop()
	t.Ticker = time.NewTicker(d)
}
