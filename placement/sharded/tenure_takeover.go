package sharded

import (
	"errors"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
)

// takeover is how a new leaseholder gets an in-sync replica, one with all confirmed changes, before it serves:
//
//  1. It reads the shard's in-sync set from the quorum. A replica is in sync if it has stored that set's epoch or a later one.
//  2. It surveys the other members, its followers: each opens a session, and responds with its epoch and digests.
//  3. If its own replica is stale, it fetches one that is in sync, prunes its surplus keys, and surveys again. Pruning comes last,
//     so that a fetch that breaks off destroys nothing.
//  4. It gathers (merges) the in-sync replicas, which can differ in unconfirmed changes.
//  5. If all of these may be backups, it waits for the other running members of the set (tenure_witness.go).
//
// Then tenure_insync.go records the first set of the tenure. If no replica is in sync, the leaseholder waits or goes on with
// the best ones. tenure.advance calls these steps with shard.mu held.
type takeover struct {
	// charter identifies the Raft group that has granted the lock. A recovery changes its Group, and keeps its Lineage.
	charter locks.Charter
	// recordedSet is the set that the quorum has on record. Its Format is 0 if there is no record. A record without an Epoch is
	// from a leaseholder that kept no set.
	recordedSet shardedv1.InSyncSet
	// floor is the oldest epoch with which a replica counts as in sync. If it is zero, no replica does.
	floor   epoch
	history history
	// isInSync is true once the leaseholder's own replica counts as in sync.
	isInSync bool
	// mayLackData is true if the leaseholder has gone on although confirmed changes may be missing.
	mayLackData bool
	// owesReport is true until the log has said that this or an earlier leaseholder has done so. The recorded sets carry it, so
	// that the report outlasts a crash.
	owesReport    bool
	surveyedSince time.Time
	// hearings has the waits for members of the recorded set, by ID.
	hearings map[string]hearing
}

// read starts to get the in-sync set. It also waits for exclusive access once, so that no work of an earlier tenure or
// session still changes the replica.
func (t *tenure) read() {
	sh := t.shard
	last := sh.lastRecorded
	var found *shardedv1.InSyncSet
	var charter locks.Charter
	t.background(func() (err error) {
		// Prefer what this member has recorded under the same fencing token, because the Raft leader's response may lag
		// behind it.
		charter = t.s.group.Charter()
		found = last
		if last == nil || last.Epoch.Fence != t.fence || last.Epoch.Group != charter.Group {
			if found, err = t.readSet(); err != nil {
				return err
			}
		}
		return t.exclusively(func() error { sh.endOverwrite(); return nil })
	}, func() {
		t.charter = charter
		t.recordedSet = *found
		if t.s.disk == nil && !t.wasInMemory() {
			t.s.hasMovedToMemory.Store(true)
		}
		t.floor = epochOf(found.Epoch)
		t.history = historyOf(found)
		t.owesReport = found.OwesReport
		t.beginSurvey(t.s.topology.Load())
	})
}

// beginSurvey replaces all followers, so that they are compared with the present state of the local replica.
func (t *tenure) beginSurvey(top *topology) {
	for _, f := range t.followers {
		f.cancel()
	}
	t.phase = phaseSurveying
	t.followers = nil
	t.surveyedSince = t.s.node.Now()
	t.addFollowers(top)
}

// isCurrent reports whether a replica with an epoch has all confirmed changes.
func (t *tenure) isCurrent(e epoch) bool {
	if t.floor == (epoch{}) || t.floor.predates(e.origin) {
		return false
	}
	return e.group == t.floor.group && !e.isBefore(t.floor)
}

// hasShownCurrent reports whether a follower has responded with a replica that has all confirmed changes.
func (t *tenure) hasShownCurrent(f *follower) bool {
	return f.session != 0 && t.isCurrent(epochOf(f.state.Epoch)) && !f.isForked()
}

// surveyResult is what the followers have said about their replicas so far.
type surveyResult struct {
	current []*follower
	// lacksResponses is true if a follower that was asked has not responded.
	lacksResponses bool
	// lacksSet is true if such a follower is in the recorded set, or no set is known.
	lacksSet bool
}

