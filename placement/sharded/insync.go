package sharded

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// inSyncSet is the latest epoch of a term. Its replicas are the holder's and those of the followers that stay in the set.
type inSyncSet struct {
	epoch epoch
	state epochState
	// A replica needs the changes up to this one before it gets the epoch, which was made at madeAt.
	changes uint64
	madeAt  time.Time
	// isStored: the holder's own replica has the epoch.
	isStored bool
	// shunned has the processes that were evicted for their silence, each with the time from which it may return.
	shunned map[*process]time.Time
}

// epochState is the progress of an epoch. Each change of the replicas leads back to epochDue.
type epochState uint8

const (
	// epochDue: the replicas need a new epoch.
	epochDue epochState = iota
	// epochOffered: they are storing it.
	epochOffered
	// epochRecording: all have it, and it is on its way to the quorum.
	epochRecording
	epochRecorded
)

// epochLifetime is the age at which the epoch of a shard with changes is replaced. That makes older backups stale.
const epochLifetime = time.Minute

// minReplicas returns the size below which an in-sync set does not shrink.
func (s *Service) minReplicas() int { return s.minReplicasOf(s.config.Placement.Copies) }

func (s *Service) minReplicasOf(copies int) int {
	if s.disk == nil {
		return 1
	}
	return (copies + 1) / 2
}

// evictFailed gives up on the followers that do not play their role. Without one of its sources, a takeover begins anew.
func (r *quorumRules) evictFailed(top *topology) {
	for i := len(r.followers) - 1; i >= 0; i-- {
		f := r.followers[i]
		isSilent := !f.silentSince.IsZero() && top.now.Sub(f.silentSince) > top.timing.replicaPatience()
		hasEnded := f.session == 0 || f.isGone(top) || r.s.links.isMissing(f.member.ID)
		switch {
		case f.role == roleIdle:
		case f.role == roleSource && (hasEnded || isSilent && f.problem != nil):
			r.restart()
			return
		case hasEnded, r.owesEpoch(f) && !f.isCurrent && len(f.unsent.keys) > 0:
			r.evict(i, top)
		case isSilent && (f.isAwaited() || f.problem != nil):
			if r.set.shunned == nil {
				r.set.shunned = map[*process]time.Time{}
			}
			r.set.shunned[f.member.process] = top.now.Add(top.timing.shunTime())
			r.evict(i, top)
		}
	}
}

// evict replaces the follower at an index with an idle one.
func (r *quorumRules) evict(i int, top *topology) {
	f := r.followers[i]
	f.cancel()
	if f.isAwaited() {
		r.evicted, r.set.state = append(r.evicted, f), epochDue
	}
	r.followers = slices.Delete(r.followers, i, i+1)
	if top.member(f.member.ID) != nil {
		r.addFollower(top.member(f.member.ID))
	}
}

// reviewSet takes the next steps towards a recorded set that consists of the owners.
func (r *quorumRules) reviewSet(top *topology) {
	set := &r.set
	maps.DeleteFunc(set.shunned, func(_ *process, until time.Time) bool { return top.now.After(until) })
	if set.state == epochRecorded {
		r.retireSpares(top)
	}
	for _, f := range slices.Backward(r.followers) {
		if f.role == roleIdle && f.session != 0 && r.needsReplica(f, top) {
			r.fill(f)
		}
		if r.shouldJoinSet(f, top) {
			f.role, set.state = roleAwaited, epochDue
		}
	}
	if r.isEpochOld(top.now) {
		set.state = epochDue
	}
	if set.state == epochDue && r.hasEnoughReplicas(top) && !slices.ContainsFunc(r.followers, (*follower).isAlmostInSync) {
		r.offerEpoch(top)
	}
	if set.state == epochOffered && set.isStored && !slices.ContainsFunc(r.followers, r.owesEpoch) {
		r.recordEpoch()
	}
}

// retireSpares begins to remove the replicas that the shard can do without, all with one epoch.
func (r *quorumRules) retireSpares(top *topology) {
	for i, f := range slices.Backward(r.followers) {
		switch {
		case f.role == roleIdle || !r.isSpare(f, top):
		case f.isAwaited():
			f.role, r.set.state = roleRetiring, epochDue
		default:
			r.evict(i, top)
		}
	}
}

// shouldJoinSet reports whether a follower has been filled, or is needed again before it has retired.
func (r *quorumRules) shouldJoinSet(f *follower, top *topology) bool {
	switch {
	case f.role == roleRetiring:
		return !r.isSpare(f, top) || r.count((*follower).staysInSet) < r.s.minReplicas()
	case f.role != roleFilling:
		return false
	case !r.isServing() && r.set.state != epochDue: // requests wait for the first epoch, which would begin anew
		return false
	}
	return f.filled == f.backlogEnd && (f.isCurrent || len(f.unsent.keys) == 0)
}

