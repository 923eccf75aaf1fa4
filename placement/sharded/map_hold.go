package sharded

import (
	"sync"
	"sync/atomic"
	"time"
)

// This file lets a backup (package mapfeed) hold the writes and expiries of this member's shards for a moment. Reads go on.

const (
	// maxHold ends a hold whose backup is slow or gone. It is shorter than maxAdmission, so a write simply waits.
	maxHold = 800 * time.Millisecond
	// restFactor is how many times as long as a hold the next one has to wait.
	restFactor = 9
)

// writeHold is the hold of one service.
type writeHold struct {
	isOn atomic.Bool

	// mu protects the fields below, and changes of isOn.
	mu sync.Mutex
	// began is when the last hold began, and next is when another may.
	began, next time.Time
	stopTimer   func()
}

// beginHold never prolongs a hold.
func (s *Service) beginHold() {
	h, now := &s.hold, s.node.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.isOn.Load() || now.Before(h.next) {
		return
	}
	h.isOn.Store(true)
	h.began = now
	h.stopTimer = s.node.After(maxHold, func() { s.node.Go(s.endHold) })
}

func (s *Service) endHold() {
	h, now := &s.hold, s.node.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.isOn.Swap(false) {
		return
	}
	h.stopTimer()
	h.next = now.Add(restFactor * min(now.Sub(h.began), maxHold))
	for _, sh := range s.all {
		sh.mu.Lock()
		if sh.changed != nil { // requests may be waiting
			sh.review()
		}
		sh.mu.Unlock()
	}
}
