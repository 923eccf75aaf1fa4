package sharded

import (
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// quorumMode is the mode of a member that holds each shard by a lock in the quorum. The value of that lock records the
// shard's in-sync set: the replicas that have all confirmed changes (quorum_rules.go).
//
// This file has the member's decisions while it runs, and quorum_drain.go has the decisions at its stop. mode.go says when
// each method is called.
type quorumMode struct {
	quorumMember
	// recorded has, by shard, the last in-sync set that this process has written to the quorum, or nil. The mutex of each
	// shard protects its element.
	recorded []*shardedv1.InSyncSet
}

func newQuorumMode(member quorumMember) *quorumMode {
	return &quorumMode{quorumMember: member, recorded: make([]*shardedv1.InSyncSet, len(member.s.all))}
}

// quorumState is the part of a topology that needs a quorum. A field stays zero if the member's mode does not use it.
type quorumState struct {
	// eligible has the IDs of the members that may own shards, possibly including this member.
	eligible map[string]bool
	// restartUntil is the time until which a drained or crashed member is expected back with its disk, or zero.
	restartUntil time.Time
	// discardedFence is the greatest fencing token whose data in memory was discarded by a clean stop of all members, or 0.
	discardedFence uint64
	// shutdownFence is the greatest fencing token from before the last clean stop of most voters, or 0.
	shutdownFence uint64
	// isShutdownOver is true if the voters are back from that stop.
	isShutdownOver bool
	// isStoreUsable is true if this member can be in in-sync sets (Service.storeProblem).
	isStoreUsable bool
	// storePredatesQuorum is true if this member's Store had data before it joined the quorum.
	storePredatesQuorum bool
}

// readContact counts a lapse when the member loses its lease, or stands still for long enough to be evicted from in-sync
// sets. Safety does not depend on this count. It only keeps the member from claiming shards with stale replicas.
func (q *quorumMode) readContact(top, last *topology) {
	s := q.s
	self, _ := s.node.View().Get(top.self)
	top.isInContact = s.placement.InContact() && self.Status != hearsay.StatusDead
	if last != nil && last.isInContact {
		wasPaused := top.now.Sub(last.now) > top.timing.replicaPatience()
		if !top.isInContact || wasPaused {
			top.lapses++
		}
	}
	top.discardedFence = s.placement.Locks().Discarded()
	top.shutdownFence, top.isShutdownOver = s.placement.Locks().LastShutdown()
}

// reviewStore withdraws the member from the placement while it cannot use its Store, so that others replace it.
func (q *quorumMode) reviewStore(top *topology) {
	s := q.s
	s.placement.Locks().Pin(s.binding.hasDataOfGroup()) // a member with data must not move to another Raft group
	// If the number of shards or the type of values conflicts with other members, storeProblem reports that below.
	s.binding.compareShards(top)
	s.binding.compareTypes(top)
	err := s.storeProblem()
	if top.isStoreUsable && err != nil {
		top.lapses++ // its replicas fall behind
	}
	top.isStoreUsable = err == nil
	top.storePredatesQuorum = s.binding.note().HasPast
	// errUnbound is no failure: the Store is healthy, and only waits to be tied to the quorum, which takes a first lease.
	s.placement.Withdraw(err != nil && err != errUnbound)
}

func (q *quorumMode) beginCheck(top *topology) {
	if q.needsReturn(top) {
		q.s.host.NoteReturnNeeded()
	}
}

// needsReturn reports whether this member should end the delay with which it rejoins after a partition. It should if the
// others cannot do its work: they are too few for an in-sync set, or wait for data that only this member has.
func (q *quorumMode) needsReturn(top *topology) bool {
	s := q.s
	if !top.isReturning || !top.isStoreUsable {
		return false
	}
	if top.view.Freshness != hearsay.FreshnessCurrent { // it may overlook members
		return false
	}
	hasOnlyReplicas := s.config.WaitForData && s.config.Placement.Copies == 1 && !s.hasNothing()
	return hasOnlyReplicas || top.countUnsuspected() < s.minReplicas()
}

// countUnsuspected returns the number of eligible members that nobody suspects. It does not wait for deaths, because a
// small cluster takes long to declare them.
func (top *topology) countUnsuspected() (count int) {
	for id := range top.eligible {
		m, _ := top.view.Get(id)
		if len(m.Accusers) == 0 {
			count++
		}
	}
	return count
}

func (q *quorumMode) checkShard(sh *shard, fence uint64, top *topology) {
	sh.followPlacement(fence, top)
}

// readiness withdraws a replica as soon as it may lack confirmed changes, so that the shard goes to an owner with an in-sync
// one.
func (*quorumMode) readiness(sh *shard, top *topology) readiness {
	isComplete := sh.isComplete(top.lapses)
	switch {
	case sh.isReady && !isComplete:
		return replicaUnready
	case !top.isInContact: // the member could not take the shard
		return readinessUnchanged
	case isComplete || sh.isServed():
		return replicaReady
	}
	return readinessUnchanged
}

func (q *quorumMode) finishCheck(fences []uint64, top *topology) {
	q.replaceDiscardedTokens(fences, top)
}

func (q *quorumMode) lapses() uint32 { return q.s.topology.Load().lapses }

func (q *quorumMode) newRules(t *tenure) rules { return newQuorumRules(q, t) }

func (*quorumMode) noteFollowing(*shard) {}

// tombstoneAge is short, because a replica that was away is overwritten. Only the leaseholder decides, so that the replicas of
// an in-sync set stay equal.
func (q *quorumMode) tombstoneAge(sh *shard) (time.Duration, bool) {
	return q.s.minTombstoneAge(), sh.tenure != nil
}

func (q *quorumMode) advertisesStartup() bool { return q.s.isStarting() }

// canGetReplicas is false while no in-sync set can be recorded, for want of a working quorum or of members.
func (q *quorumMode) canGetReplicas(top *topology) bool {
	return q.group.IsWorking() && 1+len(top.others) >= q.s.minReplicas()
}

// checkBeginCommand requires enough members for an in-sync set. The operator's permission lasts for one tenure, and the
// arrival of the missing members would end that tenure before it could serve.
func (q *quorumMode) checkBeginCommand() error {
	has, needed := len(q.s.topology.Load().eligible), q.s.minReplicas()
	if has < needed {
		return fmt.Errorf("a shard needs %d members for its replicas, and the service has %d: start more, and run this command again", needed, has)
	}
	return nil
}

func (*quorumMode) missingDataRemedy(missing []string, giveUp string) string {
	if len(missing) == 0 {
		return "the quorum has no record of the in-sync replicas. Start all members that still have data, and then " + giveUp
	}
	return bringBackRemedy(missing, giveUp)
}
