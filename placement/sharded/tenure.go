package sharded

import (
	"context"
	"slices"
	"strings"
	"time"
)

// tenure is this member's time as the leaseholder of one shard, from taking the shard to releasing or losing it. The
// leaseholder first gets the shard's data (see phase). It then runs requests, sends each change to the other replicas, its
// followers, and confirms the change to the client once they have it.
//
// A tenure is a state machine: after each event, shard.review takes the steps that have become possible. shard.mu protects
// the fields, and the caller of each method holds it, unless the method waits.
type tenure struct {
	s     *Service
	shard *shard
	// fence is the fencing token of the lease. It is not 0, and never changes.
	fence uint64
	began time.Time
	phase phase
	// takeover is the state of the phases before the tenure serves.
	takeover
	// set is the latest in-sync set that the tenure has proposed.
	set inSyncSet
	// ctx ends with the tenure.
	ctx    context.Context
	cancel context.CancelFunc
	// lapses is the count of gaps in the member's lease (topology.lapses) when the tenure began.
	lapses uint32

	// followers has the other owners and the other members with a replica, sorted by ID.
	followers []*follower
	// evicted has the former followers that the quorum still records as in sync. A later leaseholder may rely on them, so
	// nothing is confirmed until this list is empty.
	evicted []*follower
	// shortage says why there are too few replicas to confirm a change, or is empty.
	shortage string
	// awaitsDeployment is true if the shortage is that of a new service, which other members run without.
	awaitsDeployment bool
	shortSince       time.Time
	// underreplicatedSince is since when the in-sync set is smaller than Placement.Copies, or zero.
	underreplicatedSince time.Time

	// missing has the IDs of the members whose data the leaseholder lacks, as in phaseWaiting.
	missing []string
	// mayBeginWithoutData is true if an operator has allowed the tenure to serve without that data.
	mayBeginWithoutData bool
	// askedAt is when the waiting leaseholder has last asked the followers about their replicas again.
	askedAt time.Time
	// waitReason says why the leaseholder does not serve yet, if that is because other members may bring data. Otherwise it
	// is empty.
	waitReason string

	// confirmed is the number of the last confirmed change. It does not cover keys that could not be replicated (keyProblem).
	confirmed uint64
	// users is the number of admitted requests that have not ended. A handover waits for them.
	users int
	// waiters has the requests that wait for a confirmation.
	waiters []*waiter
	// feedID identifies the numbers of the shard's changes to the readers of a change feed. It is 0 until the first asks.
	feedID uint64
	// tombstoneHorizon is the cluster time, in microseconds, up to which all replicas are to forget their tombstones.
	tombstoneHorizon uint64
	// fallbackAt is when it replaces the versions that no replica can read, or zero while no key fails (repair_fallback.go).
	fallbackAt time.Time

	// movedSince is when the placement chose another member as the next leaseholder, or zero.
	movedSince time.Time
	// gaps counts how often movedSince was set. Service.All uses it to notice an interruption.
	gaps int
}

// phase is how far a leaseholder has come with a shard.
type phase uint8

// The phases in their usual order. A takeover skips those that it does not need.
const (
	// In phaseReading, the leaseholder waits for the quorum's record of the in-sync set.
	phaseReading phase = iota
	// In phaseSurveying, it asks the other members about their replicas.
	phaseSurveying
	// In phaseWaiting, it has found no replica on which it can rely, and must not serve without one.
	phaseWaiting
	// In phaseFetching, it overwrites its stale replica with one that is in sync.
	phaseFetching
	// In phasePruning, it deletes the keys that the in-sync replica lacks.
	phasePruning
	// In phaseGathering, it merges other replicas into its own.
	phaseGathering
	// In phaseRecording, it forms the first in-sync set of the tenure.
	phaseRecording
	// In phaseServing, it runs requests.
	phaseServing
)

func (t *tenure) isServing() bool { return t.phase == phaseServing }

// followPlacement begins, advances or ends the tenure of a shard, at each check. fence is the shard's fencing token from
// before the topology was read, or 0 if this member does not hold the shard.
func (sh *shard) followPlacement(fence uint64, top *topology) {
	if sh.isParked && sh.s.mayOwnShards(top) {
		// Advertise the data that was kept, so that the leaseholder updates it or has it dropped.
		sh.isParked = false
		sh.hasReplica = true
	}
	if sh.tenure != nil && sh.tenure.fence != fence {
		sh.endTenure()
	}
	if sh.tenure == nil && fence != 0 {
		sh.beginTenure(fence, top)
	}
	if t := sh.tenure; t != nil {
		t.follow(top)
	}
	sh.review()
}

