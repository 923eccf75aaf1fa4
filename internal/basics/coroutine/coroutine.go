// Package coroutine runs functions that can wait in the middle. They run one at a time, each on the
// turn that its caller gives it, so a program with them is as repeatable as one without goroutines.
package coroutine

import (
	"iter"
	"runtime"

	"github.com/hearsay-gossip/hearsay/internal/basics/stacks"
)

// Routine is a function that can wait. Its methods must not be called concurrently.
type Routine struct {
	next func() (struct{}, bool)
	stop func()
	// yield returns to the caller of Resume. Its result is false after Kill.
	yield    func(struct{}) bool
	isKilled bool
	// goroutines is their number at the last Resume.
	goroutines int
}

// New returns a routine for a function, which begins with the first Resume.
func New(f func()) *Routine {
	r := &Routine{}
	r.next, r.stop = iter.Pull(func(yield func(struct{}) bool) {
		stacks.Grow()
		r.yield = yield
		defer func() {
			if r.isKilled {
				panic(killed{}) // iter.Pull would pass on runtime.Goexit to the caller
			}
		}()
		f()
	})
	return r
}

// killed is the panic value of a routine that was killed.
type killed struct{}

// Resume continues the function until it waits or ends, and reports whether it has ended. A panic of
// the function is passed on, and so is runtime.Goexit, with which a failed test ends.
func (r *Routine) Resume() (hasEnded bool) {
	hasEnded = true
	r.goroutines = runtime.NumGoroutine()
	defer ignoreKill()
	_, isWaiting := r.next()
	return !isWaiting
}

// Wait, called by the function, waits for the next Resume.
func (r *Routine) Wait() {
	if !r.yield(struct{}{}) {
		runtime.Goexit()
	}
}

// Kill ends the function where it waits. Only its deferred functions still run, and recover does not
// stop this.
func (r *Routine) Kill() {
	defer ignoreKill()
	r.isKilled = true
	r.stop()
}

// Exit, called by the function, is Kill.
func (r *Routine) Exit() {
	r.isKilled = true
	runtime.Goexit()
}

// IsOutside reports whether the caller is certainly an ordinary goroutine, although the function has its turn. Reading the stack is
// slow, so it notices only goroutines that have begun during the turn.
func (r *Routine) IsOutside() bool {
	if runtime.NumGoroutine() == r.goroutines {
		return false
	}
	var callers [100]uintptr
	depth := runtime.Callers(0, callers[:])
	const belowTop = 2 // the last caller is always runtime.goexit
	return depth < len(callers) && runtime.FuncForPC(callers[depth-belowTop]).Name() != "runtime.corostart"
}

func ignoreKill() {
	if cause := recover(); cause != nil && cause != (killed{}) {
		panic(cause)
	}
}
