package sharded

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// This file changes the in-sync set of a shard: the replicas without which no change is confirmed. Each version of the set
// has a name, its epoch. To change the set, the leaseholder makes a new epoch, has all remaining replicas store it, and
// then records it in the quorum. Replicas with an older epoch are stale from then on.
//
// tenure.advance calls evictFailed and reviewSet, with shard.mu held. tenure_rules.go says why this is safe, and
// replicate_follower.go describes the roles of followers.

// inSyncSet is the latest epoch of a tenure. The set consists of the leaseholder and the followers for which staysInSet is true.
type inSyncSet struct {
	// epoch is zero until the tenure has offered its first.
	epoch epoch
	state epochState
	// changes is the number of the last change that a replica must have before it may store the epoch.
	changes uint64
	// confirmedBefore is the number of the last change that an earlier epoch stands for.
	confirmedBefore uint64
	// isUseNoted is true once the leaseholder has begun to note that its replica has used the epoch (store_forked.go).
	isUseNoted bool
	// madeAt is when the epoch was offered.
	madeAt time.Time
	// isStored is true once the leaseholder's own replica has stored the epoch durably.
	isStored bool
	// shunned has the processes that were evicted for not responding, each with the time from which it may rejoin.
	shunned map[*process]time.Time
}

// epochState is the progress of an epoch. Each change of the set's members leads back to epochDue.
type epochState uint8

const (
	// epochDue means that the set needs a new epoch.
	epochDue epochState = iota
	// epochOffered means that the replicas are storing the epoch.
	epochOffered
	// epochRecording means that all have stored it, and it is on its way to the quorum.
	epochRecording
	// epochRecorded means that the quorum has it.
	epochRecorded
)

// epochLifetime is the age at which the epoch of a shard with changes is replaced. That makes older backups stale.
const epochLifetime = time.Minute

// minReplicas returns the size below which an in-sync set does not shrink.
func (s *Service) minReplicas() int { return s.minReplicasOf(s.config.Placement.Copies) }

// minReplicasOf is minReplicas for a replication factor: half of it on disk, rounded up, and 1 in memory.
func (s *Service) minReplicasOf(copies int) int {
	if s.disk == nil {
		return 1
	}
	return (copies + 1) / 2
}

// minReplicas returns the size below which the tenure's next set must not be. In memory, the leaseholder does not go on alone while
// another recorded replica is in reach: the fault may be its own, as with packet loss, and its failure would then lose the data.
func (t *tenure) minReplicas(top *topology) int {
	isInReach := func(id string) bool {
		m := top.member(id)
		hasReplica := m != nil && m.replicas.Has(t.shard.number)
		return hasReplica && top.isOwner(t.shard.number, id) && !t.s.links.isMissing(id)
	}
	if t.s.disk == nil && t.s.config.Placement.Copies > 1 && slices.ContainsFunc(t.recordedSet.Members, isInReach) {
		return 2
	}
	return t.s.minReplicas()
}

// evictFailed gives up on the followers that are gone, do not respond, or cannot store all keys. If the leaseholder was
// fetching data from one of them, or needs to, the tenure begins anew.
func (t *tenure) evictFailed(top *topology) {
	for i := len(t.followers) - 1; i >= 0; i-- {
		f := t.followers[i]
		isSilent := !f.silentSince.IsZero() && top.now.Sub(f.silentSince) > top.timing.replicaPatience()
		hasEnded := f.session == 0 || f.isGone(top) || t.s.links.isMissing(f.member.ID)
		isFailing := isSilent && f.problem != nil
		delaysWrites := isSilent && f.isAwaited()
		// A stale replica gets the epoch only once it has all keys, so a key that it cannot take blocks the epoch.
		blocksEpoch := t.owesEpoch(f) && !f.isCurrent && len(f.unsentKeys.keys) > 0
		isLost := hasEnded || isFailing
		switch {
		case f.role == roleIdle: // nothing depends on it
		case f.role == roleSource && isLost, t.needsMerge(f):
			t.restart()
			return
		case hasEnded || blocksEpoch:
			t.evict(i, top)
		case delaysWrites || isFailing:
			if t.set.shunned == nil {
				t.set.shunned = map[*process]time.Time{}
			}
			t.set.shunned[f.member.process] = top.now.Add(top.timing.evictionCooldown())
			t.evict(i, top)
		}
	}
}

// needsMerge reports whether the shard lacks a follower that has returned with the recorded epoch, and that cannot be overwritten
// because a key fails. A new takeover accepts its replica as in sync, and so also gets its version of that key.
func (t *tenure) needsMerge(f *follower) bool {
	isBlocked := f.role == roleFilling && !f.isCurrent && len(f.unsentKeys.keys) > 0
	return t.shortage != "" && isBlocked && t.hasRecordedEpoch(f)
}

