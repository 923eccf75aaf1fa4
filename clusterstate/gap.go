package clusterstate

import (
	"sync"
	"time"
)

const (
	// maxGap is the longest time between two readings of the clock in a process that has run all the time.
	maxGap = 5 * time.Second
	// maxDrift is the most by which the wall clock and the monotonic clock of such a process differ in that time.
	maxDrift = 500 * time.Millisecond
)

// gapDetector notices that the process may be a copy: a snapshot of a virtual machine that was restored. The original may
// have gone on, and used the next numbers of its writer. A pause or a step of the clock looks the same, and costs only a
// writer ID.
type gapDetector struct {
	mu     sync.Mutex
	last   time.Time
	hasGap bool
}

// observe takes a reading of the clock. It runs each second, and before each use of the ledger.
func (g *gapDetector) observe(now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.last.IsZero() {
		wall, monotonic := now.Round(0).Sub(g.last.Round(0)), now.Sub(g.last)
		g.hasGap = g.hasGap || wall.Abs() > maxGap || (wall-monotonic).Abs() > maxDrift
	}
	g.last = now
}

// take reports whether there has been a gap since the last call.
func (g *gapDetector) take() (hasGap bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	hasGap, g.hasGap = g.hasGap, false
	return hasGap
}

// renewAfterGap makes the process a new writer if it may be a copy. The caller settles.
func (s *Store) renewAfterGap() {
	s.clock.observe(s.node.Now())
	if s.clock.take() {
		s.ledger.Renew()
	}
}
