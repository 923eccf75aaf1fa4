package sharded

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// stalls finds out whether a plain DurableStore hangs, from the time that its notes take.
type stalls struct {
	mu sync.Mutex
	// running has the beginnings of the writes that have not returned, and last is the duration of the latest one that has.
	running []time.Time
	last    time.Duration
}

func (s *stalls) begin(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = append(s.running, now)
}

func (s *stalls) end(began, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.running, began.Equal)
	s.running, s.last = slices.Delete(s.running, at, at+1), now.Sub(began)
}

func (s *stalls) exceed(limit time.Duration, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last > limit || len(s.running) > 0 && now.Sub(s.running[0]) > limit
}

// setTimedNote calls SetNote of the Store.
func (d *disk) setTimedNote(name string, note []byte) error {
	began := d.s.node.Now()
	d.stalls.begin(began)
	defer func() { d.stalls.end(began, d.s.node.Now()) }()
	return d.store.SetNote(name, note)
}

// stallProblem returns an error while the Store is too slow for an in-sync set.
func (d *disk) stallProblem() error {
	s := d.s
	if limit := s.timing.replicaPatience(); s.config.keepsSets() && d.stalls.exceed(limit, s.node.Now()) {
		return fmt.Errorf("Store.SetNote takes more than %v on %s", limit, s.node.ID())
	}
	return nil
}

// probeStall has a note written if a handler of a shard may be waiting for the disk, or to see the end of a stall. The caller holds
// sh.mu.
func (d *disk) probeStall(sh *shard, now time.Time) {
	if d == nil || d.isBatched() {
		return
	}
	if len(sh.running) > 0 && now.Sub(sh.running[0].began) > d.s.timing.replicaPatience() || d.stallProblem() != nil {
		d.suspect()
	}
}
