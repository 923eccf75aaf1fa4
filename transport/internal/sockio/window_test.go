package sockio

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// countRaw makes calls with a gap after each, and returns how many are raw.
func countRaw(w *Window, calls int, gap time.Duration) (raw int) {
	for range calls {
		if w.admit() {
			raw++
		}
		time.Sleep(gap)
	}
	return raw
}

func TestWindowIsOpenOnlyWhileSocketsAreBusy(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		const calls, busy, calm = 1000, 100 * time.Microsecond, time.Millisecond
		var w Window
		for range 2 {
			if raw := countRaw(&w, calls, calm); raw != 0 {
				t.Errorf("%d calls of a calm socket are raw", raw)
			}
			time.Sleep(reviewInterval)
			if raw := countRaw(&w, calls, busy); raw != calls-busyCalls {
				t.Errorf("%d of %d calls of a busy socket are raw, want all but the first %d", raw, calls, busyCalls)
			}
			countRaw(&w, int(2*reviewInterval/calm)+1, calm)
		}
	})
}

// Only a timer can close the window of a silent socket, and that timer wakes the runtime's monitor.
func TestOpenWindowHasTimer(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var w Window
		countRaw(&w, 2*busyCalls, 0)
		for review, want := range []bool{true, true, false} {
			if got := w.isOpen.Load(); got != want {
				t.Errorf("open after %d reviews: %t, want %t", review, got, want)
			}
			time.Sleep(reviewInterval)
			synctest.Wait()
		}
	})
}
