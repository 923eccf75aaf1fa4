package sharded

import (
	"context"
	"slices"
	"strings"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// term is the time from the taking of a shard to its release or loss. shard.mu protects it.
type term struct {
	s     *Service
	shard *shard
	fence uint64
	began time.Time
	phase phase
	rules rules
	// ctx ends with the term.
	ctx    context.Context
	cancel context.CancelFunc
	// lapses is the Contact.Lapses of the whole term.
	lapses uint32
	// followers has the owners and the other members with a copy, sorted by ID.
	followers []*follower
	// evicted has the former followers on which a later holder may still rely. Nothing is confirmed until there are none.
	evicted []*follower
	// shortage says why there are too few replicas to confirm a change, or is empty. That is so since shortSince.
	shortage   string
	shortSince time.Time
	// underreplicatedSince is since when the in-sync set is smaller than Placement.Copies, or zero.
	underreplicatedSince time.Time
	// hasComplete: the holder has taken all entries of a complete copy.
	hasComplete bool
	// In phaseWaiting, it lacks the data of the members in missing. mayBegin: an operator has ended that. askedAt is when it has last
	// asked the others about their copies.
	mayBegin bool
	missing  []string
	askedAt  time.Time
	// doubt says why it does not serve yet although it has gathered: other members may be about to bring data.
	doubt string
	// confirmed is the last change that is confirmed, except for keys that have failed.
	confirmed uint64
	// users is the number of admitted requests that have not ended, and waiters has those that wait for a confirmation.
	users   int
	waiters []*waiter
	// horizon is the time up to which deletions are forgotten.
	horizon uint64
	// invalidSince is when the lease has become invalid, and movedSince when another member has become the first owner.
	invalidSince, movedSince time.Time
	// gaps counts the times at which one of the two has begun.
	gaps int
}

// phase is how far a holder has come with a shard.
type phase uint8

// Without a quorum, a holder only gathers, waits and serves.
const (
	// phaseReading: it asks the quorum for the in-sync set.
	phaseReading phase = iota
	// phaseSurveying: it asks the other members about their replicas.
	phaseSurveying
	// phaseWaiting: it has found no replica on which it can rely, and must not serve without one.
	phaseWaiting
	// phaseFetching: it overwrites its stale replica with a current one.
	phaseFetching
	// phasePruning: it deletes the keys that the current one lacks.
	phasePruning
	// phaseGathering: it merges its replica with others.
	phaseGathering
	// phaseRecording: it forms the first in-sync set of the term.
	phaseRecording
	// phaseServing: it runs requests.
	phaseServing
)

func (t *term) isServing() bool { return t.phase == phaseServing }

// rules decide which replicas are current. quorumRules have that on record, and gossipRules infer it from failure detection.
// The rest of a term moves the data.
type rules interface {
	// follow adds and removes followers after a change of the topology, and advance takes the next steps while the lease is valid.
	// Both can end the term.
	follow(*topology)
	advance(*topology)
	// work returns what a follower must be sent.
	work(*follower, *topology) work
	// opening returns the message that opens a session, and noteSession follows its answer.
	opening() *shardedv1.Sync
	noteSession(*follower)
	// sendsTo reports whether a follower gets the holder's entries, and seal completes a batch for it.
	sendsTo(*follower) bool
	seal(*follower, *batch)
	// reliesOn reports whether a later holder can take a follower's replica for current.
	reliesOn(*follower) bool
	// neededFollowers returns the number of sessions without which no change is confirmed.
	neededFollowers(*topology) int
	// mayPass reports whether the shard may go to the next first owner.
	mayPass(next *follower, top *topology) bool
	// mayForget reports whether the deletions up to a time may be forgotten.
	mayForget(horizon uint64) bool
}

// takeTimeout limits the message that passes a shard on. Later, the other member takes it anyway.
const takeTimeout = time.Second

// setTerm begins or ends the term of a shard. fence is its token from before the topology was read. The caller of each
// function with a term holds sh.mu, unless the function waits.
func (sh *shard) setTerm(fence uint64, top *topology) {
	if sh.term != nil && sh.term.fence != fence {
		sh.endTerm()
	}
	if sh.term == nil && fence != 0 {
		sh.beginTerm(fence, top)
	}
	if t := sh.term; t != nil {
		t.rules.follow(top)
	}
	sh.review()
}

func (sh *shard) beginTerm(fence uint64, top *topology) {
	t := &term{s: sh.s, shard: sh, fence: fence, began: top.now, lapses: top.lapses}
	t.ctx, t.cancel = context.WithCancel(sh.s.ctx)
	sh.term, sh.session = t, 0
	if sh.s.config.keepsSets() {
		t.rules = newQuorumRules(t)
	} else {
		t.rules = newGossipRules(t)
	}
}

// restart ends a term, so that the next check begins another.
func (t *term) restart() {
	t.shard.endTerm()
	t.s.wake()
}

// background runs a function that waits. If it succeeds within the term, then follows under shard.mu. Otherwise it is repeated.
func (t *term) background(do func() error, then func()) {
	t.s.node.Go(func() {
		for do() != nil {
			if t.s.pause(t.ctx, maxRetryInterval, nil) != nil {
				return
			}
		}
		sh := t.shard
		sh.mu.Lock()
		defer sh.mu.Unlock()
		if sh.term == t {
			then()
			sh.review()
		}
	})
}

// exclusively runs a function with exclusive access, unless the term is over by then.
func (t *term) exclusively(do func() error) error {
	if err := t.s.enter(t.ctx, &t.shard.access, exclusive); err != nil {
		return err
	}
	defer t.shard.access.leave(exclusive)
	if !t.hasLease() {
		return ErrMoved
	}
	return do()
}

// hasLease reports whether the term lasts, and no other member holds the shard. It needs no mutex.
func (t *term) hasLease() bool {
	fence, isValid := t.s.inside.Lease(t.shard.number)
	return fence == t.fence && isValid && t.ctx.Err() == nil
}

// addFollower returns the follower for a member, which may be a new one.
func (t *term) addFollower(m *member) *follower {
	at, isKnown := slices.BinarySearchFunc(t.followers, m.ID, func(f *follower, id string) int { return strings.Compare(f.member.ID, id) })
	if !isKnown {
		t.followers = slices.Insert(t.followers, at, t.newFollower(m))
	}
	return t.followers[at]
}

func (sh *shard) endTerm() {
	t := sh.term
	sh.term = nil
	for _, f := range t.followers {
		f.cancel()
	}
	t.cancel()
	t.failWaiters(ErrUnconfirmed)
	sh.releaseSaved(t.confirmed, sh.changes)
}

// review does what the state of a shard allows now.
func (sh *shard) review() {
	if sh.changed != nil {
		close(sh.changed)
		sh.changed = nil
	}
	t, top := sh.term, sh.s.topology.Load()
	if t == nil {
		return
	}
	fence, isValid := sh.s.inside.Lease(sh.number)
	switch {
	case fence != t.fence:
		sh.endTerm()
		return
	case !isValid:
		if t.invalidSince.IsZero() {
			t.invalidSince = top.now
			t.gaps++
		} else if top.now.Sub(t.invalidSince) > sh.s.timing.maxInvalid() {
			t.failWaiters(ErrUnconfirmed)
		}
		return
	}
	t.invalidSince = time.Time{}
	t.rules.advance(top)
	if sh.term != t {
		return
	}
	if t.isServing() {
		t.confirm(top)
	}
	if t.pass(top) {
		return
	}
	for _, f := range t.followers {
		f.tend(top)
	}
}

// follower returns the follower with an ID, or nil.
func (t *term) follower(id string) *follower {
	for _, f := range t.followers {
		if f.member.ID == id {
			return f
		}
	}
	return nil
}

// pass releases the shard if another member is its first owner, all requests have ended, and that member has the changes.
// It reports whether the term has ended.
func (t *term) pass(top *topology) bool {
	s, sh := t.s, t.shard
	next := t.follower(top.first(sh.number))
	if next == nil {
		t.movedSince = time.Time{}
		return false
	}
	if t.movedSince.IsZero() {
		t.movedSince = top.now
		t.gaps++
	}
	mayHang := s.config.keepsSets() && !top.isStoreUsable // its requests then end as after a loss of the lease
	if t.users > 0 && !mayHang || !t.rules.mayPass(next, top) {
		return false
	}
	fence := s.shards.Release(sh.number, next.member.ID)
	if still, _ := s.inside.Lease(sh.number); still == t.fence {
		return false // the lease has just ended
	}
	sh.endTerm()
	if fence != 0 { // else the other member takes the shard by itself
		m := &shardedv1.Sync{Shard: uint32(sh.number), Take: fence, Session: next.session, IsLast: t.isServing() && len(next.unsent.keys) == 0}
		to := next.member
		s.node.Go(func() { s.offer(sh, to, m) })
	}
	return true
}

// offer tells a member that a shard has been released to it.
func (s *Service) offer(sh *shard, to *member, m *shardedv1.Sync) {
	ctx, cancel := s.node.WithTimeout(context.WithoutCancel(s.ctx), takeTimeout)
	defer cancel()
	for {
		if _, err := s.peer(to).sync(ctx, sh, m, false); err == nil || s.pause(ctx, 5*retryInterval, nil) != nil {
			return
		}
	}
}
