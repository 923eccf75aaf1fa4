package quorum

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
	"github.com/hearsay-gossip/hearsay/wire"
)

// session renews the lease of this process in each period, and at once after a change. Without an answer it tries again through
// other voters. An earlier request stays open meanwhile, so answers can arrive in any order.
type session struct {
	key uint64
	// after is the last token of the session that has arrived.
	after uint64
	// wishes is the latest version, and confirmed the version that the leader has.
	wishes    *quorumv1.Wishes
	confirmed uint64
	// isRelieved: the leader has handled the intent of wishes.
	isRelieved bool
	// surplusSince is since when the leader counts locks that this process has released, as after a restore of disks, or 0.
	surplusSince time.Duration

	// leader is the member that probably leads, and term the highest one that was published.
	leader string
	term   uint64
	// voters is the latest list that was published, with its index.
	voters      []quorumv1.Voter
	votersIndex uint64
	// saveAt is when the list goes to the file, or 0 if that is not planned.
	saveAt time.Duration
	// period is the longer one of this member's and the leader's.
	period    time.Duration
	roundTrip time.Duration

	renewAt time.Duration
	// open is the latest request until it ends. Only a timeout adds another, so changes share requests however fast they come.
	open *quorumv1.Renewal
	// attempts counts the requests since the last answer. isUrgent: the next one follows as soon as none is open.
	attempts int
	isUrgent bool
	// relay selects the voter to ask if the leader does not answer.
	relay int
	// answeredAt and leasedAt are the last times of a leader's answer and of a lease, or else the start of the session.
	answeredAt, leasedAt   time.Duration
	wasAnswered, wasLeased bool
	// tooFewAt is when too few members have last run for a leader.
	tooFewAt time.Duration
}

// lease is immutable.
type lease struct {
	from   instant
	length time.Duration
}

func leaseOf(sentAt instant, answer *quorumv1.Lease) *lease {
	return &lease{sentAt, time.Duration(min(answer.Duration, math.MaxUint32)) * time.Microsecond}
}

func (l *lease) remaining(now instant) time.Duration {
	if l == nil {
		return 0
	}
	return max(l.length-now.since(l.from), 0)
}

// beginSession gives up all locks. The old session expires by itself.
func (g *Group) beginSession() {
	g.lease.Store(nil)
	g.holdings.forget()
	now := g.now.monotonic
	g.session = session{key: g.newID(), wishes: new(quorumv1.Wishes), period: g.period, answeredAt: now, leasedAt: now}
	if id := g.log.Identity; id.Charter != nil {
		g.session.voters = id.Charter.Founders
		g.session.noteVoters(id.Voters, id.VotersIndex)
	}
}

func (s *session) noteVoters(voters []quorumv1.Voter, index uint64) {
	if index > s.votersIndex {
		s.voters, s.votersIndex = voters, index
	}
}

// rememberVoters saves the latest voters, so that a member which restarts alone can say whom it misses.
func (g *Group) rememberVoters() {
	s, id := &g.session, &g.log.Identity
	if r := g.replica; r != nil && r.confIndex > s.votersIndex {
		s.noteVoters(r.voters(), r.confIndex)
	}
	if s.votersIndex > id.VotersIndex && !g.disk.isBusy && g.maySaveVoters() {
		id.Voters, id.VotersIndex, s.saveAt = s.voters, s.votersIndex, 0
		g.saveWhole()
	}
}

// stepSession renews if that is due, and returns the time of its next call.
func (g *Group) stepSession() (next time.Duration) {
	s := &g.session
	if g.id() == 0 {
		return never
	}
	g.follow(g.directory.group(g.id()))
	if !g.isDue(s.renewAt) && (s.open != nil || s.attempts > 0 || !s.isUrgent && !g.hasNewWishes()) {
		return s.renewAt
	}
	if until, waits := g.postponeRenewal(); waits {
		return until
	}
	if g.hasNewWishes() {
		wants, drops := g.holdings.takeWishes()
		s.wishes = &quorumv1.Wishes{
			Version: s.wishes.Version + 1, Member: g.node.ID(), Replica: g.candidacy(), Intent: g.departure.intent,
			Period: microseconds(g.period), Floor: g.holdings.floor, Wants: wants, Drops: drops, EarlierDrops: g.holdings.earlierDrops,
		}
		s.isRelieved = false
	}
	target, sentAt, period := g.nextTarget(), g.now, s.period
	request := &quorumv1.Renewal{Group: g.id(), Session: s.key, After: s.after}
	request.MayHaveExpired = g.ago(s.leasedAt) > locktable.ExpiryPeriods*s.period
	if s.confirmed != s.wishes.Version || s.attempts > 0 || target != s.leader {
		request.Wishes = s.wishes
	}
	s.attempts, s.isUrgent = s.attempts+1, false
	s.renewAt = g.in(g.retryDelay())
	s.open = request
	g.node.Go(func() {
		answer, err := g.callRenewal(target, period, request)
		g.do(func() {
			if s.open == request {
				s.open = nil
			}
			if err == nil {
				g.handleLease(target, sentAt, request, answer)
			}
		})
	})
	g.renewLongSessions(target)
	return s.renewAt
}

func (g *Group) callRenewal(target string, period time.Duration, request *quorumv1.Renewal) (*quorumv1.Lease, error) {
	if target == g.node.ID() {
		return g.handleRenewal(context.Background(), request)
	}
	return call(context.Background(), g, period, renewMethod, target, request)
}

