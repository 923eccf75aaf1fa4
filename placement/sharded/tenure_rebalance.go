package sharded

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// This file decides which members should be in a shard's in-sync set, and tenure_insync.go carries that out. The aim is a
// set that consists of the shard's owners, without copying whole shards for a member that only restarts. No confirmed
// change depends on these decisions. A member is eligible if it may own shards, which a draining member may not.

// needsReplica reports whether an idle follower with a session should join the set.
func (t *tenure) needsReplica(f *follower, top *topology) bool {
	if t.s.links.isMissing(f.member.ID) {
		return false
	}
	_, isShunned := t.set.shunned[f.member.process] // it was recently evicted for not responding
	isWelcome := top.isOwner(t.shard.number, f.member.ID) && !isShunned
	return isWelcome || t.count((*follower).getsEntries) < t.minReplicas(top)
}

// needsNewReplica reports whether a follower that has nothing of the shard should get it.
func (t *tenure) needsNewReplica(f *follower, top *topology) bool {
	if number := t.shard.number; !top.isOwner(number, f.member.ID) || top.firstOwner(number) != top.self {
		return false
	}
	if !top.awaitsRestart() || f.member.advert.IsStarting {
		return true
	}
	// A member is expected back. Copy the shard only if the takeover has got the data, and too few replicas stay.
	return t.phase >= phaseRecording && !t.outlastsRestart(top, (*follower).getsEntries)
}

// outlastsRestart reports whether the shard can wait for a member's restart without a new replica. That takes enough
// replicas on eligible members, counting the leaseholder and the followers that meet a condition.
func (t *tenure) outlastsRestart(top *topology, includes func(*follower) bool) bool {
	staying := t.count(func(f *follower) bool {
		return includes(f) && top.eligible[f.member.ID]
	})
	return top.eligible[top.self] && staying >= max(t.s.minReplicas(), 2)
}

// isSpare reports whether the shard can do without the replica of a follower, usually because all owners are in the set. An
// owner counts even if it is suspect: if it has crashed, it cannot store the next epoch, and no replica is dropped before
// that.
func (t *tenure) isSpare(f *follower, top *topology) bool {
	owners := top.table.OwnersOf(t.shard.number)
	mayLeaveAtOnce := top.awaitsRestart() || f.member.advert.IsOnStandby
	switch {
	case slices.Contains(owners, f.member.ID) || top.firstOwner(t.shard.number) != top.self:
		return false
	case mayLeaveAtOnce && !top.eligible[f.member.ID] && t.outlastsRestart(top, (*follower).staysInSet):
		return true
	}
	return len(owners) >= t.s.minSuccessors() && !slices.ContainsFunc(owners[1:], func(id string) bool {
		owner := t.follower(id)
		return owner == nil || !owner.staysInSet()
	})
}

// minSuccessors returns the number of owners below which no replica is dropped. It uses the replication factor on which the
// placement has agreed, so it is equal on all members even while their settings differ.
func (s *Service) minSuccessors() int { return s.minReplicasOf(s.placement.Copies()) }

// mayOwnShards reports whether this member is eligible. It also looks at the member's health, because others can hear of
// its drain, and dismiss its replicas, before its own table shows the drain.
func (s *Service) mayOwnShards(top *topology) bool {
	return top.eligible[top.self] && !nodeapi.IsUnhealthy(s.node.Metadata())
}

// awaitsRestart reports whether a member has drained or crashed, and may be about to return with its disk. Its shards get no
// new replicas meanwhile unless they need them (outlastsRestart), so a restart moves only what has changed.
func (top *topology) awaitsRestart() bool { return top.now.Before(top.restartUntil) }

// followEligible notes the members that may own shards by a new table. Any change but a stop ends the wait for a restart.
func (top *topology) followEligible(isDurable bool) {
	before := top.eligible
	hasStopped := false
	hasOtherChange := false
	top.eligible = map[string]bool{}
	for _, m := range top.table.Members() {
		if m.Weight > 0 {
			top.eligible[m.ID] = true
			if !before[m.ID] {
				hasOtherChange = true
			}
		}
	}
	for id := range before { // the order does not matter
		if top.eligible[id] {
			continue
		}
		if top.hasStopped(id) {
			hasStopped = true
		} else {
			hasOtherChange = true
		}
	}
	switch {
	case hasOtherChange:
		top.restartUntil = time.Time{}
	case hasStopped && isDurable && !top.awaitsRestart():
		top.restartUntil = top.now.Add(top.timing.restartPatience())
	}
}

// hasStopped reports whether a member that is no longer eligible has drained, crashed or restarted. Otherwise its process has
// withdrawn, as with a failed disk. top.others is still that of the previous topology.
func (top *topology) hasStopped(id string) bool {
	m, _ := top.view.Get(id)
	if !m.Status.Live() || m.Status == hearsay.StatusLeaving || m.Health == hearsay.HealthUnhealthy {
		return true
	}
	if id == top.self {
		return false
	}
	last := top.member(id)
	return last == nil || last.Generation != m.Generation || last.advert.IsStarting
}
