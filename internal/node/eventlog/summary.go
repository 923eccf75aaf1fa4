package eventlog

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/membership"
)

// In a cluster of more than maxLoggedMembers, the changes of members share one line for summaryPeriods. Otherwise a
// rolling restart or a split of n members would log some n² lines. The first maxLoggedFaults changes from or to suspect
// and dead in that time keep their own lines, which have the accusers and the evidence.
const (
	maxLoggedMembers = 16
	maxLoggedFaults  = 16
	summaryPeriods   = 10
)

// summaryLog collects changes of members. Each also has a line of the level Debug.
type summaryLog struct {
	log      *slog.Logger
	interval time.Duration

	mu sync.Mutex
	// changed has the IDs of members by their new status or health.
	changed map[string][]string
	level   slog.Level
	faults  int
	timer   *time.Timer
}

// add reports whether an event belongs to the summary, and then logs it.
func (s *summaryLog) add(view *membership.View, event membership.Event) bool {
	switch e := event.(type) {
	case membership.MemberHealthChanged:
		logHealth(s.log, slog.LevelDebug, e)
		s.note(e.Member.Health.String(), e.Member.ID, healthLevel(e.Member.Health))
	case membership.MemberStatusChanged:
		to := e.Member.Status
		if to == membership.StatusUnknown || (isFault(e.From) || isFault(to)) && s.countFault() <= maxLoggedFaults {
			return false
		}
		logStatus(s.log, slog.LevelDebug, view, e)
		switch to {
		case membership.StatusJoining, membership.StatusLeaving: // up and removed follow
		case membership.StatusRemoved:
			s.note("left", e.Member.ID, slog.LevelInfo)
		default:
			s.note(to.String(), e.Member.ID, statusLevel(to))
		}
	default:
		return false
	}
	return true
}

func isFault(s membership.Status) bool {
	return s == membership.StatusSuspect || s == membership.StatusDead
}

// open begins an interval, unless one runs. The caller holds mu.
func (s *summaryLog) open() {
	if s.timer == nil {
		s.changed, s.level, s.faults, s.timer = make(map[string][]string), slog.LevelInfo, 0, time.AfterFunc(s.interval, s.flush)
	}
}

func (s *summaryLog) isOpen() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.timer != nil
}

// countFault returns the number of faults in this interval, including a new one.
func (s *summaryLog) countFault() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open()
	s.faults++
	return s.faults
}

func (s *summaryLog) note(change, id string, level slog.Level) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open()
	s.changed[change], s.level = append(s.changed[change], id), max(s.level, level)
}

// flush ends the interval.
func (s *summaryLog) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer == nil {
		return
	}
	s.timer.Stop()
	var args []any
	for _, change := range slices.Sorted(maps.Keys(s.changed)) {
		args = append(args, change, diagnosis.List(s.changed[change]))
	}
	if len(args) > 0 {
		s.log.Log(context.Background(), s.level, "members changed", args...)
	}
	s.changed, s.timer = nil, nil
}
