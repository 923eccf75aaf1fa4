package clusterstate

import (
	"context"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	// sweepSeconds is the time between two sweeps.
	sweepSeconds = 60
	// overdue is the time after its expiry at which a sweep ends an entry. Readers hide it at once.
	overdue = time.Minute
)

// sweep ends the entries that are overdue by the earliest clock of this member and the neighbours that answer. Without an
// answer it ends none, so one wrong clock destroys nothing. It sends nothing unless the own clock finds such entries.
func (s *Store) sweep() {
	now := s.node.Now()
	entries := s.snapshot().ExpiredBy(now.Add(-overdue).UnixMilli())
	if len(entries) == 0 {
		return
	}
	earliest, ok := s.earliestClock(now)
	if !ok {
		return
	}
	entries = slices.DeleteFunc(entries, func(e *ledger.Entry) bool { return e.Expires() > earliest.Add(-overdue).UnixMilli() })
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal == nil {
		s.origin = earliest.UnixMilli() - int64(s.seconds)*1000
		s.endExpired(entries)
		s.settle()
	}
}

// earliestClock returns the earliest of a time and the clocks of the neighbours, and reports whether one has answered.
func (s *Store) earliestClock(own time.Time) (earliest time.Time, ok bool) {
	var ids []string
	s.mu.Lock()
	for _, n := range s.neighbours {
		ids = append(ids, n.id)
	}
	s.mu.Unlock()
	ctx, cancel := s.node.WithTimeout(s.running, callTimeout)
	defer cancel()
	answers, _ := clockMethod.CallEach(ctx, s.node, ids, nil)
	millis := own.UnixMilli()
	for _, a := range answers {
		if a.Err == nil {
			millis, ok = min(millis, max(a.Response.Value, 0)), true
		}
	}
	return time.UnixMilli(millis), ok
}

func (s *Store) handleClock(context.Context, *wire.Empty) (*wire.Int64Value, error) {
	return &wire.Int64Value{Value: s.node.Now().UnixMilli()}, nil
}

// expiredAlone returns the entries that a full store may end if it has nobody to ask for the time.
func (s *Store) expiredAlone() []*ledger.Entry {
	s.keptExpired = 0
	if len(s.participants) > 0 {
		return nil
	}
	entries := s.snapshot().ExpiredBy(s.node.Now().UnixMilli())
	if all := len(entries); len(s.deadParticipants()) > 0 {
		entries = slices.DeleteFunc(entries, func(e *ledger.Entry) bool { return !s.hasOutlasted(e) })
		s.keptExpired = all - len(entries)
	}
	return entries
}

// hasOutlasted reports whether the ticks of the store confirm an expiry. So a clock that has jumped, or was wrong from the start,
// destroys nothing on the other side of a split.
func (s *Store) hasOutlasted(e *ledger.Entry) bool {
	lifetime, uptime := e.Expires()-e.Stamp(), int64(s.seconds)*1000
	return lifetime >= 0 && lifetime <= uptime && e.Expires() <= s.origin+uptime
}

func (s *Store) endExpired(entries []*ledger.Entry) {
	before := s.snapshot().Len()
	s.ledger.End(entries)
	s.counts.expired += int64(before - s.snapshot().Len())
}
