package sharded

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// A replica from a recent backup, or with a shortened log, has the recorded epoch although it lacks confirmed changes. Merging
// the in-sync replicas mends that. But the first epoch of a tenure makes all replicas stale that were not merged, and they are
// then overwritten.
//
// A Store can only go back in time while its process is down. So an in-sync replica is beyond doubt if its present process has
// stored the recorded epoch. Such a replica is a witness. A takeover with a witness, like any ordinary failover, needs no other
// replica. A takeover without one first hears each member of the recorded set that is running.
//
// Merging such a replica revives no key, because only tombstones from before the recorded epoch are forgotten (mayForget).
// tenure.advance calls this file with shard.mu held.

// hearing is the wait of a takeover for one member of the recorded set.
type hearing struct {
	// isOver is true once the member has responded, and its replica was merged or found stale.
	isOver bool
	// first is the member as it was first seen running. Only that process can prolong the wait, so a crash loop cannot.
	first hearsay.Member
	// until is when the leaseholder gives up, or zero before it has seen the member running.
	until time.Time
}

// isWitness reports whether a replica is beyond doubt, given the first and the latest epoch that its process has stored.
func (t *tenure) isWitness(first, latest epoch) bool {
	wasInSet := first != epoch{} && !t.floor.isBefore(first)
	return wasInSet && t.isCurrent(latest)
}

// lacksWitness reports whether the takeover relies on the recorded set, and all replicas that it has merged may be backups.
func (t *tenure) lacksWitness() bool {
	if t.s.disk == nil || t.recordedSet.Epoch == nil || t.mayLackData {
		return false
	}
	isMergedWitness := func(f *follower) bool {
		return f.isCurrent && t.isWitness(epochOf(f.state.FirstEpoch), epochOf(f.state.Epoch))
	}
	return !t.isWitness(t.shard.firstEpoch, t.shard.epoch) && !slices.ContainsFunc(t.followers, isMergedWitness)
}

// mayBeAhead reports whether a member may have confirmed changes that the takeover has not seen.
func (t *tenure) mayBeAhead(id string) bool {
	return slices.Contains(t.recordedSet.Members, id) && !t.hearings[id].isOver && t.lacksWitness()
}

// hearRecordedSet sets tenure.waitReason while the first epoch must wait for members that may be ahead. All in-sync replicas
// that have responded are merged by now.
func (t *tenure) hearRecordedSet(top *topology) {
	var awaited []string
	for _, id := range t.recordedSet.Members {
		if id == top.self || !t.mayBeAhead(id) {
			continue
		}
		if t.continueHearing(id, top) {
			awaited = append(awaited, id)
		}
	}
	t.waitReason = ""
	if len(awaited) > 0 {
		t.waitReason = "all replicas that have answered have restarted, and may lack writes that are on " + membersOr(awaited, "")
	}
}

// continueHearing updates the hearing of a member, and reports whether the leaseholder still waits for it.
func (t *tenure) continueHearing(id string, top *topology) bool {
	if t.hasResponded(id) {
		t.hearings[id] = hearing{isOver: true}
		return false
	}
	m, isKnown := top.view.Get(id)
	if !isKnown || !m.Status.Live() || t.refusesSessions(id, top) {
		delete(t.hearings, id)
		return false
	}
	h := t.hearings[id]
	isStillLoading := m.Generation == h.first.Generation && slices.Contains(top.loading, id)
	if h.until.IsZero() || isStillLoading {
		h = hearing{first: m, until: top.now.Add(top.timing.startPatience())}
		t.hearings[id] = h
	}
	return top.now.Before(h.until)
}

// refusesSessions reports whether a member has withdrawn from the service and fails its messages, as with a failed disk.
func (t *tenure) refusesSessions(id string, top *topology) bool {
	m := top.member(id)
	if m == nil || top.eligible[id] || m.advert.IsStarting {
		return false
	}
	f := t.follower(id)
	return f == nil || f.problem != nil
}
