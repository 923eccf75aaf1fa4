package quorum

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// longSession is a separate session for one lock with a TTL (LeadOptions.TTL), whose lease is a "long lease". It serves a
// single call of the holder's function, and is never reused.
//
// To the lock table, it is just a process with a long probe interval. So every Raft leader respects the lease, and
// the other locks of the process expire as usual.
//
// The session asks for its long interval only after the grant, so a waiter that has crashed delays nobody for long.
// [locktable.Table] explains why that change is safe. What a session asks for is called its wishes.
type longSession struct {
	// group is the ID of the group in which the session began.
	group uint64
	// key is the random ID of the session.
	key  uint64
	name string
	// interval is the interval that makes a lease as long as the TTL.
	interval time.Duration

	// stage says how far the session has come, and determines its wishes.
	stage longStage
	// version rises with each change of the wishes. Responses to other versions are ignored.
	version uint64
	// changedAt is the monotonic time of the last such change.
	changedAt time.Duration
	// token is the fencing token of the lock, or 0 before the grant.
	token uint64
	// lease is nil except in stageHolding. The holder reads it without Group.mu.
	lease atomic.Pointer[lease]
	// abandonment is nil unless the lock is held for a client that has gone (ttl_stranded.go).
	abandonment *abandonment
}

// longStage is a step in the life of a longSession. A session never returns to stageHolding.
type longStage int

const (
	// stageWaiting means that the session asks for the lock, with the ordinary interval.
	stageWaiting longStage = iota
	// stageExtending means that the session has the grant, and waits until the table has its long interval.
	stageExtending
	// stageHolding means that the session has the lock and a long lease.
	stageHolding
	// stageLost means that the lease is over. The lock is not released yet, because the holder's function may still be
	// running.
	stageLost
	// stageReleasing means that the lock is no longer used or wanted, and that the Raft leader has yet to confirm that.
	stageReleasing
	// stageReleased means that the Raft leader has no lock for the session.
	stageReleased
)

// beginLongSession starts to ask for the lock name.
func (g *Group) beginLongSession(name string, ttl time.Duration) *longSession {
	s := &longSession{group: g.id(), key: g.newID(), name: name, interval: ttl / locktable.LeaseIntervals}
	g.holdings.longSessions = append(g.holdings.longSessions, s)
	g.advertiseLongLease(s)
	g.changeWishes(s, stageWaiting)
	return s
}

// changeWishes moves s to a stage that has other wishes, and causes a renewal that tells the Raft leader.
func (g *Group) changeWishes(s *longSession, stage longStage) {
	s.lease.Store(nil)
	s.stage = stage
	s.version++
	s.changedAt = g.now.monotonic
	g.session.isUrgent = true
}

// lose ends the lease. A session that has given up its lock stays at its stage.
func (s *longSession) lose() {
	s.lease.Store(nil)
	s.stage = max(s.stage, stageLost)
}

// renewLongSessions sends the renewals of the long sessions to the member target. It runs with each renewal of the
// process's main session (session.go), and so needs no timer and no search for the Raft leader.
func (g *Group) renewLongSessions(target string) {
	sentAt, interval := g.now, g.session.interval
	for _, s := range g.holdings.longSessions {
		last := s.lease.Load()
		isFresh := last != nil && g.now.since(last.from) < interval/2
		if isFresh || s.stage == stageLost {
			continue
		}
		request := &quorumv1.Renewal{Group: s.group, Session: s.key, Wishes: g.wishesOf(s), MayHaveExpired: s.stage != stageHolding}
		request.AbandonedFor = g.abandonedFor(s)
		g.node.Go(func() {
			response, err := g.callRenewal(target, interval, request)
			if err == nil {
				g.do(func() { g.handleLongLease(s, sentAt, request, response) })
			}
		})
	}
}

