package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// This file tells the node what a start and a stop must wait for. Both ask whether votes are about to move. A member works that
// out from its directory, by the leader's rule, so it needs nothing of a leader that runs an older release.

// electionPeriods is how long the running members get to found a group or to elect a leader, before it counts as not working.
const electionPeriods = 10

// look reads the latest adverts, and then calls a function under mu.
func (g *Group) look(at func()) {
	g.do(func() {
		g.directory.update(g.node.View())
		g.follow(g.directory.group(g.id()))
		at()
	})
}

// need returns what the member lacks before it is ready.
func (g *Group) need() (need nodecore.Need) {
	g.look(func() {
		switch {
		case !g.isAdvertised(), g.disk.foreign != nil && !g.mayNeedForeignFile():
			need.Text = "the member has not offered its vote yet"
		case !g.isWorking():
		case !g.holdings.hasLease:
			need.Text = "the member has no lease of the quorum yet"
		case g.candidacy() != 0 && g.areVotesMoving():
			need.Text = "the votes of the quorum have not moved to " + namesOf(g.dueVoters()) + " yet"
		}
	})
	return need
}

// succession returns what has become of the vote of a member that stops.
func (g *Group) succession() (state nodecore.Succession, reason error) {
	g.look(func() {
		waited := g.ago(g.departure.handoverAt)
		switch {
		case !g.hasVote():
			state = nodecore.HandedOver
		case !g.isWorking(), g.departure.intent == quorumv1.IntentStay:
			state = nodecore.Kept
		case g.areVotesMoving():
			state = nodecore.Unfinished
			if waited > votePeriods*max(g.session.period, time.Second) {
				state = nodecore.Failed
			}
			reason = fmt.Errorf("the votes have not moved to %s, so keep this member's data directory, and run: hearsay quorum status", namesOf(g.dueVoters()))
		case g.mostVotersStay() && waited > g.period: // by then it has heard of those that stop with it
			state = nodecore.Kept // they can give the vote to a newcomer later
		default:
			state = nodecore.NoSuccessor
		}
	})
	return state, reason
}

// runsOn reports whether a member has said if it can vote.
func (g *Group) runsOn(m hearsay.Member) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.directory.byMember[m.ID]
	return p != nil && (p.Replica != 0 || p.Expect == 0)
}

// isAdvertised reports whether the other members can see this one's candidacy, or never will.
func (g *Group) isAdvertised() bool {
	published := g.directory.published
	return g.reporter.advertErr != nil || published != nil && published.Replica == g.candidacy()
}

func (g *Group) hasVote() bool {
	return slices.Contains(replicasOf(g.session.voters), g.log.Identity.Replica)
}

func (g *Group) mostVotersStay() bool {
	present, _ := g.splitVoters()
	staying := slices.DeleteFunc(present, func(v quorumv1.Voter) bool { return !g.stays(g.directory.byReplica[v.Replica]) })
	return 2*len(staying) > len(g.session.voters)
}

// isWorking reports whether the group has a leader, or is about to get one.
func (g *Group) isWorking() bool {
	s := &g.session
	return g.hasEnoughMembers() && g.ago(max(s.answeredAt, s.tooFewAt)) < electionPeriods*s.period
}

// hasEnoughMembers reports whether the running members could found a group, or elect its leader.
func (g *Group) hasEnoughMembers() bool {
	if d := &g.directory; g.id() == 0 {
		canFound := len(d.candidates) > 0 && g.hasAllCandidates() && !g.isBlocked()
		return len(d.groups) > 0 || canFound
	}
	present, missing := g.splitVoters()
	return len(present) > len(missing)
}

// watchMembers lets the time for an election begin when enough members run.
func (g *Group) watchMembers() {
	if !g.holdings.hasLease && !g.hasEnoughMembers() {
		g.session.tooFewAt = g.now.monotonic
	}
}

func (g *Group) areVotesMoving() bool {
	due, present := replicasOf(g.dueVoters()), replicasOf(g.session.voters)
	slices.Sort(due)
	slices.Sort(present)
	return !slices.Equal(due, present)
}

// dueVoters returns the voters that the leader will choose, if it reaches the candidates that this member sees. Among equal
// candidates without a vote, it may choose others.
func (g *Group) dueVoters() []quorumv1.Voter {
	isVoter := func(v quorumv1.Voter) bool { return slices.Contains(replicasOf(g.session.voters), v.Replica) }
	var healthy []quorumv1.Voter
	for _, p := range g.directory.candidates {
		if g.stays(p) && (isVoter(p.voter()) || !g.isSuspect(p)) {
			healthy = append(healthy, p.voter())
		}
	}
	slices.SortStableFunc(healthy, func(a, b quorumv1.Voter) int {
		return cmp.Or(prefer(a.IsPersistent, b.IsPersistent), prefer(isVoter(a), isVoter(b)))
	})
	reserves := slices.DeleteFunc(slices.Clone(g.session.voters), func(v quorumv1.Voter) bool {
		return slices.Contains(replicasOf(healthy), v.Replica)
	})
	return choose(healthy, reserves)
}

// stays reports whether a member neither stops, nor belongs to another group.
func (g *Group) stays(p *peer) bool {
	if p.member == g.node.ID() {
		return g.departure.intent == quorumv1.IntentStay
	}
	return !p.IsStopping && (p.Charter == nil || p.Charter.Group == g.id())
}

func (g *Group) isSuspect(p *peer) bool {
	m, _ := g.node.View().Get(p.member)
	return m.Status != hearsay.StatusUp && m.Status != hearsay.StatusJoining
}