func (t *tenure) tallySurvey(top *topology) (result surveyResult) {
	for _, f := range t.followers {
		switch {
		case t.hasShownCurrent(f):
			result.current = append(result.current, f)
		case f.session == 0 && t.needsSession(f, top):
			result.lacksResponses = true
			if t.floor == (epoch{}) || slices.Contains(t.recordedSet.Members, f.member.ID) {
				result.lacksSet = true
			}
		}
	}
	return result
}

// survey decides from the followers' responses where the leaseholder takes its entries from.
func (t *tenure) survey(top *topology) {
	result := t.tallySurvey(top)
	current := result.current
	mayWaitLonger := top.now.Sub(t.surveyedSince) < top.timing.surveyPatience()
	isEqual := func(f *follower) bool { return f.state.IsEqual }
	isOwnCurrent := t.isCurrent(t.shard.epoch) && !t.isOwnForked()
	if isOwnCurrent || slices.ContainsFunc(current, isEqual) {
		t.isInSync = true
	}
	t.waitReason = ""
	switch {
	case result.lacksSet && mayWaitLonger: // wait, so that the next set is not smaller than necessary
	case t.isInSync:
		for _, f := range current {
			f.isCurrent = true
		}
		t.pull(phaseGathering, current)
	case len(current) > 0:
		t.fetch(current[t.s.newNumber()%uint64(len(current))]) // the next attempt may take another
	case result.lacksResponses && mayWaitLonger: // wait, because an in-sync replica may still turn up
	default:
		if t.decideWithoutCurrent(top, result.lacksResponses) {
			t.takeLatest(top)
		}
	}
}

// fetch begins to overwrite the leaseholder's stale replica with that of a follower.
func (t *tenure) fetch(source *follower) {
	if err := t.shard.checkAbandoned(t.ownOrigin()); err != nil {
		return // the member withdraws, and so loses the shard
	}
	t.pull(phaseFetching, []*follower{source})
	t.shard.beginOverwrite(source.scope)
}

// pull enters a phase in which the leaseholder fetches the entries of some followers.
func (t *tenure) pull(phase phase, sources []*follower) {
	t.phase = phase
	for _, f := range sources {
		f.role = roleSource
	}
}

// decideWithoutCurrent reports whether the leaseholder may use the replicas that it has found, although none is known to be
// current. If not, it notes in the tenure what it waits for.
func (t *tenure) decideWithoutCurrent(top *topology, lacksResponses bool) bool {
	t.phase = phaseSurveying
	t.missing = t.recordedSet.Members
	mayLackData := true
	if t.recordedSet.Epoch == nil {
		mayLackData = !t.inferCompleteness(top)
	}
	isForcedByOperator := t.mayBeginWithoutData && top.now.Sub(t.askedAt) > top.timing.surveyPatience()
	switch foreign := top.foreignMembers(); {
	case len(top.loading) > 0:
		t.waitReason = "the Store is still being read on " + membersOr(top.loading, "")
	case t.recordedSet.Epoch == nil && len(foreign) > 0:
		t.waitReason = "the Store of " + membersOr(foreign, "") + " is from another quorum"
	case t.s.binding.wouldOutdate(&t.recordedSet):
		// Serving without the data would make the disks of a Map with another type of values stale.
		t.waitReason = membersOr(t.recordedSet.Members, "") + " stored it with another type: give each map its own Placement.Name"
	case mayLackData && t.waitsForData(top):
		t.phase = phaseWaiting
		if t.recordedSet.Epoch != nil && t.recordedSet.Epoch.Fence <= top.shutdownFence {
			t.missing = addSorted(slices.Clone(t.missing), t.deadKeepers(top)...)
		}
		if t.recordedSet.Epoch == nil && !t.hasLostSet() {
			t.surveyAgain(top.now)
		}
	case !lacksResponses || isForcedByOperator:
		t.mayLackData = mayLackData
		return true
	}
	return false
}

// waitsForData reports whether the leaseholder must not serve without an in-sync replica.
func (t *tenure) waitsForData(top *topology) bool {
	return !t.s.config.Cache && !t.mayBeginWithoutData && !t.hasEndedInStopOfAll(top)
}