// wishesOf returns what s asks for at its present stage. A granted lock need not be asked for again: it stays until it is
// dropped.
func (g *Group) wishesOf(s *longSession) *quorumv1.Wishes {
	w := &quorumv1.Wishes{Version: s.version, Member: g.node.ID(), Period: microseconds(g.interval), Floor: g.holdings.floor}
	switch s.stage {
	case stageWaiting:
		w.Wants = []quorumv1.Want{{Name: s.name, Width: 1, Slots: locks.Bitmap{1}}}
	case stageExtending, stageHolding:
		w.Period = microseconds(s.interval)
	case stageReleasing, stageReleased:
		w.IsFinal = true
		w.Drops = []quorumv1.Grant{{Name: s.name, Slots: []uint32{0}, Token: s.token}}
	}
	return w
}

// handleLongLease advances s by the response to a renewal. The requests of a long session acknowledge no grant, so every
// response repeats the session's grant. A response without that token means that the session does not have the lock.
func (g *Group) handleLongLease(s *longSession, sentAt instant, request *quorumv1.Renewal, response *quorumv1.Lease) {
	isFromLeader := response.Outcome == quorumv1.OutcomePending || response.Outcome == quorumv1.OutcomeRenewed
	if !isFromLeader || request.Wishes.Version != s.version {
		return
	}
	var token uint64
	if len(response.Grants) > 0 {
		token = response.Grants[0].Token
		g.holdings.raiseFloor(token)
	}
	next := leaseOf(sentAt, response)
	switch s.stage {
	case stageWaiting:
		if token != 0 {
			s.token = token
			g.changeWishes(s, stageExtending)
		}
	case stageExtending:
		if token != s.token {
			s.lose()
		} else if response.SessionPeriod >= microseconds(s.interval) {
			s.stage = stageHolding
			s.lease.Store(next)
		}
	case stageHolding:
		remaining := s.lease.Load().remaining(g.now)
		if token != s.token || remaining == 0 {
			s.lose()
		} else if next.remaining(g.now) > remaining {
			s.lease.Store(next)
		}
		if response.IsFreed && s.abandonment != nil {
			g.node.Go(s.abandonment.release)
		}
	case stageReleasing, stageReleased:
		if token == 0 {
			s.stage = stageReleased
		} else if token != s.token { // the grant was on its way
			s.token = token
			g.changeWishes(s, stageReleasing)
		}
	}
}

// reviewLongSessions runs after each input. It marks the sessions whose lease or group is over as lost, and forgets
// finished sessions. It returns the monotonic time at which the next long lease ends, or never.
func (g *Group) reviewLongSessions() (next time.Duration) {
	h := &g.holdings
	next = never
	for _, s := range h.longSessions {
		remaining := s.lease.Load().remaining(g.now)
		switch {
		case g.hasLostGroup(s), s.stage == stageHolding && remaining == 0:
			s.lose()
		case s.stage == stageHolding:
			next = min(next, g.in(remaining))
		}
		if s.stage == stageLost {
			g.reviewName(s.name)
		}
	}
	h.longSessions = slices.DeleteFunc(h.longSessions, func(s *longSession) bool {
		// A session that gave up waiting stays for an interval, so that it can release a grant that was already proposed.
		mayGetGrant := s.token == 0 && g.ago(s.changedAt) < g.session.interval
		isFinished := s.stage == stageReleased && !mayGetGrant
		return isFinished || g.hasLostGroup(s)
	})
	return next
}

// hasLostGroup reports whether the member has left the group of s. A pending release is kept while the member has no
// group, because a restarted member without a log must first find its group again.
func (g *Group) hasLostGroup(s *longSession) bool {
	if s.stage == stageReleasing && !g.hasGroup() {
		return s.group == g.founding.endedGroup
	}
	return s.group != g.id()
}

// isReleasing reports whether the release of a long lease with a token is on its way.
func (h *holdings) isReleasing(token uint64) bool {
	return slices.ContainsFunc(h.longSessions, func(s *longSession) bool { return s.stage == stageReleasing && s.token == token })
}

// hasLongSession reports whether any long session is at one of the given stages.
func (h *holdings) hasLongSession(stages ...longStage) bool {
	return slices.ContainsFunc(h.longSessions, func(s *longSession) bool { return slices.Contains(stages, s.stage) })
}
