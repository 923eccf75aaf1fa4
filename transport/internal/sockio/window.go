package sockio

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// reviewInterval is the period of an open window's timer. It equals a time slice of Go's scheduler.
	reviewInterval = 10 * time.Millisecond
	// busyCalls system calls in such an interval open a window, or keep it open. Fewer would save less than the timer costs.
	busyCalls = 12
)

// Window is the time in which the sockets of a transport make raw system calls. The zero value is closed.
type Window struct {
	isOpen atomic.Bool
	// rawCalls counts since the last review.
	rawCalls atomic.Int64

	mu sync.Mutex
	// ordinaryCalls counts since countedFrom.
	ordinaryCalls int
	countedFrom   time.Time
}

// admit notes a system call, and reports whether it may be raw. The one that opens the window may not: it must wake the
// monitor, which then sees the new timer.
func (w *Window) admit() bool {
	if w.isOpen.Load() {
		w.rawCalls.Add(1)
		return true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.countedFrom) >= reviewInterval {
		w.ordinaryCalls, w.countedFrom = 0, time.Now()
	}
	w.ordinaryCalls++
	if w.ordinaryCalls >= busyCalls && !w.isOpen.Swap(true) {
		time.AfterFunc(reviewInterval, w.review)
	}
	return false
}

// review closes the window, unless the sockets are still busy.
func (w *Window) review() {
	if w.rawCalls.Swap(0) < busyCalls {
		w.isOpen.Store(false)
		return
	}
	time.AfterFunc(reviewInterval, w.review)
}