func (g *Group) hasNewWishes() bool {
	w := g.session.wishes
	return g.holdings.hasChanged || w.Version == 0 || w.Replica != g.candidacy() || w.Intent != g.departure.intent
}

// isAcknowledged reports whether the leader has all that the process wishes, and has released all that it has dropped.
func (g *Group) isAcknowledged() bool {
	if g.holdings.hasLongSession(stageWaiting, stageExtending, stageReleasing) {
		return false
	}
	return !g.hasNewWishes() && g.session.confirmed == g.session.wishes.Version && len(g.holdings.drops) == 0
}

// follow notes what the members of the group publish.
func (g *Group) follow(seen *sighting) {
	s := &g.session
	if seen == nil {
		return
	}
	if w := seen.witness; w != nil {
		s.noteVoters(w.Voters, w.VotersIndex)
	}
	if l := seen.leader; l != nil && l.Term > s.term {
		s.term = l.Term
		if s.leader != l.member {
			s.wake(l.member)
			if g.holdsBack() && s.wishes.Version > 0 { // all hear of it together
				s.isUrgent, s.renewAt = false, min(s.renewAt, g.in(s.period))
			}
		}
	}
}

// relayAttempts outlast an election. Over QUIC, each further relay would cost a handshake just when all members need one with the
// new leader.
const relayAttempts = 2 * beatsPerPeriod

// nextTarget returns the leader, and after a failure one other voter and the leader in turn.
func (g *Group) nextTarget() string {
	s := &g.session
	if r := g.replica; r != nil && r.hasLeader() {
		s.leader = r.memberOf(r.election.leader)
	}
	if target := g.standbyTarget(); target != "" {
		return target
	}
	if s.attempts == 0 && s.leader != "" {
		return s.leader
	}
	targets := g.targets()
	if s.attempts%relayAttempts == relayAttempts-1 {
		s.relay++
	}
	if s.attempts%2 == 0 || len(targets) == 1 {
		return targets[0]
	}
	return targets[1+s.relay%(len(targets)-1)]
}

// targets returns the probable leader, and the other running voters. Each session has its own order, which spreads the load.
func (g *Group) targets() []string {
	s := &g.session
	all := []string{cmp.Or(s.leader, g.node.ID())}
	for i := range s.voters {
		v := s.voters[(s.key+uint64(i))%uint64(len(s.voters))]
		if g.directory.byReplica[v.Replica] != nil && v.Member != s.leader && v.Member != g.node.ID() {
			all = append(all, v.Member)
		}
	}
	return all
}

func (g *Group) handleWake(ctx context.Context, group *wire.UInt64Value) (*wire.Empty, error) {
	g.do(func() {
		if group.Value == g.id() {
			g.session.wake(hearsay.CallerID(ctx))
		}
	})
	return nil, nil
}

func (s *session) wake(leader string) {
	if leader != s.leader {
		s.leader, s.confirmed, s.open = leader, 0, nil
	}
	s.attempts, s.isUrgent = 0, true
}

func (g *Group) handleLease(from string, sentAt instant, request *quorumv1.Renewal, answer *quorumv1.Lease) {
	s := &g.session
	if request.Session != s.key {
		return
	}
	switch answer.Outcome {
	case quorumv1.OutcomeEnded:
		g.endGroup()
	case quorumv1.OutcomeBehind: // a deposed leader is so for a moment, and a group on restored disks for good
		if !g.holdings.hasLease {
			g.beginSession()
		}
	case quorumv1.OutcomePending, quorumv1.OutcomeRenewed:
		s.leader, s.period = cmp.Or(answer.Leader, from), max(g.period, locktable.Period(answer.Period))
		s.answeredAt, s.wasAnswered, s.roundTrip = g.now.monotonic, true, g.ago(sentAt.monotonic)
		s.attempts, s.confirmed = 0, answer.Version
		if s.open == nil {
			s.renewAt = sentAt.monotonic + s.period
		}
		isLatest := answer.Version == s.wishes.Version
		s.isUrgent = s.isUrgent || answer.HasMore || !isLatest && request.Wishes != s.wishes
		s.isRelieved = isLatest && answer.IsRelieved
		if answer.Outcome == quorumv1.OutcomeRenewed {
			g.takeLease(sentAt, answer)
		}
	}
}

// takeLease takes the grants of an answer, and then its lease.
func (g *Group) takeLease(sentAt instant, answer *quorumv1.Lease) {
	s, h := &g.session, &g.holdings
	if answer.FirstToken > s.after { // the session had expired
		h.forget()
		s.after = answer.FirstToken
		h.firstToken = cmp.Or(h.firstToken, s.after)
		h.raiseFloor(s.after)
	}
	for _, grant := range answer.Grants {
		if grant.Token > s.after {
			s.after = grant.Token
			h.take(grant)
		}
	}
	h.settle(answer.Released)
	if !answer.HasMore && answer.Held > uint64(h.count) {
		s.surplusSince = cmp.Or(s.surplusSince, g.now.monotonic)
	} else {
		s.surplusSince = 0
	}
	if s.surplusSince != 0 && g.ago(s.surplusSince) > locktable.ExpiryPeriods*s.period {
		g.beginSession()
		return
	}
	next := leaseOf(sentAt, answer)
	if next.remaining(g.now) > g.lease.Load().remaining(g.now) {
		g.lease.Store(next)
	}
	s.leasedAt, s.wasLeased = g.now.monotonic, true
	if g.isPersistent() && !g.log.Identity.IsBound {
		g.log.Identity.IsBound = true
		g.saveWhole()
	}
}