// hasEndedInStopOfAll reports whether the recorded replicas were in memory, and a clean stop of all has discarded them.
func (t *tenure) hasEndedInStopOfAll(top *topology) bool {
	if !t.wasInMemory() || t.recordedSet.Epoch == nil {
		return false
	}
	if t.recordedSet.Epoch.Fence <= top.discardedFence {
		return true
	}
	// If the voters stopped first, the quorum does not know whether the members of the set have stopped too. So each member
	// of the set must have responded, and thereby shown that it no longer has an in-sync replica. It may have left that with a
	// member outside the set, which must not have fallen silent.
	mayHaveReplica := func(id string) bool { return id != top.self && !t.hasResponded(id) }
	if t.recordedSet.Epoch.Fence > top.shutdownFence || slices.ContainsFunc(t.recordedSet.Members, mayHaveReplica) {
		return false
	}
	return len(t.deadKeepers(top)) == 0
}

// wasInMemory reports whether the recorded replicas were in memory. If the record does not say, a member assumes that the earlier
// Stores were like its own. So one with a disk never gives up data that may be on disk.
func (t *tenure) wasInMemory() bool {
	if t.recordedSet.Storage == shardedv1.StorageUnspecified {
		return t.recordedSet.StoredType == 0 && t.s.disk == nil
	}
	return t.recordedSet.Storage == shardedv1.StorageMemory
}

func (t *tenure) hasResponded(id string) bool {
	return slices.ContainsFunc(t.followers, func(f *follower) bool { return f.member.ID == id && f.session != 0 })
}

// surveyAgain opens new sessions once a second, because the followers' lists of absent members may have shrunk.
func (t *tenure) surveyAgain(now time.Time) {
	if now.Sub(t.askedAt) >= time.Second {
		t.askedAt = now
		for _, f := range t.followers {
			f.session = 0
		}
	}
}

// inferCompleteness reports whether the replicas that have responded have all data of a shard without an in-sync set.
// Either the shard is new, or its last leaseholder kept no set. The evidence is then a replica that knows that it is
// complete, or that no member with data is absent. It stores the absent members in tenure.missing.
func (t *tenure) inferCompleteness(top *topology) bool {
	sh := t.shard
	if t.hasLostSet() {
		return false
	}
	missing := t.s.absences.missingMembers()
	hasReplica := sh.Len() > 0 || sh.wasComplete
	hasComplete := sh.isComplete(t.lapses)
	for _, f := range t.followers {
		missing = addSorted(missing, f.state.Missing...)
		if f.session != 0 {
			if !f.state.IsEmpty || f.state.WasComplete {
				hasReplica = true
			}
			if f.state.IsComplete {
				hasComplete = true
			}
		}
	}
	t.missing = missing
	isNewShard := t.recordedSet.Format == 0 && !top.anyStorePredatesQuorum() && !t.hasEntries()
	if isNewShard || hasComplete {
		return true
	}
	if len(missing) > 0 {
		return false
	}
	// The service is established once all its shards have had replicas. After that, a shard without any has lost its data.
	return hasReplica || !t.s.absences.isEstablished()
}

// hasLostSet reports whether an earlier Raft group may have had an in-sync set for the shard, while the present one has no
// record.
func (t *tenure) hasLostSet() bool {
	if t.recordedSet.Format != 0 {
		return false
	}
	wasRecovered := t.charter.Group != t.charter.Lineage
	isOfEarlierGroup := func(e epoch) bool { return e != epoch{} && e.group != t.charter.Group }
	knowsEarlierGroup := func(f *follower) bool { return isOfEarlierGroup(epochOf(f.state.Epoch)) }
	return wasRecovered || isOfEarlierGroup(t.shard.epoch) || slices.ContainsFunc(t.followers, knowsEarlierGroup)
}

// hasEntries reports whether a replica that has answered is not empty.
func (t *tenure) hasEntries() bool {
	return t.shard.Len() > 0 || slices.ContainsFunc(t.followers, func(f *follower) bool {
		return f.session != 0 && !f.state.IsEmpty
	})
}

