package quorum

import (
	"cmp"
	"context"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// route returns the leader if this member is it. Otherwise it returns the member to which it should relay a request, or "".
func (g *Group) route(group uint64, isRelayed bool) (own *leader, other string) {
	switch r := g.replica; {
	case r == nil || group != g.id():
	case r.leader.isCurrent():
		return r.leader, ""
	case !isRelayed && r.hasLeader() && r.election.leader != r.id:
		return nil, r.memberOf(r.election.leader)
	}
	return nil, ""
}

func (g *Group) handleRenewal(ctx context.Context, request *quorumv1.Renewal) (*quorumv1.Lease, error) {
	answer, relayTo, period := new(quorumv1.Lease), "", g.period
	g.do(func() {
		var l *leader
		l, relayTo = g.route(request.Group, request.IsRelayed)
		if l != nil {
			answer = l.renew(request)
		} else if request.Group == g.founding.ended {
			answer.Outcome = quorumv1.OutcomeEnded
		}
		period = g.session.period
	})
	if relayTo == "" {
		return answer, nil
	}
	relayed := *request
	relayed.IsRelayed = true
	answer, err := call(ctx, g, period, renewMethod, relayTo, &relayed)
	if err == nil {
		answer.Leader = relayTo
	}
	return answer, err
}

// renew answers from memory. What the request asks for is committed afterwards, and the process is then woken.
func (l *leader) renew(request *quorumv1.Renewal) *quorumv1.Lease {
	table := l.r.table
	s := table.Session(request.Session)
	answer := &quorumv1.Lease{Outcome: quorumv1.OutcomePending, Period: microseconds(l.g.period)}
	switch {
	case table.Phase == quorumv1.PhaseEnded:
		answer.Outcome = quorumv1.OutcomeEnded
		return answer
	case l.expiring[request.Session]:
		return new(quorumv1.Lease)
	case s != nil && request.After > s.LastToken:
		answer.Outcome = quorumv1.OutcomeBehind
		return answer
	}
	c := l.note(request)
	if (s == nil || request.MayHaveExpired) && l.awaitsVoter() {
		return new(quorumv1.Lease)
	}
	answer.Version = c.wishes.Version
	answer.IsRelieved = c.wishes.Intent != quorumv1.IntentStay && (c.relievedFor == c.wishes.Intent || !l.r.hasLog(c.wishes.Replica))
	if s == nil || table.Phase != quorumv1.PhaseGranting {
		return answer
	}
	answer.Outcome = quorumv1.OutcomeRenewed
	period := min(locktable.Period(s.Period), l.periodOf(c), cmp.Or(c.proposedPeriod, never))
	answer.Duration = microseconds(max(locktable.LeasePeriods*period-l.age(), 0))
	if request.After < s.FirstToken {
		answer.FirstToken = s.FirstToken
	}
	news := s.After(request.After)
	answer.Grants, answer.Held = firstPart(news), uint64(s.Held)
	answer.HasMore = len(answer.Grants) < len(news)
	if len(news) > 0 && l.g.version >= versionLongLeases {
		answer.SessionPeriod = microseconds(period)
	}
	for w := &c.wishes; len(w.Drops) > 0 && !table.Holds(w.Drops[0]); {
		w.Drops, w.EarlierDrops = w.Drops[1:], w.EarlierDrops+1
	}
	answer.Released = c.wishes.EarlierDrops
	return answer
}

// note records the time and the wishes of a request.
func (l *leader) note(request *quorumv1.Renewal) *client {
	c := l.clients[request.Session]
	if c == nil {
		c = &client{seenAt: longAgo, directAt: longAgo}
		l.clients[request.Session] = c
	}
	l.mustDispatch = l.mustDispatch || !l.isRecent(c, c.seenAt)
	c.seenAt = l.g.now.monotonic
	if !request.IsRelayed {
		c.directAt = c.seenAt
	}
	w := request.Wishes
	if w == nil || w.Version <= c.wishes.Version || !areValid(w) {
		return c
	}
	l.mustDispatch = true
	l.mustReconfigure = l.mustReconfigure || w.Intent != c.wishes.Intent
	knownDrops := c.wishes.EarlierDrops + uint64(len(c.wishes.Drops))
	c.wishes = *w
	c.wishes.Drops = slices.Clone(w.Drops)
	for i, drop := range w.Drops {
		c.wishes.Drops[i].Session = request.Session
		if w.EarlierDrops+uint64(i) >= knownDrops {
			delete(c.tickets, drop.Name) // it has had its turn
		}
	}
	tickets := make(map[string]uint64, len(w.Wants))
	for _, want := range w.Wants {
		l.tickets++
		tickets[want.Name] = cmp.Or(c.tickets[want.Name], l.tickets)
	}
	c.tickets = tickets
	return c
}

func areValid(w *quorumv1.Wishes) bool {
	return len(w.Member) <= locks.MaxNameBytes && w.Floor < locks.MaxToken && !slices.ContainsFunc(w.Wants, func(want quorumv1.Want) bool {
		return len(want.Name) > locks.MaxNameBytes || want.Width > locks.MaxSlots
	})
}
