package quorum

import (
	"cmp"
	"context"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// This file is the receiving side of a renewal, which session.go sends. A renewal carries the wishes of a process:
// the locks that it wants, and the locks that it has dropped. The Raft leader responds with a lease, and with the grants
// that the process has not seen. A follower relays the request, so a process keeps its lease if only its link to the
// leader fails.

// route decides who handles a request for the group with the given ID. It returns own if this member is the Raft leader
// and may speak for the group, other if the request should be relayed to that member, and otherwise neither. A request is
// relayed only once.
func (g *Group) route(group uint64, isRelayed bool) (own *leader, other string) {
	switch r := g.replica; {
	case r == nil || group != g.id() || g.standsAside(): // this member runs no Raft for that group
	case r.leader.isCurrent():
		return r.leader, ""
	case !isRelayed && r.hasLeader() && r.election.leader != r.id:
		return nil, r.memberOf(r.election.leader)
	}
	return nil, ""
}

// handleRenewal is the handler of renewMethod. An empty response means that no Raft leader can serve the request at
// present.
func (g *Group) handleRenewal(ctx context.Context, request *quorumv1.Renewal) (*quorumv1.Lease, error) {
	response := new(quorumv1.Lease)
	relayTo := ""
	interval := g.interval
	g.do(func() {
		if slices.Contains(g.adverts.oldMembers, hearsay.CallerID(ctx)) {
			return
		}
		var l *leader
		l, relayTo = g.route(request.Group, request.IsRelayed)
		if l != nil {
			response = l.renew(request)
		} else if request.Group == g.founding.endedGroup {
			response.Outcome = quorumv1.OutcomeEnded
		}
		interval = g.session.interval
	})
	if relayTo == "" {
		return response, nil
	}
	relayed := *request
	relayed.IsRelayed = true
	response, err := call(ctx, g, interval, renewMethod, relayTo, &relayed)
	if err == nil {
		response.Leader = relayTo
	}
	return response, err
}

// renew responds to a renewal from the committed table, without a write. What the request asks for is committed
// afterwards (leader_commands.go), and the process is then told to renew again. The caller has checked isCurrent.
func (l *leader) renew(request *quorumv1.Renewal) *quorumv1.Lease {
	table := l.r.table
	s := table.Session(request.Session)
	response := &quorumv1.Lease{Outcome: quorumv1.OutcomePending, Period: microseconds(l.g.interval)}
	switch {
	case table.Phase == quorumv1.PhaseEnded:
		response.Outcome = quorumv1.OutcomeEnded
		return response
	case l.expiring[request.Session]:
		// The expiry may be committed at any moment and free the locks, so the session must get no further lease.
		return new(quorumv1.Lease)
	case s != nil && request.After > s.LastToken:
		// The process has seen a grant that this table lacks. A lease would cover a lock that is free here.
		response.Outcome = quorumv1.OutcomeBehind
		return response
	}
	c := l.noteRenewal(request)
	response.IsFreed = l.noteAbandonment(c, request)
	// After an outage, a voter that has not responded yet may know that the session's locks have passed on
	// (raft_rollback.go).
	mayHaveLostLocks := s == nil || request.MayHaveExpired
	if mayHaveLostLocks && l.awaitsVoter() {
		return new(quorumv1.Lease)
	}
	response.Version = c.wishes.Version
	// A stopping process is relieved when it need not wait for a change of voters.
	areVotersSettled := c.acknowledgedIntent == c.wishes.Intent || !l.r.isVoterOrLearner(c.wishes.Replica)
	response.IsRelieved = c.wishes.Intent != quorumv1.IntentStay && areVotersSettled
	if s == nil || table.Phase != quorumv1.PhaseGranting {
		return response
	}
	response.Outcome = quorumv1.OutcomeRenewed
	// The lease must end before any leader can expire the session. So it uses the shortest interval that the table has or
	// is about to get, and is shortened by the time in which another leader may already have been elected.
	interval := min(locktable.Interval(s.Period), l.intervalOf(c), cmp.Or(c.proposedInterval, never))
	response.Duration = microseconds(max(locktable.LeaseIntervals*interval-l.age(), 0))
	// request.After is the last token that the process has received. If the session was opened later, the process must
	// forget the locks that it had before.
	if request.After < s.FirstToken {
		response.FirstToken = s.FirstToken
	}
	news := s.After(request.After)
	response.Grants = grantsThatFit(news)
	response.Held = uint64(s.Held)
	response.HasMore = len(response.Grants) < len(news)
	// The session of a lock with a TTL begins to hold only when SessionPeriod shows its long interval (ttl_session.go).
	if len(news) > 0 {
		response.SessionPeriod = microseconds(interval)
	}
	// Confirm the drops whose release is committed, in order, by their count.
	for w := &c.wishes; len(w.Drops) > 0 && !table.Holds(w.Drops[0]); {
		w.Drops = w.Drops[1:]
		w.EarlierDrops = w.EarlierDrops + 1
	}
	response.Released = c.wishes.EarlierDrops
	return response
}

// noteRenewal records the time of a renewal, and its wishes if they are newer than the known ones. It returns the
// sender's state.
func (l *leader) noteRenewal(request *quorumv1.Renewal) *processState {
	c := l.processes[request.Session]
	if c == nil {
		c = &processState{seenAt: longAgo, directAt: longAgo, beganAt: l.g.now.monotonic, wasNew: request.After == 0}
		l.processes[request.Session] = c
	}
	if !l.isRecent(c, c.seenAt) { // the process got no grants while it was silent
		l.mayNeedCommand = true
		l.queues.reconsider(request.Session)
	}
	c.seenAt = l.g.now.monotonic
	if request.After != 0 { // the session of a lock with a TTL acknowledges no token
		c.isOfProcess = true
	}
	if !request.IsRelayed {
		c.directAt = c.seenAt
	}
	if w := request.Wishes; w != nil && w.Version > c.wishes.Version && areValid(w) {
		l.noteWishes(request.Session, w)
		l.queues.keepOnly(request.Session, w.Wants)
	} else if l.canAmend(request.Session, request.Amendment) {
		l.noteWishes(request.Session, request.Amendment)
	}
	return c
}

// canAmend reports whether an amendment, which may be nil, applies to the wishes that the leader has of a session.
func (l *leader) canAmend(key uint64, w *quorumv1.Wishes) bool {
	if w == nil {
		return false
	}
	// No correct process wants more names, and amendments must not add up without a limit.
	hasRoom := len(l.queues.bySession[key]) <= maxWantBytes/wantOverhead
	return w.Version == l.processes[key].wishes.Version+1 && hasRoom && areValid(w)
}

// noteWishes adopts newer wishes of a session. The wants that they do not mention stay.
func (l *leader) noteWishes(key uint64, w *quorumv1.Wishes) {
	c := l.processes[key]
	l.mayNeedCommand = true
	if w.Intent != c.wishes.Intent {
		l.mustReconfigure = true
	}
	knownDrops := c.wishes.EarlierDrops + uint64(len(c.wishes.Drops))
	c.wishes = *w
	c.wishes.Wants = nil
	c.wishes.Drops = slices.Clone(w.Drops)
	for i, drop := range w.Drops {
		c.wishes.Drops[i].Session = key
		if w.EarlierDrops+uint64(i) >= knownDrops {
			l.queues.moveToEnd(key, drop.Name)
		}
	}
	for _, want := range w.Wants {
		l.queues.set(key, want)
	}
}

// areValid reports whether wishes from the network are within the limits of package locks.
func areValid(w *quorumv1.Wishes) bool {
	isTooLarge := func(want quorumv1.Want) bool {
		return len(want.Name) > locks.MaxNameBytes || want.Width > locks.MaxSlots
	}
	return len(w.Member) <= locks.MaxNameBytes && w.Floor < locks.MaxToken && !slices.ContainsFunc(w.Wants, isTooLarge)
}