// isAlmostInSync reports whether a follower lacks only what an earlier holder had not confirmed.
func (f *follower) isAlmostInSync() bool { return f.role == roleFilling && f.isCurrent }

// fill begins to overwrite an idle follower, unless it must be compared again first.
func (r *quorumRules) fill(f *follower) {
	switch {
	case f.isTended && f.isDismissing, r.shard.isForgetting:
	case f.isDismissing, f.openedIn != r.horizon:
		f.session = 0
	default:
		r.assign(f, roleFilling)
	}
}

func (r *quorumRules) isEpochOld(now time.Time) bool {
	return r.set.state == epochRecorded && r.shard.changes > r.set.changes && now.Sub(r.set.madeAt) >= epochLifetime
}

// count returns the number of replicas: the holder's, and those of some followers.
func (r *quorumRules) count(includes func(*follower) bool) int {
	count := 1
	for _, f := range r.followers {
		if includes(f) {
			count++
		}
	}
	return count
}

func (r *quorumRules) members() []string {
	ids := []string{r.s.node.ID()}
	for _, f := range r.followers {
		if f.staysInSet() {
			ids = addSorted(ids, f.member.ID)
		}
	}
	return ids
}

// hasEnoughReplicas also sets term.shortage.
func (r *quorumRules) hasEnoughReplicas(top *topology) bool {
	members, needed := r.members(), r.s.minReplicas()
	if len(members) >= needed {
		r.shortage = ""
		return true
	}
	if r.shortage == "" {
		r.shortSince = top.now
	}
	r.shortage = fmt.Sprintf("only %s has a current replica, and Copies %d needs %d", strings.Join(members, " and "), r.s.config.Placement.Copies, needed)
	if absent := slices.DeleteFunc(slices.Clone(r.found.Members), func(id string) bool { return slices.Contains(members, id) }); len(absent) > 0 {
		r.shortage += "; missing: " + membersOr(absent, "")
	}
	return false
}

func (r *quorumRules) offerEpoch(top *topology) {
	sh, set := r.shard, &r.set
	sh.epochs++
	e := epoch{r.charter.Group, r.fence, sh.epochs}
	set.epoch, set.state, set.changes, set.madeAt, set.isStored = e, epochOffered, sh.changes, top.now, false
	sh.setComplete(r.lapses) // or a follower could be ready earlier, and become the first owner
	r.background(func() error { return r.storeEpoch(e) }, func() { set.isStored = set.isStored || set.epoch == e })
}

// storeEpoch gives an epoch to the holder's own replica.
func (r *quorumRules) storeEpoch(e epoch) error {
	if err := r.pruneOwn(); err != nil {
		return err
	}
	if err := r.exclusively(func() error { return r.shard.setEpoch(e) }); err != nil {
		return err
	}
	return r.s.disk.flush(r.ctx)
}

// owesEpoch reports whether a follower has yet to store the offered epoch.
func (r *quorumRules) owesEpoch(f *follower) bool {
	return r.set.state == epochOffered && f.staysInSet() && f.epoch != r.set.epoch
}

func (r *quorumRules) recordEpoch() {
	set, e := &r.set, r.set.epoch
	record := &shardedv1.InSyncSet{Format: setFormat, Epoch: e.encode(), Members: r.members(), IsOriginal: r.found.IsOriginal}
	record.StoredType = r.s.binding.typeOnDisk()
	set.state = epochRecording
	r.background(func() error { return r.writeSet(e.number, record) }, func() {
		if set.state == epochRecording && set.epoch == e {
			r.noteRecorded(record)
		}
	})
}

func (r *quorumRules) noteRecorded(record *shardedv1.InSyncSet) {
	r.set.state, r.evicted, r.found, r.shard.recorded = epochRecorded, nil, *record, record
	for i, f := range slices.Backward(r.followers) {
		f.isCurrent = f.staysInSet()
		if f.role == roleRetiring {
			f.role = roleIdle // its replica is stale now
			r.evict(i, r.s.topology.Load())
		}
	}
	if len(record.Members) >= r.s.config.Placement.Copies {
		r.underreplicatedSince = time.Time{}
	} else if r.underreplicatedSince.IsZero() {
		r.underreplicatedSince = r.s.node.Now()
	}
	if r.isServing() {
		return
	}
	if r.mayLackData {
		r.s.reporter.noteBeginning(r.shard.number, r.missing, r.s.node.Now())
	}
	r.phase, r.confirmed = phaseServing, r.set.changes
	r.s.wake()
}
