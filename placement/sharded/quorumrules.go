package sharded

import (
	"slices"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// quorumRules are those of a holder whose only lease is the lock in the quorum.
//
// # Why no confirmed change is lost
//
// The value of a shard's lock names an epoch. A replica is current if it has stored that epoch or a later one, and these replicas
// are the in-sync set. Each of them has all confirmed changes, because:
//
//  1. A holder gives an epoch only to replicas that have all its entries and no others. From then on, it confirms no change
//     without them (insync.go).
//  2. To go on without one, it gives a new epoch to the rest, and then records that in the quorum. Until then it confirms only what
//     that replica has too, and nothing if it has failed.
//  3. A new holder takes its entries only from current replicas, of which one is enough (takeover.go). It records an epoch of its
//     own before it serves. That makes all replicas stale that it has not reached, or that an earlier holder still writes to.
//  4. A stale replica is overwritten, and never merged (overwrite.go). So it revives no deleted key, however old it is.
//  5. A replica has one session at a time, and a holder checks its lease after it has opened one. So no message of an earlier holder
//     takes effect after the next holder has seen the replica.
//
// Failure detection only decides when a holder gives up on a replica. spin/insync.pml is a model of these rules.
type quorumRules struct {
	*term
	takeover
	set inSyncSet
}

func newQuorumRules(t *term) *quorumRules {
	r := &quorumRules{term: t}
	r.read()
	return r
}

func (r *quorumRules) follow(top *topology) {
	if top.lapses != r.lapses {
		r.restart()
		return
	}
	r.followers = slices.DeleteFunc(r.followers, func(f *follower) bool {
		isGone := f.isGone(top)
		if !isGone {
			f.update(top.member(f.member.ID))
		}
		if f.role != roleIdle || !isGone && (r.concerns(f.member, top) || f.isJustDismissed(top)) {
			return false // evictFailed looks at those with a role
		}
		f.cancel()
		return true
	})
	r.addFollowers(top)
}

func (r *quorumRules) addFollowers(top *topology) {
	for _, m := range top.others {
		if r.concerns(m, top) {
			r.addFollower(m)
		}
	}
}

// concerns reports whether a member has a replica, or should have one.
func (r *quorumRules) concerns(m *member, top *topology) bool {
	return r.mayHaveReplica(m) || top.isOwner(r.shard.number, m.ID)
}

func (r *quorumRules) mayHaveReplica(m *member) bool {
	if m.typeConflict != "" {
		return false
	}
	return m.copies.has(r.shard.number) || !r.isServing() && slices.Contains(r.found.Members, m.ID)
}

// advance goes through the phases in their order, as far as it can.
func (r *quorumRules) advance(top *topology) {
	if r.phase == phaseReading || !top.isStoreUsable {
		return
	}
	r.evictFailed(top)
	if r.shard.term != r.term {
		return
	}
	if r.phase == phaseSurveying || r.phase == phaseWaiting {
		r.survey(top)
	}
	if r.phase == phaseFetching {
		r.finishFetching(top)
	}
	if r.phase == phaseGathering || r.phase == phaseRecording {
		r.gatherLatecomers()
	}
	if r.phase == phaseGathering {
		r.finishGathering(top)
	}
	if r.phase >= phaseRecording {
		r.reviewSet(top)
	}
}

func (r *quorumRules) work(f *follower, top *topology) work {
	switch {
	case f.session == 0:
		return work{open: f.role == roleIdle && r.needsSession(f, top)}
	case f.role == roleIdle:
		return work{dismiss: r.set.state == epochRecorded && r.isSpare(f, top)}
	case f.role == roleSource:
		return work{bulk: !f.isPulled || f.isRetryDue(top)}
	}
	return work{
		fresh: f.sent < r.shard.changes || f.horizon != r.horizon || r.owesEpoch(f),
		bulk:  f.filled < f.backlogEnd || f.isRetryDue(top),
	}
}

func (r *quorumRules) needsSession(f *follower, top *topology) bool {
	return r.mayHaveReplica(f.member) && !f.isJustDismissed(top) || r.needsNewReplica(f, top)
}

func (r *quorumRules) opening() *shardedv1.Sync {
	return &shardedv1.Sync{Digest: r.shard.dataDigest(), IsOriginal: r.found.IsOriginal}
}

// noteSession leaves the follower idle until advance gives it a role.
func (*quorumRules) noteSession(*follower) {}

// assign gives an idle follower a role, and finds the keys in which it differs.
func (r *quorumRules) assign(f *follower, role role) {
	f.role, f.isPulled = role, f.isPulled || role != roleSource
	if !f.state.IsEqual {
		sh := r.shard
		f.scope, f.sent, f.filled, f.backlogEnd = sh.differences(f.state.Buckets), sh.changes, 0, sh.changes
		f.state.Buckets = nil
	}
}

func (*quorumRules) sendsTo(f *follower) bool { return f.role == roleFilling || f.isAwaited() }

func (r *quorumRules) seal(f *follower, b *batch) {
	b.IsLast = false // the epoch takes its place
	if !f.hasScope {
		b.Scope, b.Overwrites = f.scope, r.sendsTo(f) && !f.isCurrent
	}
	// A current replica can lack a key only for a change that is not confirmed.
	hasAllKeys := f.isCurrent || len(f.unsent.keys)+len(b.problems) == 0
	if r.owesEpoch(f) && b.sent >= r.set.changes && hasAllKeys {
		b.Epoch = r.set.epoch.encode()
	}
}

func (*quorumRules) reliesOn(f *follower) bool { return f.isAwaited() }

// neededFollowers is 0, because an epoch has enough replicas.
func (*quorumRules) neededFollowers(*topology) int { return 0 }

// mayPass is true, because the next holder finds the current replicas by itself.
func (*quorumRules) mayPass(*follower, *topology) bool { return true }

// mayForget lets deletions be forgotten that all replicas had when they got the recorded epoch.
func (r *quorumRules) mayForget(horizon uint64) bool {
	isBehind := func(f *follower) bool { return f.role == roleFilling || len(f.unsent.keys)+len(f.unpulled.keys) > 0 }
	return r.set.state == epochRecorded && !slices.ContainsFunc(r.followers, isBehind) &&
		!slices.ContainsFunc(r.shard.after(r.set.changes), func(l logged) bool { return l.time <= horizon })
}
