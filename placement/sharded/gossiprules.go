package sharded

import (
	"slices"

	"github.com/hearsay-gossip/hearsay"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// gossipRules are those of a holder with the gossip lease.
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
type gossipRules struct{ *term }

// newGossipRules first voids the in-sync set, if the member has a quorum beside the gossip lease: its writes would make it wrong.
func newGossipRules(t *term) gossipRules {
	if t.s.quorum == nil {
		t.phase = phaseGathering
		return gossipRules{t}
	}
	t.shard.epochs++
	version := t.shard.epochs
	t.background(func() error {
		if err := t.writeSet(version, &shardedv1.InSyncSet{Format: setFormat}); err != nil {
			return err
		}
		return t.exclusively(func() error {
			t.shard.endOverwrite()
			return t.shard.setEpoch(epoch{})
		})
	}, func() { t.phase = phaseGathering })
	return gossipRules{t}
}

func (r gossipRules) follow(top *topology) {
	sh, hasLostKeys := r.shard, false
	r.followers = slices.DeleteFunc(r.followers, func(f *follower) bool {
		if !f.isGone(top) && (f.isAwaited() || top.isOwner(sh.number, f.member.ID) || f.isJustDismissed(top)) {
			f.update(top.member(f.member.ID))
			return false
		}
		hasLostKeys = hasLostKeys || len(f.lackingKeys()) > 0
		f.cancel()
		return true
	})
	if hasLostKeys && r.isServing() && !sh.isComplete(r.lapses) { // gather again, which notices what is missing
		r.restart()
		return
	}
	for _, m := range top.others {
		hasCopy := m.copies.has(sh.number) && !m.isV1()
		if !hasCopy && !top.isOwner(sh.number, m.ID) {
			continue
		}
		if f := r.addFollower(m); hasCopy && !f.isAwaited() && !f.isJustDismissed(top) {
			f.role, f.sent = roleAwaited, r.confirmed
		}
	}
}

func (r gossipRules) advance(top *topology) {
	if r.phase == phaseGathering || r.phase == phaseWaiting {
		r.begin(top)
	}
	if !r.isServing() {
		return
	}
	sh := r.shard
	if !sh.isComplete(r.lapses) && !r.lacksKeys() {
		sh.setComplete(r.lapses)
	}
	sh.isOnlyCopy = !slices.ContainsFunc(r.followers, func(f *follower) bool { return f.isAwaited() || top.isOwner(sh.number, f.member.ID) })
}

func (r gossipRules) work(f *follower, top *topology) work {
	sh, isOwner := r.shard, top.isOwner(r.shard.number, f.member.ID)
	switch {
	case f.session == 0:
		return work{open: f.isAwaited() || r.isServing() && isOwner}
	case f.isPulled && len(f.lackingKeys()) == 0 && f.pulledUpTo <= r.confirmed && r.mayDismiss(f.member.ID, top):
		return work{dismiss: true}
	}
	// A member that is no owner is filled only if a later holder would rely on it.
	isFilled := (f.state.WasComplete || isOwner) && r.sendsTo(f)
	mayComplete := r.isServing() && sh.isComplete(r.lapses) && f.hasAll() && len(f.unsent.keys) == 0
	isUnready := f.member.isV1() && isOwner && !f.member.copies.has(sh.number) && !top.now.Before(f.retryAt)
	return work{
		fresh: f.sent < sh.changes && r.sendsTo(f) || f.horizon != r.horizon || mayComplete && (!f.isComplete || isUnready),
		bulk:  !f.isPulled || f.filled < f.backlogEnd && isFilled || f.isRetryDue(top),
	}
}

func (r gossipRules) opening() *shardedv1.Sync { return &shardedv1.Sync{Digest: r.shard.digest()} }

func (r gossipRules) noteSession(f *follower) {
	f.role, f.mayBeComplete = roleAwaited, f.state.WasComplete || f.member.isV1()
	r.hasComplete = r.hasComplete || f.isPulled && f.state.IsComplete
}

func (r gossipRules) sendsTo(f *follower) bool { return r.isServing() || f.state.WasComplete }

func (gossipRules) seal(f *follower, b *batch) {
	b.isLarge = b.size > 2*batchBytes && !f.mayBeComplete
	if b.isLarge {
		b.IsLast = false
	}
}

func (gossipRules) reliesOn(f *follower) bool { return f.state.WasComplete || f.isComplete }

func (r gossipRules) neededFollowers(top *topology) int {
	return min(r.s.config.Placement.Copies, len(top.table.OwnersOf(r.shard.number))) - 1
}

func (r gossipRules) mayPass(next *follower, top *topology) bool {
	isOverdue := r.s.config.Placement.Handover > 0 && top.now.Sub(r.movedSince) >= minGather && !next.member.isV1()
	return !r.isServing() || isOverdue || next.session != 0 && next.hasAll()
}

func (gossipRules) mayForget(uint64) bool { return true }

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
