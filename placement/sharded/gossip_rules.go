package sharded

import (
	"slices"

	"github.com/hearsay-gossip/hearsay"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// gossipRules are the rules of a tenure (a member's time as the leaseholder of a shard) under the gossip lease. They infer
// from failure detection which replicas are complete, that is, have all confirmed changes. The interface rules says when
// each method is called.
//
// # Why no confirmed change is lost
//
// The placement gives a shard to one member at a time, and that member keeps it until it has released it. The leaseholder is
// the only one that acts for the shard. All other members only answer it.
//
//  1. A member publishes that it has a replica when it gets the first part of one.
//  2. A leaseholder confirms a change when each live member with a complete replica has it, when enough replicas have it,
//     and while its lease is valid (confirm). A read returns only confirmed changes.
//  3. A new leaseholder first gathers: it takes the later version of each key from the live members with a replica, and
//     gives them its own (isGathered). By rule 2, one of them has each confirmed change, unless all that had it are gone.
//  4. A member drops its replica only when the leaseholder tells it to, after all owners have a complete one (mayDismiss).
//
// If all replicas with a change are gone, none that the leaseholder finds is known to be complete. It then waits, or
// reports the possible loss (gossip_gather.go).
type gossipRules struct {
	*tenure
	// replica is the lease's state for this shard, which outlasts the tenure.
	replica *gossipReplica
}

// newGossipRules starts a tenure of a member without a quorum.
func newGossipRules(r gossipRules) rules {
	r.phase = phaseGathering
	return r
}

// newSwitchingRules starts a tenure of a member that has a quorum beside the gossip lease. These rules keep no in-sync set,
// so their writes would make a recorded set wrong. The tenure therefore first erases the set in the quorum, and its own
// replica's epoch.
func newSwitchingRules(r gossipRules) rules {
	t := r.tenure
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
	return r
}

// follow keeps a follower for each other owner and each member that advertises a replica. Changes wait for the latter.
func (r gossipRules) follow(top *topology) {
	sh, hasLostKeys := r.shard, false
	r.followers = slices.DeleteFunc(r.followers, func(f *follower) bool {
		isRelevant := f.isAwaited() || top.isOwner(sh.number, f.member.ID) || f.isJustDismissed(top)
		if isRelevant && !f.isGone(top) {
			f.update(top.member(f.member.ID))
			return false
		}
		if len(f.lackingKeys()) > 0 {
			hasLostKeys = true
		}
		f.cancel()
		return true
	})
	if hasLostKeys && r.isServing() && !sh.isComplete(r.lapses) { // gather again, which notices what is missing
		r.restart()
		return
	}
	for _, m := range top.others {
		hasReplica := m.replicas.has(sh.number)
		if !hasReplica && !top.isOwner(sh.number, m.ID) {
			continue
		}
		f := r.addFollower(m)
		if hasReplica && !f.isAwaited() && !f.isJustDismissed(top) {
			f.role = roleAwaited
			f.sent = r.confirmed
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
	hasOrGetsReplica := func(f *follower) bool { return f.isAwaited() || top.isOwner(sh.number, f.member.ID) }
	r.replica.isOnlyReplica = !slices.ContainsFunc(r.followers, hasOrGetsReplica)
}

func (r gossipRules) work(f *follower, top *topology) work {
	sh, isOwner := r.shard, top.isOwner(r.shard.number, f.member.ID)
	if f.session == 0 {
		needsReplica := r.isServing() && isOwner
		return work{open: f.isAwaited() || needsReplica}
	}
	// To pull is to fetch the follower's entries, and to dismiss is to tell it to drop its replica. replicate_follower.go
	// describes the positions in the log that are compared below.
	isAllItsDataConfirmed := f.isPulled && len(f.lackingKeys()) == 0 && f.pulledUpTo <= r.confirmed
	if isAllItsDataConfirmed && r.mayDismiss(f.member.ID, top) {
		return work{dismiss: true}
	}
	// A member that is no owner gets the older changes only if a later leaseholder would rely on it.
	needsAllData := f.state.WasComplete || isOwner
	needsBacklog := f.filled < f.backlogEnd && needsAllData && r.sendsTo(f)
	needsChanges := f.sent < sh.Changes && r.sendsTo(f)
	return work{
		fresh: needsChanges || f.tombstoneHorizon != r.tombstoneHorizon || r.owesCompletion(f),
		bulk:  !f.isPulled || needsBacklog || f.isRetryDue(top),
	}
}

// owesCompletion reports whether a follower has all data, and must be told that its replica is complete.
func (r gossipRules) owesCompletion(f *follower) bool {
	hasAllKeys := f.hasAll() && len(f.unsentKeys.keys) == 0
	return r.servesCompleteReplica() && hasAllKeys && !f.isComplete
}

// label leaves Sync.HasSet false, so that the receiver gives up its epoch.
func (gossipRules) label(*shardedv1.Sync) {}

func (gossipRules) sendsPulledBack() bool { return false }

func (r gossipRules) opening() *shardedv1.Sync { return &shardedv1.Sync{Digest: r.shard.Digest()} }

func (r gossipRules) noteSession(f *follower) {
	f.shard.mergeApplied(f.state.Applied, f.state.AppliedSpan)
	f.role = roleAwaited
	f.mayBeComplete = f.state.WasComplete
	if f.isPulled && f.state.IsComplete {
		r.hasComplete = true
	}
}

func (r gossipRules) sendsTo(f *follower) bool { return r.isServing() || f.state.WasComplete }

// finishBatch lets changes be confirmed without a follower while that receives a large batch, unless it may count as
// complete. Such a batch must not declare the replica complete, because it can lack those changes.
func (gossipRules) finishBatch(f *follower, b *batch) {
	b.isLarge = b.size > 2*batchBytes && !f.mayBeComplete
	if b.isLarge {
		b.IsLast = false
	}
}

func (gossipRules) reliesOn(f *follower) bool { return f.state.WasComplete || f.isComplete }

func (r gossipRules) neededFollowers(top *topology) int {
	return min(r.s.config.Placement.Copies, len(top.table.OwnersOf(r.shard.number))) - 1
}

// mayHandOver waits for the running requests, and then until the next leaseholder has all changes or Placement.Handover
// applies. A member that is too old never gets the shard, because it cannot get the data.
func (r gossipRules) mayHandOver(next *follower, top *topology) bool {
	if r.users > 0 || next.member.isTooOld {
		return false
	}
	isOverdue := r.s.config.Placement.Handover > 0 && top.now.Sub(r.movedSince) >= minGather
	hasCaughtUp := next.session != 0 && next.hasAll()
	return !r.isServing() || isOverdue || hasCaughtUp
}

func (gossipRules) mayForget(uint64) bool { return true }

// mayDismiss reports whether a member that is no owner may drop its replica, because the owners have all that it has.
func (t *tenure) mayDismiss(id string, top *topology) bool {
	sh := t.shard
	if !t.servesCompleteReplica() || top.firstOwner(sh.number) != top.self || top.isOwner(sh.number, id) {
		return false
	}
	for _, owner := range top.table.OwnersOf(sh.number)[1:] {
		f := t.follower(owner)
		if f == nil || f.member.Status == hearsay.StatusSuspect { // a suspect may have crashed with its replica
			return false
		}
		hasAllData := f.session != 0 && f.isComplete && len(f.unsentKeys.keys) == 0
		if !hasAllData || !f.member.replicas.has(sh.number) {
			return false
		}
	}
	return true
}
