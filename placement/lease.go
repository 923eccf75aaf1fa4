package placement

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/discard"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// releaseDelay is the time from a release to the review that gives up the lock. Releases within it share one review.
const releaseDelay = time.Millisecond

// lease decides which shards this member holds, while the Table only says which it should hold. Each shard is a lock, for which
// its first owner asks. The quorum grants a lock to one process at a time, so a wrong table can delay a takeover, but never makes
// a second holder.
//
// A lease works in reviews. A review is one pass that compares the table with the shards held, acquires and gives up
// shards, and publishes the result. Every event that may matter causes one.
//
// "Fence" is short for fencing token. Shards.mu protects the fields that change, except for taken.
type lease struct {
	s *Shards
	// service is the session of this process with the quorum.
	service locks.Service
	// locks has one lock for each shard, with the shard's number as its slot.
	locks locks.Set
	// guard can forbid holding shards, whatever the quorum grants.
	guard *guard
	// taken has the token of each shard in held, and 0 for all others. A token is valid only while the lock still has it:
	// see fence.
	taken []atomic.Uint64
	// held has the shards whose locks this member had and wanted in the latest review. Only setFence changes held and
	// taken.
	held locks.Bitmap
	// onChange tells package sharded of each change of taken. Without that package, it does nothing.
	onChange func(shard int)
	// table is the table from which owned was computed.
	table *Table
	// owned has the shards whose first owner is this member.
	owned locks.Bitmap
	// promises has the shards whose locks are kept because of Shards.Promise.
	promises promises
	// session decides whether this member offers to own shards.
	session session
	// greatestFence is above all tokens that this member has held. It is published, so that the tokens of a rival (see guard)
	// exceed them.
	greatestFence uint64
	// isExclusive becomes true with the first lease, and is false while guard bars the member. It is published, and keeps
	// rivals from holding shards.
	isExclusive bool
	// hasHeldChanged is true if taken has changed since the last call of publishChanges.
	hasHeldChanged bool
	// isReviewDue is true while the timer of release runs.
	isReviewDue bool
}

// openLease opens the locks of the placement, and marks the placement as waiting for its session. It asks for no
// lock yet.
func openLease(s *Shards) (*lease, error) {
	service := locks.Of(s.config.Quorum)
	shards := s.config.Shards
	set, err := service.Open(discard.PlacementPrefix+s.config.Name, shards)
	if err != nil {
		return nil, fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	s.awaitsSession.Store(true)
	return &lease{
		s:             s,
		service:       service,
		locks:         set,
		guard:         newGuard(s),
		taken:         make([]atomic.Uint64, shards),
		held:          locks.NewBitmap(shards),
		onChange:      func(int) {},
		owned:         locks.NewBitmap(shards),
		promises:      newPromises(shards),
		session:       session{state: sessionNone},
		greatestFence: uint64(max(s.node.Now().UnixMilli(), 1)), // so the published entry has its full size from the start
	}, nil
}

// watch starts a review after each grant, and after the lease of the session has begun or ended.
func (q *lease) watch(ctx context.Context) {
	s := q.s
	for s.node.WaitSignal(ctx, q.locks.Changed()) == nil {
		s.mu.Lock()
		q.review()
		s.wake()
		s.mu.Unlock()
	}
}

// fence returns the token of a shard that this member holds at this instant, or 0. It does not allocate, and needs no mutex.
func (q *lease) fence(shard int) uint64 {
	if fence := q.taken[shard].Load(); fence != 0 && fence == q.locks.Token(shard) {
		return fence
	}
	return 0
}

// isValid reports whether the session has a lease at this instant. It needs no mutex.
func (q *lease) isValid() bool { return q.service.Remaining() > 0 }

// reviewAfter waits for d in the background, and then calls do and review under Shards.mu.
func (q *lease) reviewAfter(d time.Duration, do func()) {
	q.s.node.After(d, func() {
		q.s.mu.Lock()
		defer q.s.mu.Unlock()
		do()
		q.review()
	})
}

// review acquires and gives up shards.
func (q *lease) review() {
	s := q.s
	if s.isClosed {
		return
	}
	if t := s.Table(); t != q.table {
		q.table = t
		t.firstOwnedBy(s.self, q.owned)
	}
	wanted := q.owned
	// Package sharded keeps a shard that has moved until it has finished the shard's requests and calls Release.
	if s.isSharded {
		wanted = slices.Clone(wanted)
		wanted.Union(q.held)
	}
	hasHadLease := q.isExclusive || q.canHold()
	isExclusive := hasHadLease && !q.guard.isBarred()
	if !isExclusive {
		wanted = locks.NewBitmap(s.config.Shards)
	}
	if isExclusive != q.isExclusive {
		q.isExclusive = isExclusive
		s.isUnpublished = true
	}
	q.locks.RaiseFloor(q.guard.greatestFence)
	q.requestLocks(wanted)
	q.publishChanges()
}

// requestLocks holds the wanted shards whose locks have been granted, asks for the locks of the other wanted shards, and
// gives up the rest, unless they are promised.
func (q *lease) requestLocks(wanted locks.Bitmap) {
	for shard := range q.held.All() {
		if !wanted.Has(shard) {
			q.setFence(shard, 0)
		}
	}
	for shard := range wanted.All() {
		q.setFence(shard, q.locks.Token(shard))
	}
	asked := slices.Clone(wanted)
	q.keepPromises(asked)
	q.locks.Want(asked)
}

// publishChanges tells the other members, the service and the node what a review has changed.
func (q *lease) publishChanges() {
	s := q.s
	q.reviewSession()
	if s.isUnpublished {
		s.isUnpublished = s.publish() != nil // after an error, the next review tries again
	}
	if q.hasHeldChanged {
		q.hasHeldChanged = false
		s.replace(s.Table()) // wakes loops over Tables
	}
	s.report()
}

// setFence records that this member holds shard with the token fence or, if fence is 0, that it does not hold shard.
func (q *lease) setFence(shard int, fence uint64) {
	previous := q.taken[shard].Swap(fence)
	if previous == fence {
		return
	}
	q.hasHeldChanged = true
	q.onChange(shard)
	if fence == 0 {
		q.held.Remove(shard)
		return
	}
	q.held.Add(shard)
	if fence >= q.greatestFence {
		q.greatestFence = fence + 1 // a rival may use the published token itself
		q.s.isUnpublished = true
	}
}

// release stops holding a shard that review has kept for package sharded.
func (q *lease) release(shard int) {
	q.setFence(shard, 0)
	if !q.isReviewDue {
		q.isReviewDue = true
		q.reviewAfter(releaseDelay, func() { q.isReviewDue = false })
	}
}

// describe adds what other members must know about the lease to the entry that this member publishes.
func (q *lease) describe(p *hearsayv1.PlacementSettings) {
	p.Stage = hearsayv1.PlacementStageQuorum
	p.Session = q.session.state
	p.Exclusive = q.isExclusive
	p.Fence = q.greatestFence
	p.MissesGossip, p.MissesQuorum = q.guard.missed()
}
