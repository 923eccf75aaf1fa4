package sharded

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// minGather is the time that gathering gets although Placement.Handover has ended.
const minGather = time.Second

// begin lets a holder serve when it has gathered the data.
func (s *Service) begin(sh *shard, t *tenure, w *world) {
	hasComplete := t.hasComplete || sh.isComplete(t.lapses) || slices.ContainsFunc(t.followers, func(f *follower) bool {
		return f.state.IsComplete && f.isPulled // but some of its keys have failed
	})
	t.doubt = ""
	isGathered := t.isGathered(sh, hasComplete)
	if !isGathered && (s.config.WaitForData || !s.isHandoverOver(sh, t, w)) {
		return
	}
	missing, hasCopy := s.absences.missingMembers(), sh.hasCopy
	for _, f := range t.followers {
		missing, hasCopy = append(missing, f.state.Missing...), hasCopy || f.isAwaited && !f.isEmptyAndNew()
		if !isGathered && f.isAwaited && !f.isPulled {
			missing = append(missing, f.member.ID)
		}
	}
	slices.Sort(missing)
	t.missing = slices.Compact(missing)
	isNew := !hasCopy && !s.absences.isEstablished()
	hasAll := hasComplete || len(missing) == 0 && (hasCopy || isNew)
	if t.isWaiting = !hasAll && s.config.WaitForData && !t.mayBegin; t.isWaiting {
		t.askAgain(sh, w.now)
		return
	}
	switch {
	case hasComplete || t.mayBegin:
	case isNew:
		t.doubt = w.doubtOfNewService()
	case !hasAll && !s.isHandoverOver(sh, t, w):
		t.doubt = w.doubtOfLoss()
	}
	if t.doubt != "" {
		t.askAgain(sh, w.now)
		return
	}
	if !hasAll {
		sh.applied.add(anyRequest, micros(w.now), w.now)
		s.reporter.noteBeginning(sh.number, t.missing, w.now)
	}
	t.isServing, t.confirmed, sh.hasCopy = true, sh.changes, true
	s.wake()
}

// doubtOfNewService returns why the service may have data although no member has reported any, or "".
func (w *world) doubtOfNewService() string {
	switch {
	case w.view.Freshness == hearsay.FreshnessPending:
		return "it may not know all members yet"
	case len(w.loading) == 0 && len(w.silent) > 0:
		return membersOr(w.silent, "") + " may still start the service with data, for which a member gets " + w.timing.startPatience().String()
	}
	return w.doubtOfLoss()
}

// doubtOfLoss returns why data that no member has reported may be about to appear, or "".
func (w *world) doubtOfLoss() string {
	if len(w.loading) == 0 {
		return ""
	}
	return "the Store is still being read on " + membersOr(w.loading, "")
}

// isGathered reports whether the holder has what the other copies have, and they have what it has. So what it reads from now
// on outlives it. A copy that was never complete is not needed beside one that is.
func (t *tenure) isGathered(sh *shard, hasComplete bool) bool {
	return !slices.ContainsFunc(t.followers, func(f *follower) bool {
		switch {
		case !f.isAwaited:
			return false
		case f.session == 0:
			return true
		case f.state.WasComplete:
			return !f.isPulled || !f.hasAll(sh)
		}
		return !f.isPulled && !hasComplete
	})
}

// isHandoverOver reports whether the time that Placement.Handover gives to a new owner has ended.
func (s *Service) isHandoverOver(sh *shard, t *tenure, w *world) bool {
	since := t.began
	if !sh.loadingSince.IsZero() && sh.loadingSince.Before(since) {
		since = sh.loadingSince
	}
	limit := s.config.Placement.Handover
	return limit > 0 && w.now.Sub(since) >= limit && w.now.Sub(t.began) >= minGather
}

// askAgain opens new sessions once a second, because what the members know about their copies can change.
func (t *tenure) askAgain(sh *shard, now time.Time) {
	if now.Sub(t.askedAt) < time.Second {
		return
	}
	t.askedAt = now
	for _, f := range t.followers {
		if f.isAwaited && f.isPulled && f.hasAll(sh) && !f.state.IsComplete {
			f.session = 0
		}
	}
}

// lackingKeys returns the keys of which a follower has a later version that the holder could not get.
func (t *tenure) lackingKeys(sh *shard, f *follower) []string {
	f.unpulled.retain(func(p *keyProblem) bool { return sh.get(p.key).isBefore(p.version) })
	return f.unpulled.keys
}

func (t *tenure) lacksKeys(sh *shard) bool {
	return slices.ContainsFunc(t.followers, func(f *follower) bool { return len(t.lackingKeys(sh, f)) > 0 })
}
