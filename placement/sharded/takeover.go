package sharded

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// takeover is how a holder with a quorum comes to a current replica.
type takeover struct {
	// charter is the group that has granted the lock. found is the set that earlier holders have left there, which is empty if
	// there were none.
	charter locks.Charter
	found   shardedv1.InSyncSet
	// floor is the epoch from which replicas count as current. With the zero epoch, none does.
	floor epoch
	// hasCurrent: the holder's own replica is current. mayLackData: it only counts as that, for want of a better one.
	hasCurrent, mayLackData bool
	// surveyedSince is the start of phaseSurveying.
	surveyedSince time.Time
}

// read starts to get the in-sync set, and to wait for the last functions of earlier terms and sessions.
func (r *quorumRules) read() {
	sh, last := r.shard, r.shard.recorded
	var found *shardedv1.InSyncSet
	var charter locks.Charter
	r.background(func() (err error) {
		// A leader of the quorum may lag behind what this member has recorded under the same token.
		charter, found = r.s.quorum.Charter(), last
		if last == nil || last.Epoch.Fence != r.fence || last.Epoch.Group != charter.Group {
			if found, err = r.readSet(); err != nil {
				return err
			}
		}
		return r.exclusively(func() error { sh.endOverwrite(); return nil })
	}, func() {
		r.charter, r.found, r.floor = charter, *found, epochOf(found.Epoch)
		r.beginSurvey(r.s.topology.Load())
	})
}

// beginSurvey replaces all followers, so that they are compared with the present state of the own replica.
func (r *quorumRules) beginSurvey(top *topology) {
	for _, f := range r.followers {
		f.cancel()
	}
	r.phase, r.followers, r.surveyedSince = phaseSurveying, nil, r.s.node.Now()
	r.addFollowers(top)
}

// isCurrent reports whether a replica with an epoch has all confirmed changes.
func (r *quorumRules) isCurrent(e epoch) bool {
	return r.floor != epoch{} && e.group == r.floor.group && !e.isBefore(r.floor)
}

// survey decides where the holder takes its entries from.
func (r *quorumRules) survey(top *topology) {
	var current []*follower
	isPatient, lacksAnswers, lacksSet := top.now.Sub(r.surveyedSince) < top.timing.surveyPatience(), false, false
	for _, f := range r.followers {
		if f.session != 0 && r.isCurrent(epochOf(f.state.Epoch)) {
			current = append(current, f)
		} else if f.session == 0 && r.needsSession(f, top) {
			lacksAnswers, lacksSet = true, lacksSet || r.floor == epoch{} || slices.Contains(r.found.Members, f.member.ID)
		}
	}
	isEqual := func(f *follower) bool { return f.state.IsEqual }
	r.hasCurrent = r.hasCurrent || r.isCurrent(r.shard.epoch) || slices.ContainsFunc(current, isEqual)
	r.doubt = ""
	switch {
	case lacksSet && isPatient: // the next set should not be smaller than necessary
	case r.hasCurrent:
		for _, f := range current {
			f.isCurrent = true
		}
		r.pull(phaseGathering, current)
	case len(current) > 0:
		source := current[r.s.newNumber()%uint64(len(current))] // the next attempt may take another
		r.pull(phaseFetching, []*follower{source})
		r.shard.beginOverwrite(source.scope)
	case lacksAnswers && isPatient:
	case r.mayGoOnWithoutCurrent(top, lacksAnswers):
		r.takeLatest(top)
	}
}

func (r *quorumRules) pull(phase phase, sources []*follower) {
	r.phase = phase
	for _, f := range sources {
		r.assign(f, roleSource)
	}
}

// mayGoOnWithoutCurrent reports whether the holder may use the replicas that it has found, although none is known to be current.
func (r *quorumRules) mayGoOnWithoutCurrent(top *topology, lacksAnswers bool) bool {
	r.phase, r.missing = phaseSurveying, r.found.Members
	mayLackData := r.found.Epoch != nil || !r.inferCompleteness(top)
	switch foreign := top.foreignMembers(); {
	case len(top.loading) > 0:
		r.doubt = top.doubtOfLoss()
	case r.found.Epoch == nil && len(foreign) > 0:
		r.doubt = "the Store of " + membersOr(foreign, "") + " is from another quorum"
	case r.s.binding.wouldOutdate(&r.found):
		r.doubt = membersOr(r.found.Members, "") + " stored it with another type: give each map its own Placement.Name"
	case mayLackData && r.waitsForData(top):
		r.phase = phaseWaiting
		if r.found.Epoch == nil && !r.hasLostSet() {
			r.surveyAgain(top.now)
		}
	case !lacksAnswers || r.mayBegin && top.now.Sub(r.askedAt) > top.timing.surveyPatience():
		r.mayLackData = mayLackData
		return true
	}
	return false
}

// waitsForData reports whether the holder must not serve without a current replica.
func (r *quorumRules) waitsForData(top *topology) bool {
	return r.s.config.WaitForData && !r.mayBegin && !r.hasEndedInStopOfAll(top)
}

// hasEndedInStopOfAll reports whether the recorded replicas were in memory, and a clean stop of all has discarded them.
func (r *quorumRules) hasEndedInStopOfAll(top *topology) bool {
	wasInMemory := r.found.StoredType == 0 && (r.s.isMap || r.s.disk == nil) // only a Map records that it is on disk
	if !wasInMemory || r.found.Epoch == nil {
		return false
	}
	if r.found.Epoch.Fence <= top.discarded {
		return true
	}
	// The voters have stopped first, and cannot know whether the others have followed. So each of them must show that.
	mayHaveReplica := func(id string) bool { return id != top.self && !r.hasAnswered(id) }
	return r.found.Epoch.Fence <= top.lastShutdown && !slices.ContainsFunc(r.found.Members, mayHaveReplica)
}

