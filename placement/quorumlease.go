package placement

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// lagPeriods is the number of probe intervals in hearsay.Contact.Lag. Handovers get the same time with either lease.
const lagPeriods = 3

// quorumLease is the lease of StageQuorum. Each shard is a lock, for which its first owner asks. The quorum grants a lock
// to one process at a time, so a wrong table can delay a takeover, but never makes a second holder.
type quorumLease struct {
	s       *Shards
	service locks.Service
	locks   locks.Set
	period  time.Duration
	begun   sync.Once
	// watching ends with the placement.
	watching     context.Context
	stopWatching context.CancelFunc
	// taken has the token of each shard in held, or 0.
	taken []atomic.Uint64
	held  bitset
	// owned has the shards whose first owner in table is this member.
	table *Table
	owned bitset
	// ended has the shards that this member has stopped holding within the last lagPeriods.
	ended    map[int]endedHold
	promises promises
	session  session
	// greatestFence is above all tokens that this member has held. It is published for members with the gossip lease.
	greatestFence uint64
	// isExclusive: this member may hold shards without the gossip lease.
	isExclusive bool
	// reviews is the number of reviews that are complete. needsExpiry: ended has a new entry since.
	reviews     int
	needsExpiry bool
	// hasHeldChanged: taken has changed since the last review.
	hasHeldChanged bool
}

// endedHold is a shard that the service can still release.
type endedHold struct {
	fence uint64
	// to is the successor, or empty if the service has not named one yet.
	to      string
	endedIn int
}

