package coroutine_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/basics/coroutine"
)

func TestRoutineWaitsForItsTurn(t *testing.T) {
	var log []string
	var routines []*coroutine.Routine
	for _, name := range []string{"a", "b"} {
		var r *coroutine.Routine
		r = coroutine.New(func() {
			for i := range 2 {
				log = append(log, fmt.Sprint(name, i))
				r.Wait()
			}
		})
		routines = append(routines, r)
	}
	for turn := range 3 {
		for _, r := range routines {
			if hasEnded := r.Resume(); hasEnded != (turn == 2) {
				t.Errorf("turn %d: the end is %v", turn, hasEnded)
			}
		}
	}
	if want := []string{"a0", "b0", "a1", "b1"}; !slices.Equal(log, want) {
		t.Errorf("got %v, want %v", log, want)
	}
}

// The function tries everything to continue.
func TestKilledRoutineRunsOnlyDeferredFunctions(t *testing.T) {
	before := runtime.NumGoroutine()
	hasContinued, hasCleanedUp := false, false
	tryWait := func(r *coroutine.Routine) {
		defer func() { _ = recover() }()
		r.Wait()
		hasContinued = true
	}
	var r *coroutine.Routine
	r = coroutine.New(func() {
		defer func() { hasCleanedUp = true }()
		defer r.Wait()
		defer panic("in a deferred function")
		tryWait(r)
		hasContinued = true
	})
	r.Resume()
	r.Kill()
	r.Kill()
	if hasContinued || !hasCleanedUp || !r.Resume() {
		t.Errorf("continued: %v, cleaned up: %v", hasContinued, hasCleanedUp)
	}
	coroutine.New(func() { hasContinued = true }).Kill()
	var exiting *coroutine.Routine
	exiting = coroutine.New(func() {
		tryExit := func() { defer func() { _ = recover() }(); exiting.Exit() }
		tryExit()
		hasContinued = true
	})
	if !exiting.Resume() || hasContinued {
		t.Error("a function runs after its end")
	}
	if after := runtime.NumGoroutine(); after > before {
		t.Errorf("%d goroutines before, and %d after", before, after)
	}
}

func TestPanicAndGoexitReachCaller(t *testing.T) {
	func() {
		defer func() {
			if cause := recover(); cause != "ouch" {
				t.Errorf("recovered %v", cause)
			}
		}()
		coroutine.New(func() { panic("ouch") }).Resume()
		t.Error("Resume returns after a panic")
	}()
	hasReturned, done := false, make(chan struct{})
	go func() {
		defer close(done)
		coroutine.New(runtime.Goexit).Resume()
		hasReturned = true
	}()
	if <-done; hasReturned {
		t.Error("Resume returns after Goexit")
	}
}
