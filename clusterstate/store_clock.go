package clusterstate

import (
	"context"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/clustertime"
)

// A store has two uses for time. Entries expire by the cluster time, and a jump of the host's own clock warns of a restored snapshot.

// clusterTime returns the time by which entries expire.
func (s *Store) clusterTime() clustertime.Time {
	if clock := s.runtime.Host.Clock(); clock != nil {
		return clock.Now()
	}
	now := s.node.Now() // of a detached store
	return clustertime.Time{Earliest: now, Latest: now}
}

// awaitClock lets a comparison of the clocks end, so that the program's first reads and writes go by the cluster time. A store works
// without that, so the end of ctx is no error.
func (s *Store) awaitClock(ctx context.Context) {
	if clock := s.runtime.Host.Clock(); clock != nil {
		_ = clock.AwaitCheck(ctx)
	}
}

// observeWallClock passes the host's own clock to the jumpDetector. The cluster time would hide a jump.
func (s *Store) observeWallClock() {
	if s.runtime.Clocks != nil { // a detached store has none
		_, wall := s.runtime.Clocks()
		s.clockJumps.observe(wall)
	}
}

const (
	// maxClockStep is the longest expected time between two readings of the clock, which is read every second.
	maxClockStep = 5 * time.Second
	// maxDrift is the largest expected difference between the advances of the wall clock and the monotonic clock in that
	// time.
	maxDrift = 500 * time.Millisecond
)

// jumpDetector notices that the process may have been restored from a snapshot of its virtual machine.
//
// A write is identified by the random writer ID of its process and a sequence number. After the snapshot, the original
// process may have used the next numbers, and using them again would make replicas diverge silently. A restore shows as a
// jump of the clock, so after any jump the store takes a new writer ID. A pause or a correction of the clock looks the
// same, but a needless new ID is cheap.
type jumpDetector struct {
	// mu protects the other fields. It is separate from Store.mu, so that a long merge does not delay the readings.
	mu sync.Mutex
	// last is the previous reading, or zero before the first.
	last time.Time
	// hasJumped is set by observe and cleared by take.
	hasJumped bool
}

// observe takes a reading of the clock. It runs each second, and before each write or request from a peer.
func (d *jumpDetector) observe(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.last.IsZero() {
		wall := now.Round(0).Sub(d.last.Round(0)) // Round(0) strips the monotonic reading
		monotonic := now.Sub(d.last)
		if wall.Abs() > maxClockStep || (wall-monotonic).Abs() > maxDrift {
			d.hasJumped = true
		}
	}
	d.last = now
}

// take reports whether the clock has jumped since the last call.
func (d *jumpDetector) take() (hasJumped bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	hasJumped = d.hasJumped
	d.hasJumped = false
	return hasJumped
}

// renewAfterClockJump gives the process a new writer ID if the clock has jumped. The caller holds s.mu, and must call
// propagate afterwards, which advertises the ID.
func (s *Store) renewAfterClockJump() {
	s.observeWallClock()
	if s.clockJumps.take() {
		s.ledger.Renew()
	}
}