func (r *quorumRules) hasAnswered(id string) bool {
	return slices.ContainsFunc(r.followers, func(f *follower) bool { return f.member.ID == id && f.session != 0 })
}

// surveyAgain opens new sessions once a second, because the members may miss fewer others by now.
func (r *quorumRules) surveyAgain(now time.Time) {
	if now.Sub(r.askedAt) >= time.Second {
		r.askedAt = now
		for _, f := range r.followers {
			f.session = 0
		}
	}
}

// inferCompleteness reports whether the replicas that have answered have all data of a shard without an in-sync set. Either the
// shard is new, or its last holder had the gossip lease, and this one reasons in the same way. If the set was lost, nobody can tell.
func (r *quorumRules) inferCompleteness(top *topology) bool {
	sh := r.shard
	if r.hasLostSet() {
		return false
	}
	missing, hasReplica, hasComplete := r.s.absences.missingMembers(), len(sh.byKey) > 0 || sh.wasComplete, sh.isComplete(r.lapses)
	for _, f := range r.followers {
		missing = addSorted(missing, f.state.Missing...)
		if f.session != 0 {
			hasReplica, hasComplete = hasReplica || !f.isEmptyAndNew(), hasComplete || f.state.IsComplete
		}
	}
	r.missing = missing
	if r.found.Format == 0 && !top.hasPast() && !r.hasEntries() {
		return true
	}
	return hasComplete || len(missing) == 0 && (hasReplica || !r.s.absences.isEstablished())
}

// hasLostSet reports whether an earlier group may have had an in-sync set for the shard, while this one has nothing.
func (r *quorumRules) hasLostSet() bool {
	isEarlier := func(e epoch) bool { return e != epoch{} && e.group != r.charter.Group }
	hasEarlier := isEarlier(r.shard.epoch) || slices.ContainsFunc(r.followers, func(f *follower) bool { return isEarlier(epochOf(f.state.Epoch)) })
	return r.found.Format == 0 && (hasEarlier || r.charter.Group != r.charter.Lineage)
}

// hasEntries reports whether a replica that has answered is not empty.
func (r *quorumRules) hasEntries() bool {
	return len(r.shard.byKey) > 0 || slices.ContainsFunc(r.followers, func(f *follower) bool { return f.session != 0 && !f.state.IsEmpty })
}

// takeLatest makes the best of the replicas that have answered. If all have epochs, the latest ones count as current. Otherwise
// they are merged.
func (r *quorumRules) takeLatest(top *topology) {
	sh := r.shard
	answered := slices.DeleteFunc(slices.Clone(r.followers), func(f *follower) bool { return f.session == 0 })
	isVoided := r.found.Format != 0 && r.found.Epoch == nil
	latest, mustMerge := sh.epoch, isVoided || sh.epoch == epoch{} && len(sh.byKey) > 0
	for _, f := range answered {
		if e := epochOf(f.state.Epoch); latest.isBefore(e) {
			latest = e
		}
		mustMerge = mustMerge || f.state.Epoch == nil && !f.state.IsEmpty
	}
	if r.mayLackData {
		sh.applied.add(anyRequest, micros(sh.s.clock.now().latest), top.now)
	}
	r.phase, r.floor = phaseSurveying, latest
	switch {
	case !r.hasEntries():
		r.floor, r.hasCurrent, r.found.IsOriginal = epoch{}, true, r.found.IsOriginal || r.found.Format == 0
		r.phase = phaseGathering
	case mustMerge:
		r.floor = epoch{}
		r.pull(phaseGathering, answered)
	default:
		r.survey(top)
	}
}

// hasPulled reports whether all sources have sent their entries, apart from keys that fail.
func (r *quorumRules) hasPulled() bool {
	return !slices.ContainsFunc(r.followers, func(f *follower) bool { return f.role == roleSource && !f.isPulled })
}

func (r *quorumRules) finishFetching(top *topology) {
	switch {
	case !r.hasPulled():
	case !r.lacksKeys():
		r.phase = phasePruning
		r.background(r.pruneOwn, func() {
			r.hasCurrent = true
			r.beginSurvey(r.s.topology.Load())
		})
	case top.now.Sub(r.began) > top.timing.failureDelay():
		r.restart()
	}
}

// pruneOwn calls shard.prune until it is done.
func (r *quorumRules) pruneOwn() (err error) {
	for isDone := false; !isDone && err == nil; {
		err = r.exclusively(func() (err error) {
			isDone, err = r.shard.prune()
			return err
		})
	}
	return err
}

// gatherLatecomers also merges the current replicas that answer before the first epoch is offered. If the holder's own is from a
// recent backup, they have confirmed changes that it lacks.
func (r *quorumRules) gatherLatecomers() {
	for _, f := range r.followers {
		if r.set.epoch == (epoch{}) && f.role == roleIdle && f.session != 0 && r.isCurrent(epochOf(f.state.Epoch)) {
			f.isCurrent = true
			r.pull(phaseGathering, []*follower{f})
		}
	}
}

func (r *quorumRules) finishGathering(top *topology) {
	switch {
	case !r.hasPulled():
	case r.hasCurrent:
		for _, f := range r.followers {
			if f.role == roleSource {
				f.role = roleFilling
			}
		}
		r.phase = phaseRecording
	case !r.lacksKeys(): // it has merged all replicas, and will overwrite them with the result
		r.hasCurrent = true
		r.beginSurvey(top)
	}
}
