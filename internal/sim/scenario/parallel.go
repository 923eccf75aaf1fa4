package scenario

import (
	"iter"
	"sync"
)

// InOrder calls work for each item, for up to parallel items at once. It yields the
// results and errors in the order of the items.
func InOrder[T, R any](items iter.Seq[T], parallel int, work func(T) (R, error)) iter.Seq2[R, error] {
	return func(yield func(R, error) bool) {
		var running []func() (R, error) // each waits for the end of its work
		defer func() {
			for _, wait := range running {
				_, _ = wait()
			}
		}()
		yieldFirst := func() bool {
			wait := running[0]
			running = running[1:]
			return yield(wait())
		}
		for item := range items {
			job := sync.OnceValues(func() (R, error) { return work(item) })
			go func() { _, _ = job() }()
			running = append(running, job)
			if len(running) >= parallel && !yieldFirst() {
				return
			}
		}
		for len(running) > 0 {
			if !yieldFirst() {
				return
			}
		}
	}
}
