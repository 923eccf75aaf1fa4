package sharded

import (
	"context"
	"slices"
	"strings"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// tenure is the time from the taking of a shard to its release or loss. shard.mu protects it.
//
// # Why no confirmed change is lost
//
// The placement gives a shard to one member at a time, and that member keeps it until it has released it. The holder is
// the only one that acts for the shard. All other members only answer it.
//
//  1. A member publishes that it has a copy when it gets the first part of one.
//  2. A holder confirms a change when each live member with a copy has it, when these are enough, and while its lease is
//     valid (confirm). A read returns only confirmed changes.
//  3. A new holder first gathers: it takes the later version of each key from the live members with a copy, and gives them
//     its own (isGathered). By rule 2, one of them has each confirmed change, unless all that had it are gone.
//  4. A member drops its copy only when the holder tells it to, after all owners have a complete one (mayDismiss).
//
// If all are gone, no copy that the holder finds can be known to be complete. It then waits, or says so (begin).
type tenure struct {
	fence uint64
	began time.Time
	// lapses is the Contact.Lapses of the whole tenure.
	lapses uint32
	// followers has the owners and the other members with a copy, sorted by ID.
	followers []*follower
	// hasComplete: the holder has taken all entries of a complete copy.
	hasComplete bool
	// isWaiting: Config.WaitForData keeps it from serving, because of the members in missing. mayBegin: an operator has
	// ended that. askedAt is when it has last asked the others which members they miss.
	isWaiting, mayBegin bool
	missing             []string
	askedAt             time.Time
	// isServing: it runs requests. lacksData: it has begun although confirmed changes may be missing.
	isServing, lacksData bool
	// confirmed is the last change that is confirmed, except for keys that have failed.
	confirmed uint64
	// users is the number of admitted requests that have not ended, and waiters has those that wait for a confirmation.
	users   int
	waiters []*waiter
	// horizon is the time up to which deletions are forgotten.
	horizon uint64
	// invalidSince is when the lease has become invalid, and movedSince when another member has become the first owner.
	invalidSince, movedSince time.Time
	// gaps counts the times at which one of the two has begun.
	gaps int
}

// waiter is a request that waits until a change of its key is confirmed.
type waiter struct {
	key    string
	change uint64
	// done is closed when err is set.
	done chan struct{}
	err  error
}

const (
	// maxInvalid is the time for which requests wait for the return of the lease. After a longer gap, the tenure ends.
	maxInvalid = 2 * time.Second
	// takeTimeout limits the message that passes a shard on. Later, the other member takes it anyway.
	takeTimeout = time.Second
	// dismissalLag is the time in which the holder learns that a dismissed member publishes no copy.
	dismissalLag = 5 * time.Second
	// minGather is the time that gathering gets although Placement.Handover has ended.
	minGather = time.Second
)

// setTenure begins or ends the tenure of a shard. fence is its token from before the world was read. Here and in the
// rest of this file, the caller holds sh.mu.
func (s *Service) setTenure(sh *shard, fence uint64, w *world) {
	if sh.tenure != nil && sh.tenure.fence != fence {
		s.endTenure(sh)
	}
	if sh.tenure == nil && fence != 0 {
		sh.tenure, sh.session = &tenure{fence: fence, began: w.now, lapses: w.lapses}, 0
	}
	if t := sh.tenure; t != nil {
		s.setFollowers(sh, t, w)
	}
	s.review(sh)
}

func (s *Service) endTenure(sh *shard) {
	t := sh.tenure
	sh.tenure = nil
	for _, f := range t.followers {
		f.cancel()
	}
	t.failWaiters(ErrUnconfirmed)
	sh.releaseSaved(t.confirmed, sh.changes)
}

func (t *tenure) failWaiters(err error) {
	for _, w := range t.waiters {
		w.err = err
		close(w.done)
	}
	t.waiters = nil
}

// releaseSaved frees the data that some changes have kept for sending.
func (sh *shard) releaseSaved(after, upTo uint64) {
	for _, l := range sh.after(after) {
		if l.change > upTo {
			return
		}
		if !l.isOutdated() {
			l.saved = nil
		}
	}
}

// setFollowers adds and removes followers, after a change of the world.
func (s *Service) setFollowers(sh *shard, t *tenure, w *world) {
	hasLostKeys := false
	t.followers = slices.DeleteFunc(t.followers, func(f *follower) bool {
		m := w.member(f.member.ID)
		isGone := m == nil || m.process != f.member.process
		if !isGone && (f.isAwaited || w.isOwner(sh.number, m.ID) || w.now.Sub(f.dismissedAt) < dismissalLag) {
			f.update(m)
			return false
		}
		hasLostKeys = hasLostKeys || len(t.lackingKeys(sh, f)) > 0
		f.cancel()
		return true
	})
	if hasLostKeys && t.isServing && !sh.isComplete(t.lapses) { // gather again, which notices what is missing
		s.endTenure(sh)
		s.wake()
		return
	}
	for _, m := range w.others {
		hasCopy := m.copies.has(sh.number) && !m.isReleased()
		if !hasCopy && !w.isOwner(sh.number, m.ID) {
			continue
		}
		at, isKnown := slices.BinarySearchFunc(t.followers, m.ID, func(f *follower, id string) int { return strings.Compare(f.member.ID, id) })
		if !isKnown {
			t.followers = slices.Insert(t.followers, at, s.newFollower(m, t))
		}
		if f := t.followers[at]; hasCopy && !f.isAwaited && w.now.Sub(f.dismissedAt) >= dismissalLag {
			f.isAwaited, f.sent = true, t.confirmed
		}
	}
}

// review does what the state of a shard allows now.
func (s *Service) review(sh *shard) {
	if sh.changed != nil {
		close(sh.changed)
		sh.changed = nil
	}
	t, w := sh.tenure, s.world.Load()
	if t == nil {
		return
	}
	fence, isValid := s.inside.Tenure(sh.number)
	switch {
	case fence != t.fence:
		s.endTenure(sh)
		return
	case !isValid:
		if t.invalidSince.IsZero() {
			t.invalidSince = w.now
			t.gaps++
		} else if w.now.Sub(t.invalidSince) > maxInvalid {
			t.failWaiters(ErrUnconfirmed)
		}
		return
	}
	t.invalidSince = time.Time{}
	if !t.isServing {
		s.begin(sh, t, w)
	}
	if t.isServing {
		if !sh.isComplete(t.lapses) && !t.lacksKeys(sh) {
			s.setComplete(sh, t.lapses)
		}
		s.confirm(sh, t, w)
	}
	if s.pass(sh, t, w) {
		return
	}
	for _, f := range t.followers {
		s.tend(sh, t, f, w)
	}
}

// begin lets a holder serve when it has gathered the data.
func (s *Service) begin(sh *shard, t *tenure, w *world) {
	hasComplete := t.hasComplete || sh.isComplete(t.lapses) || slices.ContainsFunc(t.followers, func(f *follower) bool {
		return f.state.IsComplete && f.isPulled // but some of its keys have failed
	})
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
		t.askAgain(w.now)
		return
	}
	if t.lacksData = !hasAll; t.lacksData {
		s.reporter.noteBeginning(sh.number, t.missing, w.now)
	}
	t.isServing, t.confirmed, sh.hasCopy = true, sh.changes, true
	s.wake()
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

// askAgain opens new sessions with the members that have missed others, once a second.
func (t *tenure) askAgain(now time.Time) {
	if now.Sub(t.askedAt) < time.Second {
		return
	}
	t.askedAt = now
	for _, f := range t.followers {
		if len(f.state.Missing) > 0 {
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

// neededFollowers returns the number of other members that must have a change.
func (s *Service) neededFollowers(sh *shard, w *world) int {
	return min(s.config.Placement.Copies, len(w.table.OwnersOf(sh.number))) - 1
}

// openSessions returns the number of the followers that get each change.
func (t *tenure) openSessions() (count int) {
	for _, f := range t.followers {
		if f.session != 0 {
			count++
		}
	}
	return count
}

// confirm confirms the changes that all followers have, and answers the requests that wait for them.
func (s *Service) confirm(sh *shard, t *tenure, w *world) {
	needed, upTo := s.neededFollowers(sh, w), sh.changes
	for _, f := range t.followers {
		if f.isAwaited {
			upTo = min(upTo, f.sent)
		}
	}
	if upTo > t.confirmed && t.openSessions() >= needed {
		sh.releaseSaved(t.confirmed, upTo)
		t.confirmed = upTo
		sh.compact(upTo)
	}
	if len(t.waiters) == 0 {
		return
	}
	linkProblem := s.linkProblem(t, needed)
	t.waiters = slices.DeleteFunc(t.waiters, func(r *waiter) bool {
		if r.change > t.confirmed {
			if r.err = linkProblem; r.err == nil {
				return false
			}
		} else if p := t.keyProblem(r.key, needed); p != nil {
			if !p.isFinal {
				return false
			}
			r.err = p.refusal()
		}
		close(r.done)
		return true
	})
}

// keyProblem returns why the last change of a key is not confirmed although later ones are, or nil.
func (t *tenure) keyProblem(key string, needed int) (problem *keyProblem) {
	having := 0
	for _, f := range t.followers {
		switch p := f.unsent.byKey[key]; {
		case p == nil:
			if f.session != 0 {
				having++
			}
		case f.state.WasComplete || f.isComplete:
			return p // a later holder would rely on this copy
		case p.isFresh:
			problem = p
		}
	}
	if having >= needed {
		return nil
	}
	return problem
}

// linkProblem returns an error if no change can be confirmed because a link is missing.
func (s *Service) linkProblem(t *tenure, needed int) error {
	for _, f := range t.followers {
		if (f.isAwaited || t.isServing && t.openSessions() < needed) && s.links.isMissing(f.member.ID) {
			return s.missingLink(f.member.ID)
		}
	}
	return nil
}

// mayDismiss reports whether a member that is no owner may drop its copy, because the owners have all that it has.
func (t *tenure) mayDismiss(sh *shard, id string, w *world) bool {
	if !t.isServing || !sh.isComplete(t.lapses) || w.first(sh.number) != w.self || w.isOwner(sh.number, id) {
		return false
	}
	for _, owner := range w.table.OwnersOf(sh.number)[1:] {
		f := t.follower(owner)
		if f == nil || f.session == 0 || !f.isComplete || len(f.unsent.keys) > 0 || !f.member.copies.has(sh.number) {
			return false
		}
	}
	return true
}

// follower returns the follower with an ID, or nil.
func (t *tenure) follower(id string) *follower {
	for _, f := range t.followers {
		if f.member.ID == id {
			return f
		}
	}
	return nil
}

// pass releases the shard if another member is its first owner, all requests have ended, and that member has the changes.
// It reports whether the tenure has ended.
func (s *Service) pass(sh *shard, t *tenure, w *world) bool {
	next := t.follower(w.first(sh.number))
	if next == nil {
		t.movedSince = time.Time{}
		return false
	}
	if t.movedSince.IsZero() {
		t.movedSince = w.now
		t.gaps++
	}
	isOverdue := s.config.Placement.Handover > 0 && w.now.Sub(t.movedSince) >= minGather && !next.member.isReleased()
	if t.users > 0 || t.isServing && !isOverdue && (next.session == 0 || !next.hasAll(sh)) {
		return false
	}
	fence := s.shards.Release(sh.number, next.member.ID)
	if still, _ := s.inside.Tenure(sh.number); still == t.fence {
		return false // the lease has just ended
	}
	s.endTenure(sh)
	if fence != 0 { // else the other member takes the shard by itself
		m := &shardedv1.Sync{Shard: uint32(sh.number), Take: fence, Session: next.session, IsLast: t.isServing && len(next.unsent.keys) == 0}
		to := next.member
		s.node.Go(func() { s.offer(sh, to, m) })
	}
	return true
}

// offer tells a member that a shard has been released to it.
func (s *Service) offer(sh *shard, to *member, m *shardedv1.Sync) {
	ctx, cancel := s.node.WithTimeout(context.WithoutCancel(s.ctx), takeTimeout)
	defer cancel()
	for {
		if _, err := s.send(ctx, sh, to, m, false); err == nil || s.pause(ctx, 5*retryInterval, nil) != nil {
			return
		}
	}
}