// takeLatest makes the best of the replicas that have responded. If all have epochs, the latest ones count as in sync.
// Otherwise they are merged.
func (t *tenure) takeLatest(top *topology) {
	sh := t.shard
	answered := slices.DeleteFunc(slices.Clone(t.followers), func(f *follower) bool { return f.session == 0 })
	isSetErased := t.recordedSet.Format != 0 && t.recordedSet.Epoch == nil // changes were made since the epochs, so these say nothing
	hasDataWithoutEpoch := sh.epoch == epoch{} && sh.Len() > 0
	mustMerge := isSetErased || hasDataWithoutEpoch
	latest := sh.epoch
	for _, f := range answered {
		if e := epochOf(f.state.Epoch); latest.isBefore(e) {
			latest = e
		}
		if f.state.Epoch == nil && !f.state.IsEmpty {
			mustMerge = true
		}
	}
	if abandoned := t.latestAbandoned(answered); abandoned != (epoch{}) {
		latest, mustMerge = abandoned, false
	}
	if t.hasEntries() {
		t.history.origin = latest.origin
	}
	if t.mayLackData {
		t.beginHistory(latest)
		t.owesReport = true
		// The IDs of recent writes may be missing with the data. AnyRequest stands for them all, so that a retried write that is
		// not idempotent is refused instead of running twice.
		sh.appliedRequests.Add(keyindex.AnyRequest, keyindex.Micros(sh.s.clock.Now().Latest), top.now)
	}
	t.phase = phaseSurveying
	t.floor = latest
	switch {
	case !t.hasEntries():
		t.floor = epoch{}
		t.isInSync = true
		if t.recordedSet.Format == 0 {
			// Record that the shard began empty, so that a member with earlier data of it stays out (binding.checkOrigin).
			t.recordedSet.IsOriginal = true
		}
		t.phase = phaseGathering
	case mustMerge:
		t.floor = epoch{}
		for _, f := range answered {
			t.history.merged = append(t.history.merged, f.member.process)
		}
		t.pull(phaseGathering, answered)
	default:
		t.survey(top)
	}
}

// hasPulled reports whether all sources have sent their entries, apart from keys that fail.
func (t *tenure) hasPulled() bool {
	return !slices.ContainsFunc(t.followers, func(f *follower) bool { return f.role == roleSource && !f.isPulled })
}

// finishFetching goes on to pruning when the source has sent all keys. If some keep failing, the tenure begins anew, perhaps
// with another source.
func (t *tenure) finishFetching(top *topology) {
	switch {
	case !t.hasPulled(): // the transfer is still running
	case !t.lacksKeys():
		t.phase = phasePruning
		t.background(t.pruneOwn, func() {
			t.isInSync = true
			t.beginSurvey(t.s.topology.Load())
		})
	case top.now.Sub(t.began) > top.timing.failureDelay():
		t.restart()
	}
}

// yieldsTo reports whether a stale leaseholder tells its source that it has all changes, because it has no room for them, or some keys
// cannot be fetched. The source then becomes ready, gets the shard from the placement, and can serve the other keys.
func (t *tenure) yieldsTo(f *follower) bool {
	if t.phase != phaseFetching || t.mayLackData {
		return false
	}
	if errors.Is(f.problem, errNoRoom) {
		return true
	}
	hasWaited := t.s.node.Now().Sub(t.surveyedSince) > t.s.timing.surveyPatience()
	return hasWaited && f.isPulled && len(f.lackingKeys()) > 0
}

// gatherLatecomers also merges the in-sync replicas that respond after the survey. Once the first epoch is offered, that
// takes another epoch, and so is only done for a replica that may have confirmed changes that the others lack.
func (t *tenure) gatherLatecomers() {
	for _, f := range t.followers {
		isLatecomer := f.role == roleIdle && t.hasShownCurrent(f)
		isWanted := t.set.epoch == epoch{} || t.mayBeAhead(f.member.ID)
		if isLatecomer && isWanted {
			t.set.state = epochDue
			f.isCurrent = true
			t.pull(phaseGathering, []*follower{f})
		}
	}
}

// finishGathering begins to send the merged entries back, once all sources have sent theirs.
func (t *tenure) finishGathering(top *topology) {
	switch {
	case !t.hasPulled(): // the transfers are still running
	case t.isInSync:
		for _, f := range t.followers {
			if f.role == roleSource {
				f.role = roleFilling
			}
		}
		t.phase = phaseRecording
	case !t.lacksKeys(): // no replica was in sync, so the merged one counts as that, and will overwrite the others
		t.isInSync = true
		t.beginSurvey(top)
	}
}
