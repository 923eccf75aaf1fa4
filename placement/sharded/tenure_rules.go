package sharded

import "slices"

// This file has the rules by which a tenure (a member's time as the leaseholder of a shard) relies on replicas, while its followers
// move the data. replicate_follower.go describes followers, their sessions and roles. The caller of each method holds shard.mu.
//
// # Why no confirmed change is lost
//
// The value of a shard's lock names an epoch. A replica is in sync if it has stored that epoch or a later one, and these
// replicas are the in-sync set. Each of them has all confirmed changes, because:
//
//  1. A leaseholder gives an epoch only to replicas that have all its entries and no others. From then on, it confirms no
//     change without them (tenure_insync.go).
//  2. To go on without one, it gives a new epoch to the rest, and then records that in the quorum. Until then it confirms
//     only what that replica has too, and nothing if it has failed.
//  3. A new leaseholder takes its entries only from in-sync replicas, of which one is enough (tenure_takeover.go). It
//     records an epoch of its own before it serves. That makes all replicas stale that it has not reached, or that an
//     earlier leaseholder still writes to.
//  4. A stale replica is overwritten, and never merged (replicate_overwrite.go). So it revives no deleted key, however old
//     it is. One that the shard has begun without is kept instead (store_abandoned.go), and so is one whose epoch the
//     quorum has forgotten (store_forked.go).
//  5. A replica has one session at a time, and a leaseholder checks its lease after it has opened one. So no message of an
//     earlier leaseholder takes effect after the next leaseholder has seen the replica.
//
// A recent backup has the epoch without all its changes. tenure_witness.go keeps it from overwriting a running replica.
//
// Otherwise, failure detection only decides when a leaseholder gives up on a replica. spin/insync.pml is a model of these rules.

// follow keeps a follower for each member that has or should have a replica. After a gap in the lease, the tenure begins anew.
func (t *tenure) follow(top *topology) {
	if top.lapses != t.lapses {
		t.restart()
		return
	}
	t.followers = slices.DeleteFunc(t.followers, func(f *follower) bool {
		isGone := f.isGone(top)
		if !isGone {
			f.update(top.member(f.member.ID))
		}
		if f.role != roleIdle {
			return false // only evictFailed may remove it, because the in-sync set can depend on it
		}
		isRelevant := t.concerns(f.member, top) || f.isJustDismissed(top)
		if isRelevant && !isGone {
			return false
		}
		f.cancel()
		return true
	})
	t.addFollowers(top)
}

func (t *tenure) addFollowers(top *topology) {
	for _, m := range top.others {
		if t.concerns(m, top) {
			t.addFollower(m)
		}
	}
}

// concerns reports whether a member has a replica, or should have one.
func (t *tenure) concerns(m *member, top *topology) bool {
	return t.mayHaveReplica(m) || top.isOwner(t.shard.number, m.ID)
}

// mayHaveReplica reports whether a member advertises a usable replica or, during the takeover, is in the recorded set.
func (t *tenure) mayHaveReplica(m *member) bool {
	if m.typeConflict != "" {
		return false
	}
	isOnRecord := !t.isServing() && slices.Contains(t.recordedSet.Members, m.ID)
	return isOnRecord || m.replicas.Has(t.shard.number)
}

// advance goes through the phases in their order, as far as it can.
func (t *tenure) advance(top *topology) {
	if t.phase == phaseReading || !top.isStoreUsable || t.shard.isAbandoned.Load() {
		return
	}
	t.evictFailed(top)
	if t.shard.tenure != t { // evictFailed has ended the tenure
		return
	}
	if t.phase == phaseSurveying || t.phase == phaseWaiting {
		t.survey(top)
	}
	if t.phase == phaseFetching {
		t.finishFetching(top)
	}
	if t.phase == phaseGathering || t.phase == phaseRecording {
		t.gatherLatecomers()
	}
	if t.phase == phaseGathering {
		t.finishGathering(top)
	}
	if t.phase == phaseRecording {
		t.hearRecordedSet(top)
	}
	if t.phase >= phaseRecording && t.waitReason == "" {
		t.reviewSet(top)
	}
}

