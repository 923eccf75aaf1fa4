package hosts

import (
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

const (
	// minStall is the delay that makes probes of an agent fail.
	minStall = probeInterval / 2
	// stallEffect is the time after which a stall can still cause a death: that of a lone accuser.
	stallEffect = 5 * pauseTolerance
)

// stalls has the times in which this machine did not run the test. It may not have run some agents
// either, and then the others are right to doubt them.
type stalls struct {
	mu    sync.Mutex
	ranAt time.Time
	all   []stall
}

type stall struct{ begin, end time.Time }

// watchStalls records the stalls until the test ends.
func watchStalls(t *testing.T) *stalls {
	s := &stalls{ranAt: time.Now()}
	go func() {
		for tick := time.Tick(minStall / 3); t.Context().Err() == nil; <-tick {
			s.note(time.Now())
		}
	}()
	return s
}

// note records that the test runs.
func (s *stalls) note(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.ranAt) >= minStall {
		s.all = append(s.all, stall{s.ranAt, now})
	}
	if now.After(s.ranAt) {
		s.ranAt = now
	}
}

// explain reports whether stalls were long enough for a suspicion or a death that an agent has
// reported at a time.
func (s *stalls) explain(status hearsay.Status, at time.Time) bool {
	s.note(at)
	s.mu.Lock()
	defer s.mu.Unlock()
	var stalled time.Duration
	for _, one := range s.all {
		if one.begin.Before(at) && at.Sub(one.end) < stallEffect {
			stalled += one.end.Sub(one.begin)
		}
	}
	return status == hearsay.StatusSuspect && stalled > 0 || stalled >= pauseTolerance
}

// runningTime returns the time since an instant, without the stalls that began after it.
func (s *stalls) runningTime(since time.Time) time.Duration {
	now := time.Now()
	s.note(now)
	s.mu.Lock()
	defer s.mu.Unlock()
	running := now.Sub(since)
	for _, one := range s.all {
		if one.begin.After(since) {
			running -= one.end.Sub(one.begin)
		}
	}
	return running
}

// explainLateness reports whether there was a stall within the 60 probe intervals for which a node reports that it ran late.
func (s *stalls) explainLateness() bool {
	s.note(time.Now())
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.all) > 0 && time.Since(s.all[len(s.all)-1].end) < 60*probeInterval
}

func TestOnlyLongAndRecentStallsExplainDoubts(t *testing.T) {
	for _, c := range []struct {
		name             string
		stall, after     time.Duration
		suspicion, death bool
	}{
		{"no stall", minStall - 1, 0, false, false},
		{"short", minStall, 0, true, false},
		{"long", pauseTolerance, stallEffect - 1, true, true},
		{"long ago", pauseTolerance, stallEffect, false, false},
		{"later", pauseTolerance, -pauseTolerance, false, false},
	} {
		s := &stalls{ranAt: time.Unix(0, 0)}
		end := s.ranAt.Add(c.stall)
		for now := end; now.Before(end.Add(2 * stallEffect)); now = now.Add(minStall / 3) {
			s.note(now)
		}
		suspicion, death := s.explain(hearsay.StatusSuspect, end.Add(c.after)), s.explain(hearsay.StatusDead, end.Add(c.after))
		if suspicion != c.suspicion || death != c.death {
			t.Errorf("%s: explains a suspicion: %v, a death: %v", c.name, suspicion, death)
		}
	}
}
