package sharded

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// This file decides which members should be in an in-sync set. No confirmed change depends on it.

// needsReplica reports whether an idle follower with a session should join the set.
func (r *quorumRules) needsReplica(f *follower, top *topology) bool {
	if r.s.links.isMissing(f.member.ID) {
		return false
	}
	_, isShunned := r.set.shunned[f.member.process]
	return top.isOwner(r.shard.number, f.member.ID) && !isShunned || r.count(r.sendsTo) < r.s.minReplicas()
}

// needsNewReplica reports whether a follower that has nothing of the shard should get it.
func (r *quorumRules) needsNewReplica(f *follower, top *topology) bool {
	if number := r.shard.number; !top.isOwner(number, f.member.ID) || top.first(number) != top.self {
		return false
	}
	if !top.awaitsRestart() || f.member.advert.IsStarting {
		return true
	}
	return r.phase >= phaseRecording && !r.outlastsRestart(top, r.sendsTo)
}

// outlastsRestart reports whether enough replicas, among those of the holder and of some followers, are on members that stay.
func (r *quorumRules) outlastsRestart(top *topology, includes func(*follower) bool) bool {
	staying := r.count(func(f *follower) bool {
		return includes(f) && top.eligible[f.member.ID]
	})
	return top.eligible[top.self] && staying >= max(r.s.minReplicas(), 2)
}

// isSpare reports whether the shard can do without the replica of a follower. Suspects count: one that has crashed
// does not store the next epoch, which comes before the dismissal.
func (r *quorumRules) isSpare(f *follower, top *topology) bool {
	owners := top.table.OwnersOf(r.shard.number)
	switch {
	case slices.Contains(owners, f.member.ID) || top.first(r.shard.number) != top.self:
		return false
	case top.awaitsRestart() && !top.eligible[f.member.ID] && r.outlastsRestart(top, (*follower).staysInSet):
		return true
	}
	return len(owners) >= r.s.minSuccessors() && !slices.ContainsFunc(owners[1:], func(id string) bool {
		owner := r.follower(id)
		return owner == nil || !owner.staysInSet()
	})
}

// minSuccessors returns the number of owners below which no replica is dismissed. It is equal on all members, also while their
// settings differ.
func (s *Service) minSuccessors() int { return s.minReplicasOf(s.inside.Copies()) }

// mayOwnShards reports whether this member is eligible. Others can hear of its drain, and dismiss it, before its own table shows that.
func (s *Service) mayOwnShards(top *topology) bool {
	return top.eligible[top.self] && !nodecore.IsUnhealthy(s.node.Metadata())
}

// awaitsRestart reports whether a member has drained, and may be about to return with its disk. Its shards get no new replicas
// meanwhile, so a rolling restart moves only what has changed.
func (top *topology) awaitsRestart() bool { return top.now.Before(top.restartUntil) }

// followEligible notes the members that may own shards by a new table. Any change but a drain ends the wait for a restart.
func (top *topology) followEligible(isDurable bool) {
	before, hasDrained, hasOtherChange := top.eligible, false, false
	top.eligible = map[string]bool{}
	for _, m := range top.table.Members() {
		if m.Weight > 0 {
			top.eligible[m.ID], hasOtherChange = true, hasOtherChange || !before[m.ID]
		}
	}
	for id := range before { // the order does not matter
		if m, _ := top.view.Get(id); !top.eligible[id] {
			isDrain := m.Status.Live() && m.Health == hearsay.HealthUnhealthy || m.Status == hearsay.StatusLeaving || m.Status == hearsay.StatusRemoved
			hasDrained, hasOtherChange = hasDrained || isDrain, hasOtherChange || !isDrain
		}
	}
	switch {
	case hasOtherChange:
		top.restartUntil = time.Time{}
	case hasDrained && isDurable && !top.awaitsRestart():
		top.restartUntil = top.now.Add(top.timing.restartPatience())
	}
}
