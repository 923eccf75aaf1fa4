package gossiper

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestTickerTicksAtTheTimeOfTheLastReset(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		ticker := newSystemTicker(time.Hour)
		defer ticker.Stop()
		wantTick := func(want time.Duration) {
			t.Helper()
			began := time.Now()
			if <-ticker.C(); time.Since(began) != want {
				t.Errorf("the tick has come after %v, want %v", time.Since(began), want)
			}
		}
		wantTick(time.Hour)
		for _, last := range []time.Duration{time.Second, time.Hour} {
			for resets := range 20 {
				for range resets {
					ticker.Reset(time.Minute)
				}
				time.Sleep(2 * time.Minute) // leaves a tick waiting
				ticker.Reset(last)
				wantTick(last)
			}
		}
	})
}

func TestResetChangesToAnotherTicker(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		ticker := newSystemTicker(time.Second)
		defer ticker.Stop()
		for range 20 {
			before := ticker.C()
			ticker.Reset(time.Second)
			time.Sleep(time.Minute)
			select {
			case <-before:
				t.Fatal("the ticker from before Reset still ticks")
			default:
			}
		}
	})
}
