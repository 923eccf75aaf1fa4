package gossiper

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestTickerIsNeverLateAndEarlyOnlyWhileBusy(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		ticker := newSystemTicker(time.Hour)
		defer ticker.Stop()
		for _, test := range []struct {
			resets     int
			last, want time.Duration
		}{{busyResets, time.Hour, time.Minute}, {busyResets, time.Second, time.Second}, {2, time.Hour, time.Hour}} {
			for range test.resets {
				ticker.Reset(time.Minute)
			}
			ticker.Reset(test.last)
			began := time.Now()
			if <-ticker.C(); time.Since(began) != test.want {
				t.Errorf("%+v: the tick has come after %v", test, time.Since(began))
			}
		}
	})
}

// "make measure NAME=idle" shows the wake-ups that a new timer saves.
func TestTickerTakesANewTimerUnlessBusy(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		ticker := newSystemTicker(time.Hour)
		defer ticker.Stop()
		for resets := 1; resets <= 2*busyResets; resets++ {
			before := ticker.C()
			ticker.Reset(time.Minute / time.Duration(resets))
			isNew := ticker.C() != before
			if want := resets < busyResets; isNew != want {
				t.Errorf("reset %d: the timer is new: %v, want %v", resets, isNew, want)
			}
		}
	})
}
