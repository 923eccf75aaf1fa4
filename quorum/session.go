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

// session is this process's registration with the group. All its locks belong to the session, and share one lease.
//
// The process renews the session with the Raft leader once per probe interval, and at once after a change. A renewal
// carries its wishes: the locks that it wants and has dropped, and whether it is stopping. The response has a lease, and
// any new grants. leader_renewal.go is the other side.
//
// Without a response, the process retries through other voters. Earlier requests stay in flight, so responses can arrive
// in any order. All times are monotonic.
type session struct {
	// key is the random ID of the session.
	key uint64
	// lastToken is the greatest token that the session has received. The leader sends only grants with greater tokens,
	// and repeated grants are ignored, so a late response cannot bring back a dropped lock.
	lastToken uint64
	// wishes has the latest wishes. It is replaced rather than changed, and has Version 0 before the first renewal. Its Wants
	// are only those that have changed since the version before; holdings.wants has all.
	wishes *quorumv1.Wishes
	// confirmed is the version of the wishes that the leader has. Renewals omit the wishes while it is the latest.
	confirmed uint64
	// isRelieved is true if the leader has said that this stopping member need not wait for a further change of voters.
	isRelieved bool
	// surplusSince is since when the leader has counted more locks for the session than this process has, or 0. See
	// takeLease.
	surplusSince time.Duration

	// leader is the node ID of the probable Raft leader, or "".
	leader string
	// term is the highest Raft term that a leader has published in its advert.
	term uint64
	// voters is the latest list of voters of which this member has heard.
	voters []quorumv1.Voter
	// votersIndex is the log index of that list, or 0 for the founders of the group.
	votersIndex uint64
	// saveAt is when voters will be written to the file, or 0 if that is not planned.
	saveAt time.Duration
	// interval is the time between renewals: the longer of this member's probe interval and the leader's.
	interval time.Duration
	// roundTrip is how long the last successful renewal took.
	roundTrip time.Duration

	// renewAt is the time of the next renewal or retry.
	renewAt time.Duration
	// inFlight is the latest request until its call ends, and then nil. Changes wait for it, so they share requests
	// however fast they come.
	inFlight *quorumv1.Renewal
	// attempts counts the requests since the last response of a leader.
	attempts int
	// isUrgent is true if the next renewal should not wait for renewAt, because one side has news.
	isUrgent bool
	// relay selects the voter to ask if the leader does not answer.
	relay int
	// answeredAt is when a leader last responded, or else the start of the session.
	answeredAt time.Duration
	// leasedAt is when a lease last arrived, or else the start of the session.
	leasedAt time.Duration
	// wasAnswered is true once a leader has responded.
	wasAnswered bool
	// wasLeased is true once a lease has arrived.
	wasLeased bool
	// tooFewAt is the last time at which too few members were running to elect a leader. See Group.isWorking.
	tooFewAt time.Duration
}

// lease is a time in which the group gives a session's locks to nobody else. It is immutable.
type lease struct {
	// from is when the request was sent. The leader counts from the request's arrival, so no delay in the network can
	// make the lease end later here than the leader assumes.
	from   instant
	length time.Duration
}

func leaseOf(sentAt instant, response *quorumv1.Lease) *lease {
	return &lease{sentAt, time.Duration(min(response.Duration, math.MaxUint32)) * time.Microsecond}
}

// remaining returns the rest of the lease, or 0 if it is over or l is nil.
func (l *lease) remaining(now instant) time.Duration {
	if l == nil {
		return 0
	}
	return max(l.length-now.since(l.from), 0)
}

// beginSession starts a new session, and so gives up all locks. The old session expires by itself.
func (g *Group) beginSession() {
	g.lease.Store(nil)
	g.holdings.forget()
	now := g.now.monotonic
	g.session = session{key: g.newID(), wishes: new(quorumv1.Wishes), interval: g.interval, answeredAt: now, leasedAt: now}
	if id := g.log.Identity; id.Charter != nil {
		g.session.voters = id.Charter.Founders
		g.session.noteVoters(id.Voters, id.VotersIndex)
	}
}

// sessionInterval returns session.interval to a caller that does not hold mu.
func (g *Group) sessionInterval() time.Duration {
	interval := g.interval
	g.do(func() { interval = g.session.interval })
	return interval
}

// noteVoters adopts a list of voters if it is newer than the known one.
func (s *session) noteVoters(voters []quorumv1.Voter, index uint64) {
	if index > s.votersIndex {
		s.voters = voters
		s.votersIndex = index
	}
}

// rememberVoters saves the latest voters, so that a member which restarts alone can say whom it misses.
func (g *Group) rememberVoters() {
	s, id := &g.session, &g.log.Identity
	if r := g.replica; r != nil && r.confIndex > s.votersIndex {
		s.noteVoters(r.voters(), r.confIndex)
	}
	if s.votersIndex <= id.VotersIndex || g.disk.isBusy {
		return
	}
	// Not all members should write at once.
	if s.saveAt == 0 {
		s.saveAt = g.in(g.spreadDelay())
	}
	if g.isDue(s.saveAt) {
		id.Voters = s.voters
		id.VotersIndex = s.votersIndex
		s.saveAt = 0
		g.saveWhole()
	}
}

