package sharded

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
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
//  2. A holder confirms a change when each live member with a complete copy has it, when enough copies have it, and while
//     its lease is valid (confirm). A read returns only confirmed changes.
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
	// ended that. askedAt is when it has last asked the others about their copies.
	isWaiting, mayBegin bool
	missing             []string
	askedAt             time.Time
	// doubt says why it does not serve yet although it has gathered: other members may be about to bring data.
	doubt string
	// isServing: it runs requests.
	isServing bool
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

// takeTimeout limits the message that passes a shard on. Later, the other member takes it anyway.
const takeTimeout = time.Second

// setTenure begins or ends the tenure of a shard. fence is its token from before the world was read. The caller of each
// function with a tenure holds sh.mu, unless the function waits.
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

// setFollowers adds and removes followers, after a change of the world.
func (s *Service) setFollowers(sh *shard, t *tenure, w *world) {
	hasLostKeys := false
	t.followers = slices.DeleteFunc(t.followers, func(f *follower) bool {
		m := w.member(f.member.ID)
		isGone := m == nil || m.process != f.member.process
		if !isGone && (f.isAwaited || w.isOwner(sh.number, m.ID) || w.now.Sub(f.dismissedAt) < s.timing.dismissalLag()) {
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
		if f := t.followers[at]; hasCopy && !f.isAwaited && w.now.Sub(f.dismissedAt) >= s.timing.dismissalLag() {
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
		} else if w.now.Sub(t.invalidSince) > s.timing.maxInvalid() {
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
		sh.isOnlyCopy = !slices.ContainsFunc(t.followers, func(f *follower) bool { return f.isAwaited || w.isOwner(sh.number, f.member.ID) })
		s.confirm(sh, t, w)
	}
	if s.pass(sh, t, w) {
		return
	}
	for _, f := range t.followers {
		s.tend(sh, t, f, w)
	}
}

// mayDismiss reports whether a member that is no owner may drop its copy, because the owners have all that it has.
func (t *tenure) mayDismiss(sh *shard, id string, w *world) bool {
	if !t.isServing || !sh.isComplete(t.lapses) || w.first(sh.number) != w.self || w.isOwner(sh.number, id) {
		return false
	}
	for _, owner := range w.table.OwnersOf(sh.number)[1:] {
		f := t.follower(owner) // a suspect has perhaps crashed with its copy
		if f == nil || f.member.Status == hearsay.StatusSuspect || f.session == 0 || !f.isComplete || len(f.unsent.keys) > 0 || !f.member.copies.has(sh.number) {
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
