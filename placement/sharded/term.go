package sharded

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// term is the time from the taking of a shard to its release or loss. shard.mu protects it.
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
type term struct {
	s     *Service
	shard *shard
	fence uint64
	began time.Time
	phase phase
	// lapses is the Contact.Lapses of the whole term.
	lapses uint32
	// followers has the owners and the other members with a copy, sorted by ID.
	followers []*follower
	// hasComplete: the holder has taken all entries of a complete copy.
	hasComplete bool
	// In phaseWaiting, it lacks the data of the members in missing. mayBegin: an operator has ended that. askedAt is when it has last
	// asked the others about their copies.
	mayBegin bool
	missing  []string
	askedAt  time.Time
	// doubt says why it does not serve yet although it has gathered: other members may be about to bring data.
	doubt string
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

// phase is how far a holder has come with a shard.
type phase uint8

const (
	// phaseGathering: it merges its replica with others.
	phaseGathering phase = iota
	// phaseWaiting: it has found no replica on which it can rely, and must not serve without one.
	phaseWaiting
	// phaseServing: it runs requests.
	phaseServing
)

func (t *term) isServing() bool { return t.phase == phaseServing }

// takeTimeout limits the message that passes a shard on. Later, the other member takes it anyway.
const takeTimeout = time.Second

// setTerm begins or ends the term of a shard. fence is its token from before the topology was read. The caller of each
// function with a term holds sh.mu, unless the function waits.
func (sh *shard) setTerm(fence uint64, top *topology) {
	if sh.term != nil && sh.term.fence != fence {
		sh.endTerm()
	}
	if sh.term == nil && fence != 0 {
		sh.term, sh.session = &term{s: sh.s, shard: sh, fence: fence, began: top.now, lapses: top.lapses}, 0
	}
	if t := sh.term; t != nil {
		t.setFollowers(top)
	}
	sh.review()
}

func (sh *shard) endTerm() {
	t := sh.term
	sh.term = nil
	for _, f := range t.followers {
		f.cancel()
	}
	t.failWaiters(ErrUnconfirmed)
	sh.releaseSaved(t.confirmed, sh.changes)
}

// setFollowers adds and removes followers, after a change of the topology.
func (t *term) setFollowers(top *topology) {
	s, sh := t.s, t.shard
	hasLostKeys := false
	t.followers = slices.DeleteFunc(t.followers, func(f *follower) bool {
		m := top.member(f.member.ID)
		isGone := m == nil || m.process != f.member.process
		if !isGone && (f.isAwaited() || top.isOwner(sh.number, m.ID) || top.now.Sub(f.dismissedAt) < s.timing.dismissalLag()) {
			f.update(m)
			return false
		}
		hasLostKeys = hasLostKeys || len(f.lackingKeys()) > 0
		f.cancel()
		return true
	})
	if hasLostKeys && t.isServing() && !sh.isComplete(t.lapses) { // gather again, which notices what is missing
		sh.endTerm()
		s.wake()
		return
	}
	for _, m := range top.others {
		hasCopy := m.copies.has(sh.number) && !m.isV1()
		if !hasCopy && !top.isOwner(sh.number, m.ID) {
			continue
		}
		at, isKnown := slices.BinarySearchFunc(t.followers, m.ID, func(f *follower, id string) int { return strings.Compare(f.member.ID, id) })
		if !isKnown {
			t.followers = slices.Insert(t.followers, at, t.newFollower(m))
		}
		if f := t.followers[at]; hasCopy && !f.isAwaited() && top.now.Sub(f.dismissedAt) >= s.timing.dismissalLag() {
			f.role, f.sent = roleAwaited, t.confirmed
		}
	}
}

// review does what the state of a shard allows now.
func (sh *shard) review() {
	if sh.changed != nil {
		close(sh.changed)
		sh.changed = nil
	}
	t, top := sh.term, sh.s.topology.Load()
	if t == nil {
		return
	}
	fence, isValid := sh.s.inside.Lease(sh.number)
	switch {
	case fence != t.fence:
		sh.endTerm()
		return
	case !isValid:
		if t.invalidSince.IsZero() {
			t.invalidSince = top.now
			t.gaps++
		} else if top.now.Sub(t.invalidSince) > sh.s.timing.maxInvalid() {
			t.failWaiters(ErrUnconfirmed)
		}
		return
	}
	t.invalidSince = time.Time{}
	if !t.isServing() {
		t.begin(top)
	}
	if t.isServing() {
		if !sh.isComplete(t.lapses) && !t.lacksKeys() {
			sh.setComplete(t.lapses)
		}
		sh.isOnlyCopy = !slices.ContainsFunc(t.followers, func(f *follower) bool { return f.isAwaited() || top.isOwner(sh.number, f.member.ID) })
		t.confirm(top)
	}
	if t.pass(top) {
		return
	}
	for _, f := range t.followers {
		f.tend(top)
	}
}

// mayDismiss reports whether a member that is no owner may drop its copy, because the owners have all that it has.
func (t *term) mayDismiss(id string, top *topology) bool {
	sh := t.shard
	if !t.isServing() || !sh.isComplete(t.lapses) || top.first(sh.number) != top.self || top.isOwner(sh.number, id) {
		return false
	}
	for _, owner := range top.table.OwnersOf(sh.number)[1:] {
		f := t.follower(owner) // a suspect has perhaps crashed with its copy
		if f == nil || f.member.Status == hearsay.StatusSuspect || f.session == 0 || !f.isComplete || len(f.unsent.keys) > 0 || !f.member.copies.has(sh.number) {
			return false
		}
	}
	return true
}

// follower returns the follower with an ID, or nil.
func (t *term) follower(id string) *follower {
	for _, f := range t.followers {
		if f.member.ID == id {
			return f
		}
	}
	return nil
}

// pass releases the shard if another member is its first owner, all requests have ended, and that member has the changes.
// It reports whether the term has ended.
func (t *term) pass(top *topology) bool {
	s, sh := t.s, t.shard
	next := t.follower(top.first(sh.number))
	if next == nil {
		t.movedSince = time.Time{}
		return false
	}
	if t.movedSince.IsZero() {
		t.movedSince = top.now
		t.gaps++
	}
	isOverdue := s.config.Placement.Handover > 0 && top.now.Sub(t.movedSince) >= minGather && !next.member.isV1()
	if t.users > 0 || t.isServing() && !isOverdue && (next.session == 0 || !next.hasAll()) {
		return false
	}
	fence := s.shards.Release(sh.number, next.member.ID)
	if still, _ := s.inside.Lease(sh.number); still == t.fence {
		return false // the lease has just ended
	}
	sh.endTerm()
	if fence != 0 { // else the other member takes the shard by itself
		m := &shardedv1.Sync{Shard: uint32(sh.number), Take: fence, Session: next.session, IsLast: t.isServing() && len(next.unsent.keys) == 0}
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
		if _, err := s.peer(to).sync(ctx, sh, m, false); err == nil || s.pause(ctx, 5*retryInterval, nil) != nil {
			return
		}
	}
}
