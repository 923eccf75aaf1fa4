package testenv

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Virtual runs a test in virtual time, in a bubble of testing/synctest.
//
// With the race detector, the process uses one core meanwhile. Go 1.26 gives all timers of a bubble
// one state of the detector. Two threads that find a timer due at the same instant corrupt it, and
// the process crashes, often much later. The detector looks for accesses that nothing orders, so it
// also finds them on one core.
func Virtual(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if HasRaceDetector {
		defer useOneCore()()
	}
	synctest.Test(t, test)
}

// oneCore counts the tests that need one core, because they can run in parallel.
var oneCore struct {
	sync.Mutex
	tests, coresBefore int
}

// useOneCore limits the process to one core until all callers have called the result.
func useOneCore() (release func()) {
	oneCore.Lock()
	defer oneCore.Unlock()
	oneCore.tests++
	if oneCore.tests == 1 {
		oneCore.coresBefore = runtime.GOMAXPROCS(1)
	}
	return func() {
		oneCore.Lock()
		defer oneCore.Unlock()
		oneCore.tests--
		if oneCore.tests == 0 {
			runtime.GOMAXPROCS(oneCore.coresBefore)
		}
	}
}
