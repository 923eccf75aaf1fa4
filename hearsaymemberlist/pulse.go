package hearsaymemberlist

import (
	"sync"
	"time"
)

// pulse notices when this process has been without CPU. It then knows less than the others, until it has caught up.
type pulse struct {
	mu               sync.Mutex
	lateAt, steadyAt time.Time
}

const (
	// lateness is the delay of a beat that shows a stall.
	lateness = 500 * time.Millisecond
	// catchUpIntervals is the time that a node takes to catch up.
	catchUpIntervals = 5
)

// beat must be called in each interval.
func (p *pulse) beat(interval time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.isLate(now) {
		p.steadyAt = now.Add(catchUpIntervals * interval)
	}
	p.lateAt = now.Add(interval + lateness)
}

func (p *pulse) isLate(now time.Time) bool { return !p.lateAt.IsZero() && now.After(p.lateAt) }

// isUnsteady reports whether the process was stalled a moment ago.
func (p *pulse) isUnsteady() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	return p.isLate(now) || now.Before(p.steadyAt)
}
