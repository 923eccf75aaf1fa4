package quorum

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// This file has Group.Status, and the call behind it: an inquiry, to which the Raft leader responds with an overview of
// the group. Remove, Recover, Free and LeadOptions.Try use that call too.

// Status describes the group. Without a leader, it has what this member knows.
type Status struct {
	// State says whether the group grants locks.
	State State `json:"state"`
	// Group is the ID of the group, or "" if the member has found none.
	Group string `json:"group"`
	// Recoveries counts the calls of Recover that led to this group.
	Recoveries int `json:"recoveries"`
	// Leader is the member that is the Raft leader, or "".
	Leader string `json:"leader"`
	// Voters is sorted by member.
	Voters []Voter `json:"voters"`
	// Candidates is the number of running members that may vote.
	Candidates int `json:"candidates"`
	// Sessions is the number of processes that use the group, plus one for each call of LeadWith with a TTL.
	Sessions int `json:"sessions"`
	// Locks has the names of Lead that have a leader, sorted, up to 1,000.
	Locks []Lock `json:"locks"`
	// Findings has the problems that this member sees, with their remedies.
	Findings []hearsay.Finding `json:"findings"`
}

// State says whether a group works.
type State string

// The states.
const (
	// StateForming means that the group waits for its candidates, or for the leases of an earlier group to end.
	StateForming State = "forming"
	// StateReady means that the group grants locks.
	StateReady State = "ready"
	// StateNoLeader means that this member reaches no Raft leader.
	StateNoLeader State = "no_leader"
)

// Voter is a member that votes.
type Voter struct {
	// Member is the node ID.
	Member string `json:"member"`
	// Zone is the member's zone.
	Zone string `json:"zone"`
	// Persistent reports whether the vote outlasts a clean stop.
	Persistent bool `json:"persistent"`
	// Present reports whether the member is running, and still has its vote.
	Present bool `json:"present"`
}

// Lock is a name of Lead with its leader.
type Lock struct {
	// Name is the name that was passed to Lead.
	Name string `json:"name"`
	// Member is the node ID of the holder.
	Member string `json:"member"`
	// Token is the holder's fencing token.
	Token uint64 `json:"token"`
}

const maxListedLocks = 1000

// Status asks the leader about the group. It fails only after the end of the node.
func (g *Group) Status(ctx context.Context) (Status, error) {
	s, _, err := g.status(ctx)
	return s, err
}

// status is Status, and also returns what the leader says about each element of Status.Locks.
func (g *Group) status(ctx context.Context) (Status, []quorumv1.Holder, error) {
	overview := g.inquire(ctx, quorumv1.Inquiry{})
	s := Status{State: StateForming, Voters: []Voter{}, Locks: []Lock{}}
	g.do(func() {
		s.Candidates = len(g.adverts.candidates)
		s.Findings = append([]hearsay.Finding{}, g.findings(0)...)
		if c := g.log.Identity.Charter; c != nil {
			s.Group = groupName(c.Group)
			s.Recoveries = int(c.Epoch)
		}
		if overview == nil {
			present, _ := g.presentAndMissingVoters()
			overview = &quorumv1.Overview{Voters: g.session.voters, Present: raftIDs(present)}
			if !g.isNew() {
				s.State = StateNoLeader
			}
		}
	})
	if err := g.err(); err != nil {
		return Status{}, nil, err
	}
	s.Leader = overview.Leader
	s.Sessions = int(overview.Sessions)
	if overview.Phase == quorumv1.PhaseGranting {
		s.State = StateReady
	}
	// Locks with a TTL are still waiting for the leases of an earlier group to end (ttl_predecessor.go).
	if overview.PredecessorWait > 0 {
		s.Findings = append(s.Findings, *g.predecessorFinding(overview))
	}
	for _, v := range overview.Voters {
		s.Voters = append(s.Voters, Voter{v.Member, v.Zone, v.IsPersistent, slices.Contains(overview.Present, v.Replica)})
	}
	slices.SortStableFunc(s.Voters, func(a, b Voter) int { return cmp.Compare(a.Member, b.Member) })
	for _, h := range overview.Holders {
		s.Locks = append(s.Locks, Lock{h.Name, h.Member, h.Token})
	}
	return s, overview.Holders, nil
}