func (sh *shard) beginTenure(fence uint64, top *topology) {
	t := &tenure{s: sh.s, shard: sh, fence: fence, began: top.now, lapses: top.lapses}
	t.ctx, t.cancel = context.WithCancel(sh.s.ctx)
	sh.tenure = t
	sh.adoptDoubts()
	sh.session = 0
	t.hearings = map[string]hearing{}
	t.read()
}

// restart ends a tenure, so that the next check begins another.
func (t *tenure) restart() {
	t.shard.endTenure()
	t.s.activity.touch(t.shard.number) // the caller may be the loop
	t.s.wake()
}

// yieldTenure ends this member's tenure, if it has one, before another member gets to change or take the replica. The lock can become
// valid again with the same fencing token, and the tenure must not continue then.
func (sh *shard) yieldTenure() {
	if sh.tenure != nil {
		sh.tenure.restart()
	}
}

// background calls do in a goroutine, without shard.mu, until it succeeds or the tenure ends. If the tenure still lasts after
// the success, it calls the function then with shard.mu held.
func (t *tenure) background(do func() error, then func()) {
	t.s.node.Go(func() {
		for do() != nil {
			if err := t.s.pause(t.ctx, maxRetryInterval, nil); err != nil {
				return
			}
		}
		sh := t.shard
		sh.mu.Lock()
		defer sh.mu.Unlock()
		if sh.tenure == t {
			then()
			sh.review()
		}
	})
}

// exclusively runs a function with exclusive access to the shard's data. It fails if the lease is invalid by then.
func (t *tenure) exclusively(do func() error) error {
	if err := t.shard.access.Acquire(t.ctx, t.s.node, exclusive); err != nil {
		return err
	}
	defer t.shard.access.Release(exclusive)
	if !t.hasLease() {
		return ErrMoved
	}
	return do()
}

// hasLease reports whether the tenure lasts, and no other member holds the shard. It needs no mutex.
func (t *tenure) hasLease() bool {
	return t.s.placement.Lease(t.shard.number) == t.fence && t.ctx.Err() == nil
}

// addFollower makes a member a follower, unless it is one.
func (t *tenure) addFollower(m *member) {
	at, isKnown := slices.BinarySearchFunc(t.followers, m.ID, func(f *follower, id string) int {
		return strings.Compare(f.member.ID, id)
	})
	if !isKnown {
		t.followers = slices.Insert(t.followers, at, t.newFollower(m))
	}
}

// endTenure stops the replication, and fails the requests that wait for a confirmation.
func (sh *shard) endTenure() {
	t := sh.tenure
	sh.tenure = nil
	for _, f := range t.followers {
		f.cancel()
	}
	t.cancel()
	t.failWaiters(ErrUnconfirmed)
	sh.s.confirmations.wake()
	sh.ReleaseSaved(t.confirmed, sh.Changes)
}

// nextReview returns a channel that the next review closes.
func (sh *shard) nextReview() <-chan struct{} {
	if sh.changed == nil {
		sh.changed = make(chan struct{})
	}
	return sh.changed
}

// review wakes the requests that wait for admission, and takes all steps that the tenure can take now: it advances the phase,
// confirms changes, hands the shard over, and starts to send to followers.
func (sh *shard) review() {
	if sh.changed != nil {
		close(sh.changed)
		sh.changed = nil
	}
	t, top := sh.tenure, sh.s.topology.Load()
	if t == nil {
		return
	}
	if sh.s.placement.Lease(sh.number) != t.fence {
		sh.endTenure()
		return
	}
	t.advance(top)
	if sh.tenure != t {
		return
	}
	if t.isServing() {
		t.confirm()
	}
	if t.tryHandOver(top) {
		return
	}
	for _, f := range t.followers {
		f.startSending(top)
	}
}

// follower returns the follower with an ID, or nil.
func (t *tenure) follower(id string) *follower {
	for _, f := range t.followers {
		if f.member.ID == id {
			return f
		}
	}
	return nil
}

// tryHandOver releases the shard if the placement wants another leaseholder (the first owner) and mayHandOver allows it. It
// reports whether the tenure has ended.
func (t *tenure) tryHandOver(top *topology) bool {
	s, sh := t.s, t.shard
	if t.follower(top.firstOwner(sh.number)) == nil {
		t.movedSince = time.Time{}
		return false
	}
	if t.movedSince.IsZero() {
		t.movedSince = top.now
		t.gaps++
	}
	if !t.mayHandOver(top) {
		return false
	}
	s.placement.Release(sh.number)
	sh.endTenure()
	return true
}