// hasRecordedEpoch reports whether a follower began its session with the epoch that the quorum has on record, or a later one.
func (t *tenure) hasRecordedEpoch(f *follower) bool {
	if t.recordedSet.Epoch == nil {
		return false
	}
	theirs, recorded := epochOf(f.state.Epoch), epochOf(t.recordedSet.Epoch)
	return theirs.group == recorded.group && !theirs.isBefore(recorded)
}

// evict replaces the follower at an index with an idle one. If it was in the set, nothing is confirmed until the next epoch
// is recorded.
func (t *tenure) evict(i int, top *topology) {
	f := t.followers[i]
	f.cancel()
	if f.isAwaited() {
		t.evicted = append(t.evicted, f)
		t.set.state = epochDue
	}
	t.followers = slices.Delete(t.followers, i, i+1)
	if top.member(f.member.ID) != nil {
		t.addFollower(top.member(f.member.ID))
	}
}

// reviewSet takes the next steps towards a recorded set that consists of the owners.
func (t *tenure) reviewSet(top *topology) {
	set := &t.set
	maps.DeleteFunc(set.shunned, func(_ *process, until time.Time) bool { return top.now.After(until) })
	if set.state == epochRecorded {
		t.retireSpares(top)
	}
	for _, f := range slices.Backward(t.followers) {
		if f.role == roleIdle && f.session != 0 && t.needsReplica(f, top) {
			t.fill(f)
		}
		if t.shouldJoinSet(f, top) {
			f.role = roleAwaited
			set.state = epochDue
		}
	}
	t.noteOwnUse()
	if t.isEpochOld(top.now) {
		set.state = epochDue
	}
	if set.state == epochDue && t.hasEnoughReplicas(top) && !slices.ContainsFunc(t.followers, (*follower).isAlmostInSync) {
		t.offerEpoch(top)
	}
	if set.state == epochOffered && set.isStored && !slices.ContainsFunc(t.followers, t.owesEpoch) {
		t.recordEpoch()
	}
}

// retireSpares begins to remove the replicas that the shard can do without, all with one epoch.
func (t *tenure) retireSpares(top *topology) {
	for i, f := range slices.Backward(t.followers) {
		switch {
		case f.role == roleIdle || !t.isSpare(f, top): // it is already out, or still needed
		case f.isAwaited():
			f.role = roleRetiring
			t.set.state = epochDue
		default:
			t.evict(i, top)
		}
	}
}

// shouldJoinSet reports whether a follower has been filled, or is needed again before it has retired.
func (t *tenure) shouldJoinSet(f *follower, top *topology) bool {
	switch {
	case f.role == roleRetiring:
		return !t.isSpare(f, top) || t.count((*follower).staysInSet) < t.s.minReplicas()
	case f.role != roleFilling:
		return false
	case !t.isServing() && t.set.state != epochDue: // requests wait for the first epoch, and a further replica would restart it
		return false
	}
	hasAllKeys := f.isCurrent || len(f.unsentKeys.keys) == 0
	return f.filled == f.backlogEnd && hasAllKeys && !f.mustPrune()
}

// isAlmostInSync reports whether a follower lacks only what an earlier leaseholder had not confirmed.
func (f *follower) isAlmostInSync() bool { return f.role == roleFilling && f.isCurrent }

// fill begins to send the shard to an idle follower, provided that the comparison from the start of its session still holds.
func (t *tenure) fill(f *follower) {
	switch {
	case f.isSending && f.isDismissing: // wait until the follower has dropped its replica
	case f.isDismissing, f.openedIn != t.tombstoneHorizon:
		// Either replica may have changed since the comparison. A new session compares them again.
		f.session = 0
	default:
		f.role = roleFilling
		f.isPulled = true // the leaseholder wants none of its entries
	}
}

// isEpochOld reports whether the recorded epoch has outlived epochLifetime, and the shard has changed since.
func (t *tenure) isEpochOld(now time.Time) bool {
	return t.set.state == epochRecorded && t.shard.Changes > t.set.changes && now.Sub(t.set.madeAt) >= epochLifetime
}

// count returns 1 for the leaseholder, plus the number of followers that meet a condition.
func (t *tenure) count(includes func(*follower) bool) int {
	count := 1
	for _, f := range t.followers {
		if includes(f) {
			count++
		}
	}
	return count
}

// members returns the sorted IDs of the members of the next epoch.
func (t *tenure) members() []string {
	ids := []string{t.s.node.ID()}
	for _, f := range t.followers {
		if f.staysInSet() {
			ids = addSorted(ids, f.member.ID)
		}
	}
	return ids
}