// inquire returns the Raft leader's overview, or nil if it reaches no leader. While this member still has a lease, a
// failure probably means an election, so it retries for a moment.
func (g *Group) inquire(ctx context.Context, inquiry quorumv1.Inquiry) *quorumv1.Overview {
	until := g.readClocks().monotonic + callIntervals*g.interval
	for {
		overview := g.inquireOnce(ctx, inquiry)
		if overview != nil {
			return overview
		}
		if ctx.Err() != nil || g.remaining() == 0 || g.readClocks().monotonic > until {
			return nil
		}
		g.sleep(ctx, g.interval/beatsPerInterval)
	}
}

// inquireOnce asks the probable Raft leader and, if that fails, all running voters, which relay the inquiry. It returns
// nil if no leader responds.
func (g *Group) inquireOnce(ctx context.Context, inquiry quorumv1.Inquiry) *quorumv1.Overview {
	var targets []string
	var own *quorumv1.Overview
	request, interval := &inquiry, g.interval
	g.do(func() {
		request.Group = g.id()
		interval = g.session.interval
		if l, _ := g.route(g.id(), false); l != nil {
			own = l.serveInquiry(request)
		} else if g.hasGroup() && g.node.Joined() && !g.standsAside() {
			targets = g.targets()
		}
	})
	if len(targets) == 0 {
		return own
	}
	overview, err := call(ctx, g, interval/2, inquireMethod, targets[0], request)
	if err == nil && overview.Leader != "" {
		return overview
	}
	ctx, cancel := g.node.WithTimeout(ctx, callIntervals*interval)
	defer cancel()
	responses, _ := inquireMethod.CallEach(ctx, g.node, targets, request) // one answer is enough
	for _, a := range responses {
		if a.Err == nil && a.Response.Leader != "" {
			return a.Response
		}
	}
	return nil
}

// handleInquiry is the handler of inquireMethod. Its response is empty if this member knows no Raft leader.
func (g *Group) handleInquiry(ctx context.Context, request *quorumv1.Inquiry) (overview *quorumv1.Overview, err error) {
	relayTo, interval := "", g.interval
	g.do(func() {
		var l *leader
		l, relayTo = g.route(request.Group, request.IsRelayed)
		if l != nil {
			overview = l.serveInquiry(request)
		}
		interval = g.session.interval
	})
	if relayTo == "" {
		return overview, nil
	}
	request.IsRelayed = true
	return call(ctx, g, interval, inquireMethod, relayTo, request)
}

// serveInquiry notes the voter to remove and the lock to free, if the request has any, and returns the overview.
func (l *leader) serveInquiry(request *quorumv1.Inquiry) *quorumv1.Overview {
	l.remove(request.Remove)
	table := l.r.table
	c := l.takeCensus()
	o := &quorumv1.Overview{Leader: l.g.node.ID(), Phase: table.Phase, Voters: l.r.voters(), Sessions: uint32(len(table.Sessions()))}
	o.PredecessorWait = microseconds(l.predecessorWait())
	for _, v := range o.Voters {
		if c.isRenewing[v.Replica] || v.Replica == l.r.id {
			o.Present = append(o.Present, v.Replica)
		}
	}
	for _, s := range table.Sessions() {
		grants := s.Grants
		if request.Lock != "" {
			grants = s.With(table.Token(request.Lock, 0))
		}
		if request.Free != 0 {
			grants = s.With(request.Free)
		}
		listed := len(o.Holders)
		o.Holders = l.appendHolders(o.Holders, s, grants)
		if request.Free != 0 && len(o.Holders) > listed {
			l.free(s)
		}
	}
	slices.SortFunc(o.Holders, func(a, b quorumv1.Holder) int { return cmp.Compare(a.Name, b.Name) })
	o.Holders = o.Holders[:min(len(o.Holders), maxListedLocks)]
	return o
}

// appendHolders appends the holder of each lock of Lead among some grants of the session s.
func (l *leader) appendHolders(holders []quorumv1.Holder, s *locktable.Session, grants []quorumv1.Grant) []quorumv1.Holder {
	for _, grant := range grants {
		name, isLead := strings.CutPrefix(grant.Name, leadPrefix)
		if !isLead {
			continue
		}
		holders = append(holders, quorumv1.Holder{
			Name: name, Member: s.Member, Token: grant.Token, TimeLeft: microseconds(l.timeLeft(s)), IsStranded: l.isStranded(s),
		})
	}
	return holders
}
