package quorum

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// Status describes the group. Without a leader, it has what this member knows.
type Status struct {
	State State `json:"state"`
	// Group is the ID of the group, or "" if the member has found none. Recoveries counts the calls of Recover that led to it.
	Group      string `json:"group"`
	Recoveries int    `json:"recoveries"`
	// Leader is the member that is the Raft leader, or "".
	Leader string `json:"leader"`
	// Voters is sorted by member.
	Voters []Voter `json:"voters"`
	// Candidates is the number of running members that may vote, and Sessions that of the processes that use the group.
	// Each call with a TTL adds a session.
	Candidates int `json:"candidates"`
	Sessions   int `json:"sessions"`
	// Locks has the names of Lead that have a leader, sorted, up to 1,000.
	Locks []Lock `json:"locks"`
	// Findings has the problems that this member sees, with their remedies.
	Findings []hearsay.Finding `json:"findings"`
}

// State says whether a group works.
type State string

// The states.
const (
	// StateForming: the group waits for its candidates, or for the leases of its predecessor to end.
	StateForming State = "forming"
	// StateReady: it grants locks.
	StateReady State = "ready"
	// StateNoLeader: this member reaches no leader.
	StateNoLeader State = "no_leader"
)

// Voter is a member that votes.
type Voter struct {
	Member string `json:"member"`
	Zone   string `json:"zone"`
	// Persistent reports whether the vote outlasts a clean stop.
	Persistent bool `json:"persistent"`
	// Present reports whether the member is running, and still has its vote.
	Present bool `json:"present"`
}

// Lock is a name of Lead with its leader.
type Lock struct {
	Name   string `json:"name"`
	Member string `json:"member"`
	Token  uint64 `json:"token"`
}

const maxListedLocks = 1000

// Status asks the leader about the group. It fails only after the end of the node.
func (g *Group) Status(ctx context.Context) (Status, error) {
	overview := g.inquire(ctx, "")
	s := Status{State: StateForming, Voters: []Voter{}, Locks: []Lock{}}
	g.do(func() {
		s.Candidates, s.Findings = len(g.directory.candidates), append([]hearsay.Finding{}, g.findings(0)...)
		if c := g.log.Identity.Charter; c != nil {
			s.Group, s.Recoveries = groupName(c.Group), int(c.Epoch)
		}
		if overview == nil {
			present, _ := g.splitVoters()
			overview = (&quorumv1.Overview{Voters: g.session.voters, Present: replicasOf(present)})
			if !g.isNew() {
				s.State = StateNoLeader
			}
		}
	})
	if err := g.err(); err != nil {
		return Status{}, err
	}
	s.Leader, s.Sessions = overview.Leader, int(overview.Sessions)
	if overview.Phase == quorumv1.PhaseGranting {
		s.State = StateReady
	}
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
	return s, nil
}

// inquire asks the leader, and returns nil if it reaches none. While the lease lasts, it waits for the end of an election.
func (g *Group) inquire(ctx context.Context, remove string) *quorumv1.Overview {
	for until := g.readClocks().monotonic + callPeriods*g.period; ; g.sleep(ctx, g.period/beatsPerPeriod) {
		overview := g.inquireOnce(ctx, quorumv1.Inquiry{Remove: remove})
		if overview != nil || ctx.Err() != nil || g.remaining() == 0 || g.readClocks().monotonic > until {
			return overview
		}
	}
}

// inquireOnce goes through other voters if the leader does not answer.
func (g *Group) inquireOnce(ctx context.Context, inquiry quorumv1.Inquiry) *quorumv1.Overview {
	var targets []string
	var own *quorumv1.Overview
	request, period := &inquiry, g.period
	g.do(func() {
		request.Group, period = g.id(), g.session.period
		if l, _ := g.route(g.id(), false); l != nil {
			own = l.answer(request)
		} else if g.id() != 0 && g.node.Joined() {
			targets = g.targets()
		}
	})
	if len(targets) == 0 {
		return own
	}
	if overview, err := call(ctx, g, period/2, inquireMethod, targets[0], request); err == nil && overview.Leader != "" {
		return overview
	}
	ctx, cancel := g.node.WithTimeout(ctx, callPeriods*period)
	defer cancel()
	answers, _ := inquireMethod.CallEach(ctx, g.node, targets, request) // one answer is enough
	for _, a := range answers {
		if a.Err == nil && a.Response.Leader != "" {
			return a.Response
		}
	}
	return nil
}

func (g *Group) handleInquiry(ctx context.Context, request *quorumv1.Inquiry) (overview *quorumv1.Overview, err error) {
	relayTo, period := "", g.period
	g.do(func() {
		var l *leader
		l, relayTo = g.route(request.Group, request.IsRelayed)
		if l != nil {
			overview = l.answer(request)
		}
		period = g.session.period
	})
	if relayTo == "" {
		return overview, nil
	}
	request.IsRelayed = true
	return call(ctx, g, period, inquireMethod, relayTo, request)
}

func (l *leader) answer(request *quorumv1.Inquiry) *quorumv1.Overview {
	l.remove(request.Remove)
	table, c := l.r.table, l.takeCensus()
	o := &quorumv1.Overview{Leader: l.g.node.ID(), Phase: table.Phase, Voters: l.r.voters(), Sessions: uint32(len(table.Sessions()))}
	o.PredecessorWait = microseconds(l.predecessorWait())
	for _, v := range o.Voters {
		if c.present[v.Replica] || v.Replica == l.r.id {
			o.Present = append(o.Present, v.Replica)
		}
	}
	for _, s := range table.Sessions() {
		for _, grant := range s.Grants {
			name, isLead := strings.CutPrefix(grant.Name, leadPrefix)
			if isLead && (request.Lock == "" || request.Lock == grant.Name) {
				o.Holders = append(o.Holders, quorumv1.Holder{Name: name, Member: s.Member, Token: grant.Token})
			}
		}
	}
	slices.SortFunc(o.Holders, func(a, b quorumv1.Holder) int { return cmp.Compare(a.Name, b.Name) })
	o.Holders = o.Holders[:min(len(o.Holders), maxListedLocks)]
	return o
}
