package quorum

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// The versions of the protocol. Release 0.4 has version 1, and publishes none.
const (
	versionLongLeases = 2
	protocolVersion   = versionLongLeases
)

// longSession holds one lock with a long lease, once. To the table, it is a process with a long probe interval. So each leader
// respects the lease, also one of version 1, and the other locks of the process expire as usual.
//
// It asks for its long period only after the grant, so a waiter that has crashed delays nobody for long. [locktable.Table] explains
// why that change of period is safe.
type longSession struct {
	group, key uint64
	name       string
	period     time.Duration

	stage longStage
	// version is that of the wishes, which have last changed at changedAt.
	version   uint64
	changedAt time.Duration
	// token is 0 before the grant.
	token uint64
	// lease is nil except in stageHolding.
	lease atomic.Pointer[lease]
}

type longStage int

const (
	stageWaiting longStage = iota
	// stageExtending: it has the grant, and waits for the long period.
	stageExtending
	stageHolding
	// stageLost: the lease is over, but the work may not have stopped yet.
	stageLost
	stageReleasing
	stageReleased
)

func (g *Group) beginLongSession(name string, ttl time.Duration) *longSession {
	s := &longSession{group: g.id(), key: g.newID(), name: name, period: ttl / locktable.LeasePeriods}
	g.holdings.longSessions = append(g.holdings.longSessions, s)
	g.announceLongLease(s)
	g.changeWishes(s, stageWaiting)
	return s
}

// changeWishes enters a stage of which the leader must hear.
func (g *Group) changeWishes(s *longSession, stage longStage) {
	s.lease.Store(nil)
	s.stage = stage
	s.version++
	s.changedAt = g.now.monotonic
	g.session.isUrgent = true
}

func (s *longSession) lose() {
	s.lease.Store(nil)
	s.stage = stageLost
}

// checkVoterVersions returns an error if a running voter would not wait for a long lease after a recovery.
func (g *Group) checkVoterVersions() error {
	present, _ := g.splitVoters()
	old := slices.DeleteFunc(present, func(v quorumv1.Voter) bool { return g.directory.byReplica[v.Replica].Version >= versionLongLeases })
	if len(old) == 0 {
		return nil
	}
	return fmt.Errorf("quorum: these voters run hearsay 0.4, which is too old for a lock with a TTL: %s: upgrade them, or omit the TTL", namesOf(old))
}

// renewLongSessions accompanies each renewal of the process's own session, which finds the leader and sets the pace.
func (g *Group) renewLongSessions(target string) {
	sentAt, period := g.now, g.session.period
	for _, s := range g.holdings.longSessions {
		last := s.lease.Load()
		isFresh := last != nil && g.now.since(last.from) < period/2
		if isFresh || s.stage == stageLost {
			continue
		}
		request := &quorumv1.Renewal{Group: s.group, Session: s.key, Wishes: g.wishesOf(s), MayHaveExpired: s.stage != stageHolding}
		g.node.Go(func() {
			answer, err := g.callRenewal(target, period, request)
			if err == nil {
				g.do(func() { g.handleLongLease(s, sentAt, request, answer) })
			}
		})
	}
}

func (g *Group) wishesOf(s *longSession) *quorumv1.Wishes {
	w := &quorumv1.Wishes{Version: s.version, Member: g.node.ID(), Period: microseconds(g.period), Floor: g.holdings.floor}
	switch s.stage {
	case stageWaiting:
		w.Wants = []quorumv1.Want{{Name: s.name, Width: 1, Slots: locks.Bitmap{1}}}
	case stageExtending, stageHolding:
		w.Period = microseconds(s.period)
	case stageReleasing, stageReleased:
		w.IsFinal = true
		w.Drops = []quorumv1.Grant{{Name: s.name, Slots: []uint32{0}, Token: s.token}}
	}
	return w
}

// handleLongLease needs no earlier answer: the requests acknowledge no token, so each answer repeats the grant.
func (g *Group) handleLongLease(s *longSession, sentAt instant, request *quorumv1.Renewal, answer *quorumv1.Lease) {
	isFromLeader := answer.Outcome == quorumv1.OutcomePending || answer.Outcome == quorumv1.OutcomeRenewed
	if !isFromLeader || request.Wishes.Version != s.version {
		return
	}
	var token uint64
	if len(answer.Grants) > 0 {
		token = answer.Grants[0].Token
		g.holdings.raiseFloor(token)
	}
	next := leaseOf(sentAt, answer)
	switch s.stage {
	case stageWaiting:
		if token != 0 {
			s.token = token
			g.changeWishes(s, stageExtending)
		}
	case stageExtending:
		if token != s.token {
			s.lose()
		} else if answer.SessionPeriod >= microseconds(s.period) {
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
	case stageReleasing, stageReleased:
		if token == 0 {
			s.stage = stageReleased
		} else if token != s.token { // the grant was on its way
			s.token = token
			g.changeWishes(s, stageReleasing)
		}
	}
}

// reviewLongSessions ends those whose lease or group is over, and returns the end of the next lease.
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
	}
	h.longSessions = slices.DeleteFunc(h.longSessions, func(s *longSession) bool {
		mayGetGrant := s.token == 0 && g.ago(s.changedAt) < g.session.period
		return g.hasLostGroup(s) || s.stage == stageReleased && !mayGetGrant
	})
	return next
}

// hasLostGroup reports whether the group of a session is gone. A release waits while the member has none, as after a client's start.
func (g *Group) hasLostGroup(s *longSession) bool {
	if s.stage == stageReleasing && g.id() == 0 {
		return s.group == g.founding.ended
	}
	return s.group != g.id()
}

// isReleasing reports whether the release of a long lease with a token is on its way.
func (h *holdings) isReleasing(token uint64) bool {
	return slices.ContainsFunc(h.longSessions, func(s *longSession) bool { return s.stage == stageReleasing && s.token == token })
}

// hasLongSession reports whether one is in any of some stages.
func (h *holdings) hasLongSession(stages ...longStage) bool {
	return slices.ContainsFunc(h.longSessions, func(s *longSession) bool { return slices.Contains(stages, s.stage) })
}
