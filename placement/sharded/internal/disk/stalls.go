package disk

import (
	"slices"
	"sync"
	"time"
)

// Stalls finds out whether a store hangs, from the time that its writes take. A member with such a store gives up its
// shards. The zero value is ready, and safe for concurrent use.
type Stalls struct {
	mu sync.Mutex
	// running has the start times of the writes that have not returned, the oldest first.
	running []time.Time
	// last is the duration of the latest write that has returned.
	last time.Duration
}

// Begin notes the start of a write.
func (s *Stalls) Begin(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = append(s.running, now)
}

// End notes the return of a write. began is the time that Begin got for it.
func (s *Stalls) End(began, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.running, began.Equal)
	s.running = slices.Delete(s.running, at, at+1)
	s.last = now.Sub(began)
}

// Exceed reports whether the last finished write, or a running one, has taken longer than a limit.
func (s *Stalls) Exceed(limit time.Duration, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	isHanging := len(s.running) > 0 && now.Sub(s.running[0]) > limit
	return isHanging || s.last > limit
}