// hasEnoughReplicas reports whether the next epoch would have minReplicas. It keeps the reason in tenure.shortage if not.
func (t *tenure) hasEnoughReplicas(top *topology) bool {
	members, needed := t.members(), t.minReplicas(top)
	if len(members) >= needed {
		t.shortage = ""
		return true
	}
	absent := slices.DeleteFunc(slices.Clone(t.recordedSet.Members), func(id string) bool { return slices.Contains(members, id) })
	awaitsDeployment := len(absent) == 0 && len(top.notDeployed) > 0
	if t.shortage == "" || t.awaitsDeployment && !awaitsDeployment {
		t.shortSince = top.now
	}
	t.awaitsDeployment = awaitsDeployment
	t.shortage = fmt.Sprintf("only %s has an in-sync replica, and Copies %d needs %d",
		strings.Join(members, " and "), t.s.config.Placement.Copies, needed)
	if len(absent) > 0 {
		t.shortage += "; missing: " + membersOr(absent, "")
	} else if t.awaitsDeployment {
		t.shortage += "; it is not deployed on " + membersOr(top.notDeployed, "")
	}
	return false
}

// offerEpoch makes a new epoch, and starts to store it here. The followers get it with their next batches.
func (t *tenure) offerEpoch(top *topology) {
	sh, set := t.shard, &t.set
	sh.epochs++
	e := epoch{t.charter.Group, t.fence, sh.epochs, t.nextOrigin()}
	set.epoch = e
	set.state = epochOffered
	set.changes = sh.Changes
	set.confirmedBefore = sh.Changes
	if t.isServing() {
		set.confirmedBefore = t.confirmed
	}
	set.isUseNoted = false
	set.madeAt = top.now
	set.isStored = false
	// Note that the replica has all confirmed changes, which holds until the count of gaps in the lease (lapses) rises.
	sh.setComplete(t.lapses) // now, or a follower could become ready first, and the placement would move the shard to it
	t.background(func() error { return t.storeEpoch(e) }, func() {
		if set.epoch == e {
			set.isStored = true
		}
	})
}

// storeEpoch gives an epoch to the leaseholder's own replica.
func (t *tenure) storeEpoch(e epoch) error {
	if err := t.pruneOwn(); err != nil {
		return err
	}
	if err := t.exclusively(func() error { return t.shard.setEpoch(e) }); err != nil {
		return err
	}
	return t.s.disk.flush(t.ctx)
}

// owesEpoch reports whether a follower has yet to store the offered epoch.
func (t *tenure) owesEpoch(f *follower) bool {
	return t.set.state == epochOffered && f.staysInSet() && f.epoch != t.set.epoch
}

// recordEpoch starts to write the epoch to the quorum. The result is ignored if the set has changed again meanwhile.
func (t *tenure) recordEpoch() {
	set, e := &t.set, t.set.epoch
	record := &shardedv1.InSyncSet{Format: setFormat, Epoch: e.encode(), Members: t.members(), IsOriginal: t.recordedSet.IsOriginal}
	record.Superseded = t.history.encodeSuperseded()
	record.Unheard = t.unheardBy(record.Members)
	record.OwesReport = t.owesReport
	record.StoredType = t.s.binding.typeOnDisk()
	record.Storage = shardedv1.StorageMemory
	if t.s.disk != nil {
		record.Storage = shardedv1.StorageDisk
	}
	set.state = epochRecording
	t.background(func() error { return t.writeSet(e.number, record) }, func() {
		if set.state == epochRecording && set.epoch == e {
			t.noteRecorded(record)
		}
	})
}

// noteRecorded lets go of the replicas that the recorded set leaves out. After the first set of a tenure, it begins to serve.
func (t *tenure) noteRecorded(record *shardedv1.InSyncSet) {
	t.set.state = epochRecorded
	t.evicted = nil
	t.recordedSet = *record
	t.history.unheard = record.Unheard
	t.shard.lastRecorded = record
	for i, f := range slices.Backward(t.followers) {
		f.isCurrent = f.staysInSet()
		if f.role == roleRetiring {
			f.role = roleIdle // its replica is stale now
			t.evict(i, t.s.topology.Load())
		}
	}
	if len(record.Members) >= t.s.config.Placement.Copies {
		t.underreplicatedSince = time.Time{}
	} else if t.underreplicatedSince.IsZero() {
		t.underreplicatedSince = t.s.node.Now()
	}
	if t.isServing() {
		return
	}
	if t.owesReport {
		t.s.reporter.noteBeginning(t.shard.number, t.missing, t.s.node.Now())
	}
	if !t.isServing() {
		t.feedID = 0 // a takeover removes keys without a trace in the log
	}
	t.phase = phaseServing
	t.waitReason = ""
	t.confirmed = t.set.changes
	t.s.wake()
}

// noteReported has the next set say that the shard's beginning without data is reported. The caller does not hold sh.mu.
func (sh *shard) noteReported() {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if t := sh.tenure; t != nil && t.isServing() && t.owesReport {
		t.owesReport = false
		t.set.state = epochDue
		sh.review()
	}
}