// stepSession runs after each input, and sends a renewal if one is due. It returns the time at which it must run again.
func (g *Group) stepSession() (next time.Duration) {
	s := &g.session
	if !g.hasGroup() || g.standsAside() {
		return never
	}
	g.noteGossip(g.adverts.group(g.id()))
	hasNews := s.isUrgent || g.hasNewWishes()
	mayRenewEarly := hasNews && s.inFlight == nil && s.attempts == 0
	if !g.isDue(s.renewAt) && !mayRenewEarly {
		return s.renewAt
	}
	until, waits := g.postponeRenewal()
	if waits {
		return until
	}
	// Withdrawing the wants that were granted is not worth a renewal of its own.
	mayWithdraw := !s.isUrgent && len(g.holdings.stale) > 0
	if g.hasNewWishes() || mayWithdraw {
		g.updateWishes()
	}
	target := g.nextTarget()
	g.sendRenewal(target)
	g.renewLongSessions(target)
	return s.renewAt
}

// updateWishes makes the next version of the wishes.
func (g *Group) updateWishes() {
	s := &g.session
	wants, drops := g.holdings.takeWishes()
	s.wishes = &quorumv1.Wishes{
		Version:      s.wishes.Version + 1,
		Member:       g.node.ID(),
		Replica:      g.candidateID(),
		Intent:       g.departure.intent,
		Period:       microseconds(g.interval),
		Floor:        g.holdings.floor,
		Wants:        wants,
		Drops:        drops,
		EarlierDrops: g.holdings.earlierDrops,
	}
	s.isRelieved = false
}

// sendRenewal calls the member target in the background, and plans the retry. The Raft leader responds to itself at once.
func (g *Group) sendRenewal(target string) {
	s := &g.session
	sentAt, interval := g.now, s.interval
	request := &quorumv1.Renewal{Group: g.id(), Session: s.key, After: s.lastToken}
	request.MayHaveExpired = g.ago(s.leasedAt) > locktable.ExpiryIntervals*s.interval
	g.addWishes(request, target)
	s.attempts++
	s.isUrgent = false
	s.renewAt = g.in(g.retryDelay())
	if l, _ := g.route(request.Group, false); l != nil {
		s.inFlight = nil
		g.handleLease(g.node.ID(), sentAt, request, l.renew(request))
		g.mustStepAgain = true
		return
	}
	s.inFlight = request
	g.node.Go(func() {
		response, err := g.callRenewal(target, interval, request)
		g.do(func() {
			if s.inFlight == request {
				s.inFlight = nil
			}
			if err == nil {
				g.handleLease(target, sentAt, request, response)
			}
		})
	})
}

// addWishes adds to a request for the member target as much of the wishes as the leader may lack.
func (g *Group) addWishes(request *quorumv1.Renewal, target string) {
	s := &g.session
	// A retry or a relayed request may reach a new leader, which has no wishes yet.
	isSameLeader := s.attempts == 0 && target == s.leader
	switch {
	case isSameLeader && s.confirmed == s.wishes.Version: // it lacks nothing
	case isSameLeader && g.mayAmend():
		request.Amendment = s.wishes
	default:
		request.Wishes = new(*s.wishes)
		request.Wishes.Wants = byName(g.holdings.wants)
	}
}

// mayAmend reports whether to send only the wants that have changed. A leader that cannot use them responds with the version
// that it has, and then gets all.
func (g *Group) mayAmend() bool {
	s := &g.session
	hasVersionBefore := s.confirmed != 0 && s.confirmed == s.wishes.Version-1
	return hasVersionBefore && len(s.wishes.Wants) < len(g.holdings.wants)
}

// callRenewal makes the call, without mu. A request to this member itself bypasses the network.
func (g *Group) callRenewal(target string, interval time.Duration, request *quorumv1.Renewal) (*quorumv1.Lease, error) {
	if target == g.node.ID() {
		return g.handleRenewal(context.Background(), request)
	}
	return call(context.Background(), g, interval, renewMethod, target, request)
}

// hasNewWishes reports whether session.wishes is out of date.
func (g *Group) hasNewWishes() bool {
	w := g.session.wishes
	hasRoleChanged := w.Replica != g.candidateID() || w.Intent != g.departure.intent
	return w.Version == 0 || g.holdings.hasChanged || hasRoleChanged
}

// isAcknowledged reports whether the leader has all that the process wishes, and has released all that it has dropped.
func (g *Group) isAcknowledged() bool {
	// Each lock with a TTL has a long session (ttl_session.go). At these stages, that session waits for the leader.
	if g.holdings.hasLongSession(stageWaiting, stageExtending, stageReleasing) {
		return false
	}
	return !g.hasNewWishes() && g.session.confirmed == g.session.wishes.Version && len(g.holdings.drops) == 0
}

