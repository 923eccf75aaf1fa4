package sharded

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// minGather is the time that gathering gets although Placement.Handover has ended.
const minGather = time.Second

// begin lets a holder serve when it has gathered the data.
func (t *term) begin(top *topology) {
	s, sh := t.s, t.shard
	hasComplete := t.hasComplete || sh.isComplete(t.lapses) || slices.ContainsFunc(t.followers, func(f *follower) bool {
		return f.state.IsComplete && f.isPulled // but some of its keys have failed
	})
	t.doubt = ""
	isGathered := t.isGathered(hasComplete)
	if !isGathered && (s.config.WaitForData || !t.isHandoverOver(top)) {
		return
	}
	missing, hasCopy := s.absences.missingMembers(), sh.hasCopy
	for _, f := range t.followers {
		missing, hasCopy = append(missing, f.state.Missing...), hasCopy || f.isAwaited() && !f.isEmptyAndNew()
		if !isGathered && f.isAwaited() && !f.isPulled {
			missing = append(missing, f.member.ID)
		}
	}
	slices.Sort(missing)
	t.missing = slices.Compact(missing)
	isNew := !hasCopy && !s.absences.isEstablished()
	hasAll := hasComplete || len(missing) == 0 && (hasCopy || isNew)
	t.phase = phaseGathering
	if !hasAll && s.config.WaitForData && !t.mayBegin {
		t.phase = phaseWaiting
		t.askAgain(top.now)
		return
	}
	switch {
	case hasComplete || t.mayBegin:
	case isNew:
		t.doubt = top.doubtOfNewService()
	case !hasAll && !t.isHandoverOver(top):
		t.doubt = top.doubtOfLoss()
	}
	if t.doubt != "" {
		t.askAgain(top.now)
		return
	}
	if !hasAll {
		sh.applied.add(anyRequest, micros(sh.s.clock.now().latest), top.now)
		s.reporter.noteBeginning(sh.number, t.missing, top.now)
	}
	t.phase, t.confirmed, sh.hasCopy = phaseServing, sh.changes, true
	s.wake()
}

// doubtOfNewService returns why the service may have data although no member has reported any, or "".
func (top *topology) doubtOfNewService() string {
	switch {
	case top.view.Freshness == hearsay.FreshnessPending:
		return "it may not know all members yet"
	case len(top.loading) == 0 && len(top.silent) > 0:
		return membersOr(top.silent, "") + " may still start the service with data, for which a member gets " + top.timing.startPatience().String()
	}
	return top.doubtOfLoss()
}

// doubtOfLoss returns why data that no member has reported may be about to appear, or "".
func (top *topology) doubtOfLoss() string {
	if len(top.loading) == 0 {
		return ""
	}
	return "the Store is still being read on " + membersOr(top.loading, "")
}

// isGathered reports whether the holder has what the other copies have, and they have what it has. So what it reads from now
// on outlives it. A copy that was never complete is not needed beside one that is.
func (t *term) isGathered(hasComplete bool) bool {
	return !slices.ContainsFunc(t.followers, func(f *follower) bool {
		switch {
		case !f.isAwaited():
			return false
		case f.session == 0:
			return true
		case f.state.WasComplete:
			return !f.isPulled || !f.hasAll()
		}
		return !f.isPulled && !hasComplete
	})
}

// isHandoverOver reports whether the time that Placement.Handover gives to a new owner has ended.
func (t *term) isHandoverOver(top *topology) bool {
	since := t.began
	if !t.shard.loadingSince.IsZero() && t.shard.loadingSince.Before(since) {
		since = t.shard.loadingSince
	}
	limit := t.s.config.Placement.Handover
	return limit > 0 && top.now.Sub(since) >= limit && top.now.Sub(t.began) >= minGather
}

// askAgain opens new sessions once a second, because what the members know about their copies can change.
func (t *term) askAgain(now time.Time) {
	if now.Sub(t.askedAt) < time.Second {
		return
	}
	t.askedAt = now
	for _, f := range t.followers {
		if f.isAwaited() && f.isPulled && f.hasAll() && !f.state.IsComplete {
			f.session = 0
		}
	}
}
