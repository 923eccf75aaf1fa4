package testenv_test

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// With the race detector and several cores, this crashes the process if it calls synctest.Test instead.
func TestTimersThatAreDueTogetherFireInVirtualTime(t *testing.T) {
	const rounds = 300
	cores := runtime.GOMAXPROCS(0)
	t.Cleanup(func() {
		if got := runtime.GOMAXPROCS(0); got != cores {
			t.Errorf("the process has %d cores afterwards, and had %d", got, cores)
		}
	})
	for name, goroutines := range map[string]int{"ends first": 1, "goes on": 8} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Virtual(t, func(t *testing.T) {
				began := time.Now()
				var all sync.WaitGroup
				for range goroutines {
					all.Go(func() {
						for range rounds {
							for range 100 {
								<-time.After(0)
							}
							time.AfterFunc(time.Second, func() {})
							time.Sleep(time.Hour)
						}
					})
				}
				all.Wait()
				if got := time.Since(began); got != rounds*time.Hour {
					t.Errorf("%v have passed", got)
				}
			})
		})
	}
}