// noteGossip adopts the voters and the Raft leader that the members of the group publish. seen may be nil.
func (g *Group) noteGossip(seen *knownGroup) {
	s := &g.session
	if seen == nil {
		return
	}
	if w := seen.votersSource; w != nil {
		s.noteVoters(w.Voters, w.VotersIndex)
	}
	if l := seen.leader; l != nil && l.Term > s.term {
		s.term = l.Term
		if s.leader != l.member {
			s.wake(l.member)
			// All members of a large group hear of a new leader together, and must not all renew at once.
			if g.isThrottled() && s.wishes.Version > 0 {
				s.isUrgent = false
				s.renewAt = min(s.renewAt, g.in(s.interval))
			}
		}
	}
}

// relayAttempts is the number of attempts for which a session keeps to one relay, which is enough to outlast an election.
// Over QUIC, each further relay would cost a handshake just when all members need one with the new leader.
const relayAttempts = 2 * beatsPerInterval

// nextTarget returns the member to which the next renewal goes. That is the Raft leader. After a failure, it alternates
// between a voter that can relay the request and the leader.
func (g *Group) nextTarget() string {
	s := &g.session
	if r := g.replica; r != nil && r.hasLeader() {
		s.leader = r.memberOf(r.election.leader)
	}
	// Most members of a large group keep to the two voters to which they have connections (large_standby.go).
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
		if g.adverts.byReplica[v.Replica] != nil && v.Member != s.leader && v.Member != g.node.ID() {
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

// wake makes the session renew with the member leader as soon as possible.
func (s *session) wake(leader string) {
	if leader != s.leader {
		s.leader = leader
		s.confirmed = 0
		s.inFlight = nil
	}
	s.attempts = 0
	s.isUrgent = true
}

// handleLease handles the response of the member from to a renewal. If no leader was reached, it leaves the planned retry
// as it is.
func (g *Group) handleLease(from string, sentAt instant, request *quorumv1.Renewal, response *quorumv1.Lease) {
	s := &g.session
	if request.Session != s.key || g.refuses(cmp.Or(response.Leader, from)) {
		return
	}
	switch response.Outcome {
	case quorumv1.OutcomeEnded:
		g.endGroup()
	case quorumv1.OutcomeBehind:
		// The leader lacks a grant that this session has received. A deposed leader does so only for a moment, but a group on
		// restored disks does for good. So start again, but only once there is no lease to lose.
		if !g.holdings.hasLease {
			g.beginSession()
		}
	case quorumv1.OutcomePending, quorumv1.OutcomeRenewed:
		s.leader = cmp.Or(response.Leader, from)
		s.interval = max(g.interval, locktable.Interval(response.Period))
		s.answeredAt = g.now.monotonic
		s.wasAnswered = true
		s.roundTrip = g.ago(sentAt.monotonic)
		s.attempts = 0
		s.confirmed = response.Version
		if request.Amendment != nil && response.Version < request.Amendment.Version {
			s.confirmed = 0 // the leader has ignored the amendment, and would do so again
		}
		if s.inFlight == nil {
			s.renewAt = sentAt.monotonic + s.interval
		}
		isLatest := response.Version == s.wishes.Version
		hasSentAll := request.Wishes != nil && request.Wishes.Version == s.wishes.Version
		mustSendWishes := !isLatest && !hasSentAll
		if response.HasMore || mustSendWishes {
			s.isUrgent = true
		}
		s.isRelieved = isLatest && response.IsRelieved
		if response.Outcome == quorumv1.OutcomeRenewed {
			g.takeLease(sentAt, response)
		}
	}
}

// takeLease applies a successful renewal. It stores the lease last: readers take no mutex, and must never see the new
// lease together with the tokens of an expired session.
func (g *Group) takeLease(sentAt instant, response *quorumv1.Lease) {
	s, h := &g.session, &g.holdings
	// The session is new, or has expired and was opened again. Its earlier locks may have other holders by now.
	if response.FirstToken > s.lastToken {
		h.forget()
		s.lastToken = response.FirstToken
		h.firstToken = cmp.Or(h.firstToken, s.lastToken)
		h.raiseFloor(s.lastToken)
	}
	for _, grant := range response.Grants {
		if grant.Token > s.lastToken {
			s.lastToken = grant.Token
			h.take(grant)
		}
	}
	h.confirmDrops(response.Released)
	// After disks were restored, the table can have locks that this process has released long ago, and will never release
	// again. If such a surplus lasts, abandon the session, whose expiry then frees them.
	if !response.HasMore && response.Held > uint64(h.count) {
		s.surplusSince = cmp.Or(s.surplusSince, g.now.monotonic)
	} else {
		s.surplusSince = 0
	}
	if s.surplusSince != 0 && g.ago(s.surplusSince) > locktable.ExpiryIntervals*s.interval {
		g.beginSession()
		return
	}
	next := leaseOf(sentAt, response)
	if next.remaining(g.now) > g.lease.Load().remaining(g.now) {
		g.lease.Store(next)
	}
	s.leasedAt = g.now.monotonic
	s.wasLeased = true
	// From its first lease on, a persistent member is bound to its group, and joins no unrelated one (Group.prefers).
	if g.isPersistent() && !g.log.Identity.IsBound {
		g.log.Identity.IsBound = true
		g.saveWhole()
	}
}