func openQuorumLease(s *Shards) (*quorumLease, error) {
	service, shards := locks.Of(s.config.Quorum), s.config.Shards
	set, err := service.Open("placement/"+s.config.Name, shards)
	if err != nil {
		return nil, fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	ctx, stop := context.WithCancel(context.Background())
	return &quorumLease{
		s: s, service: service, locks: set, period: s.runtime.ProbeInterval(), watching: ctx, stopWatching: stop,
		taken: make([]atomic.Uint64, shards), held: newBitset(shards), owned: newBitset(shards),
		ended: map[int]endedHold{}, promises: newPromises(shards),
		session:       session{state: sessionNone},
		greatestFence: clockFence(s.node.Now()), // so the published entry has its full size from the start
	}, nil
}

func (q *quorumLease) begin() { q.begun.Do(func() { q.s.node.Go(q.watch) }) }

// watch starts a review after each grant, and after the lease of the session has begun or ended.
func (q *quorumLease) watch() {
	s := q.s
	for s.node.WaitSignal(q.watching, q.locks.Changed()) == nil {
		s.mu.Lock()
		s.review()
		s.wake()
		s.mu.Unlock()
	}
}

func (q *quorumLease) fence(shard int) uint64 {
	if fence := q.taken[shard].Load(); fence != 0 && fence == q.locks.Token(shard) {
		return fence
	}
	return 0
}

func (q *quorumLease) hasMajority() bool { return q.service.Remaining() > 0 }

func (q *quorumLease) problem() string { return q.service.Problem() }

func (q *quorumLease) review() {
	s := q.s
	if t := s.Table(); t != q.table {
		q.table = t
		t.firstOwnedBy(s.self, q.owned)
	}
	wanted := q.owned
	if s.isSharded { // it finishes its requests, and then calls Release
		wanted = slices.Clone(wanted)
		for at := range wanted {
			wanted[at] |= q.held[at]
		}
	}
	isExclusive := !s.guard.isBarred() && (q.isExclusive || q.canHold())
	if !isExclusive {
		wanted = newBitset(s.config.Shards)
	}
	if isExclusive != q.isExclusive {
		q.isExclusive, s.isUnpublished = isExclusive, true
	}
	q.locks.RaiseFloor(s.guard.greatestFence)
	q.pursue(wanted)
	q.announce()
}

// pursue holds the wanted shards whose locks were granted, asks for the other wanted ones, and gives up the rest.
func (q *quorumLease) pursue(wanted bitset) {
	asked := newBitset(q.s.config.Shards)
	for at := range wanted {
		for shard := range shardsIn(at, q.held[at]&^wanted[at]) {
			q.endHold(shard)
		}
		for shard := range shardsIn(at, wanted[at]) {
			if isReleased := q.ended[shard].to != ""; !isReleased {
				asked.add(shard)
				q.setFence(shard, q.locks.Token(shard))
			}
		}
	}
	q.addKept(asked)
	q.locks.Want(asked.encode(q.s.config.Shards))
	q.scheduleExpiry()
}

// addKept adds the shards whose locks outlast the hold: promised ones and, with Config.Handover, those for which the
// service has yet to name a successor.
func (q *quorumLease) addKept(asked bitset) {
	for at := range asked {
		asked[at] |= q.promises.shards[at]
	}
	if q.s.handover == nil {
		return
	}
	for shard, e := range q.ended { // the order does not matter
		if e.to == "" {
			asked.add(shard)
		}
	}
}

// scheduleExpiry limits the time for the holds and promises that have ended since its last call.
func (q *quorumLease) scheduleExpiry() {
	q.reviews++
	review := q.reviews
	if q.promises.noteEnded(q.held, review) {
		q.s.reviewAfter(q.promises.lifetime, func() { q.promises.expire(review) })
	}
	if q.needsExpiry {
		q.needsExpiry = false
		q.s.reviewAfter(lagPeriods*q.period, func() {
			maps.DeleteFunc(q.ended, func(_ int, e endedHold) bool { return e.endedIn == review })
		})
	}
}

// announce tells the other members, the service and the node what a review has changed.
func (q *quorumLease) announce() {
	s := q.s
	q.reviewSession()
	if s.isUnpublished && s.publish() != nil {
		s.isUnpublished = true // the next review tries again
	}
	if q.hasHeldChanged {
		q.hasHeldChanged = false
		s.replace(s.Table()) // wakes loops over Tables
	}
	s.report()
}

// setFence holds a shard with a token, or stops holding it if that is 0.
func (q *quorumLease) setFence(shard int, fence uint64) {
	if q.taken[shard].Swap(fence) == fence {
		return
	}
	q.hasHeldChanged = true
	if fence == 0 {
		q.held.remove(shard)
		return
	}
	q.held.add(shard)
	delete(q.ended, shard)
	q.raiseFence(fence + 1) // the gossip lease may use the greatest published token itself
}

func (q *quorumLease) raiseFence(fence uint64) {
	if fence > q.greatestFence {
		q.greatestFence, q.s.isUnpublished = fence, true
	}
}

// endHold stops holding a shard, and keeps its token for Shards.Release.
func (q *quorumLease) endHold(shard int) {
	if fence := q.fence(shard); fence != 0 {
		q.ended[shard], q.needsExpiry = endedHold{fence: fence, endedIn: q.reviews + 1}, true
	}
	q.setFence(shard, 0)
}

func (q *quorumLease) release(shard int, to string) uint64 {
	if q.fence(shard) != 0 {
		q.endHold(shard)
	}
	e := q.ended[shard]
	if e.fence == 0 || e.to != "" && e.to != to {
		return 0
	}
	e.to = to
	q.ended[shard] = e
	q.s.reviewReleases()
	return e.fence
}

// take ends the pause after this member's own release, if the shard comes back. Otherwise there is no wait to skip: a first
// owner has asked for the lock already, and the quorum wakes it.
func (q *quorumLease) take(shard int, fence uint64) {
	if e, ok := q.ended[shard]; ok && fence > e.fence {
		delete(q.ended, shard)
		q.s.reviewReleases()
	}
}

func (q *quorumLease) promise(shard int) (fence uint64, d time.Duration) {
	d = min(q.service.Remaining(), q.period/2) // before the token, so that it is not the lease of a later session
	fence = q.fence(shard)
	if fence == 0 || d == 0 || q.promises.haveEnded {
		return 0, 0
	}
	q.promises.add(shard, d)
	return fence, d
}

func (q *quorumLease) endPromises() time.Duration { return q.promises.end() }

func (q *quorumLease) heldCount() int { return q.held.count() }

func (q *quorumLease) describe(p *hearsayv1.PlacementSettings) {
	p.Stage, p.Session, p.Exclusive = hearsayv1.PlacementStageQuorum, q.session.state, q.isExclusive
	p.Fence = max(p.Fence, q.greatestFence)
}

// resign lets the next owners ask for the locks now. The quorum drops them well before the leave is announced.
func (q *quorumLease) resign() {
	q.session.hasResigned = true
	q.s.review()
}

func (q *quorumLease) close() {
	q.stopWatching()
	q.locks.Close()
}