// work returns what a follower must be sent.
func (t *tenure) work(f *follower, top *topology) work {
	switch {
	case f.ctx.Err() != nil || t.phase == phaseReading: // it is a former follower, or the tenure first waits for the quorum
		return work{}
	case f.session == 0:
		return work{open: f.role == roleIdle && t.needsSession(f, top)}
	case f.role == roleIdle:
		return work{dismiss: t.set.state == epochRecorded && t.isSpare(f, top)}
	case f.role == roleSource:
		return work{bulk: !f.isPulled || f.isRetryDue(top)}
	}
	return work{
		fresh: f.sent < t.shard.Changes || f.tombstoneHorizon != t.tombstoneHorizon || t.owesEpoch(f) || t.owesUse(f),
		bulk:  f.filled < f.backlogEnd || f.isRetryDue(top) || f.mustPrune(),
	}
}

// needsSession reports whether a follower has a replica to compare, or should get one.
func (t *tenure) needsSession(f *follower, top *topology) bool {
	hasReplica := t.mayHaveReplica(f.member) && !f.isJustDismissed(top)
	return hasReplica || t.needsNewReplica(f, top)
}

// mayTakeWritesOf reports whether the takeover may use the replica of a follower, and so needs its request IDs. An outdated
// replica is overwritten, so its doubts (request_retry.go) would refuse retries without need.
func (t *tenure) mayTakeWritesOf(f *follower) bool {
	isOutdated := t.isCurrent(t.shard.epoch) && !t.isCurrent(epochOf(f.state.Epoch))
	return !t.isServing() && !isOutdated
}

// finishBatch adds the differing keys to the first batch of a session, and the proposed epoch to the batch that makes the
// follower current.
func (t *tenure) finishBatch(f *follower, b *batch) {
	b.IsLast = t.yieldsTo(f) // otherwise, only an epoch tells a follower that it has all changes
	if !f.hasScope {
		b.Scope = f.scope
		b.Overwrites = f.getsEntries() && !f.isCurrent
	}
	b.IsCatchingUp = f.role == roleFilling && !f.isCurrent
	t.addLostValues(f, b)
	// An in-sync replica can lack a key only for a change that is not confirmed.
	hasAllKeys := f.isCurrent || len(f.unsentKeys.keys)+len(b.problems) == 0
	if t.owesEpoch(f) && b.sent >= t.set.changes && hasAllKeys {
		b.Epoch = t.set.epoch.encode()
	}
	b.IsEpochUsed = t.owesUse(f)
	b.Prunes = b.isBulk && b.coversAll && f.mustPrune()
}

// mustPrune reports whether a stale follower may have keys that the leaseholder lacks. It deletes them before it joins the set,
// where requests would wait for that.
func (f *follower) mustPrune() bool {
	isStale := f.role == roleFilling && !f.isCurrent
	return isStale && f.hasSurplus && len(f.unsentKeys.keys) == 0
}

// mayHandOver waits for the running requests, and for the record of a beginning without data. The next leaseholder then finds
// the in-sync replicas by itself. With a failed Store both may hang, so they are ended as after a loss of the lease.
func (t *tenure) mayHandOver(top *topology) bool {
	if !top.isStoreUsable {
		return true
	}
	return t.users == 0 && !t.isRecordingBeginning()
}

// isRecordingBeginning reports whether the tenure has given up missing data, and is about to record that or its report. A follower
// with the first epoch is ready, and can attract the shard. Without these records, it would wait for the operator or report again.
func (t *tenure) isRecordingBeginning() bool {
	if t.set.state == epochOffered || t.set.state == epochRecording {
		return t.owesReport || t.recordedSet.OwesReport
	}
	return t.owesReport && t.isServing()
}

// mayForget lets tombstones be forgotten that all replicas had when they got the recorded epoch.
func (t *tenure) mayForget(horizon uint64) bool {
	isBehind := func(f *follower) bool {
		return f.role == roleFilling || len(f.unsentKeys.keys)+len(f.unpulledKeys.keys) > 0
	}
	return t.set.state == epochRecorded && !slices.ContainsFunc(t.followers, isBehind) &&
		!t.shard.HasVersionUpTo(horizon, t.set.changes)
}
