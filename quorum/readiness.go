package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/voters"
)

// This file tells the node what to wait for, so that a rolling restart never costs the quorum its majority. A starting
// member is ready only when the votes are where they should be (need), and a stopping voter waits until its vote has
// moved (succession).
//
// A member predicts the Raft leader's choice of voters from what the members publish, with the same rule.

// electionIntervals is the number of probe intervals that the running members get to found a group or to elect a Raft
// leader. After that, the group counts as not working, and starts and stops no longer wait for it.
const electionIntervals = 10

// withFreshAdverts calls f under mu, after reading what the members have published since the last tick.
func (g *Group) withFreshAdverts(f func()) {
	g.do(func() {
		g.adverts.update(g.node.View())
		g.noteGossip(g.adverts.group(g.id()))
		f()
	})
}

// need is the quorum's readiness check. It names what the member still waits for, or returns the zero value if it is
// ready.
func (g *Group) need() (need nodeapi.Need) {
	g.withFreshAdverts(func() {
		if g.isPinned() && !g.session.wasLeased { // it has brought data of the group, which the others may need
			g.isNewCandidate = false
		}
		obstacle := g.obstacleToJoining()
		switch {
		case g.standsAside():
			need = nodeapi.Need{Text: diagnosis.OfOldMembers(g.adverts.oldMembers).String(), IsEssential: true}
		case obstacle != "":
			need = nodeapi.Need{Text: obstacle + "; to see why, run: hearsay quorum status", IsEssential: true}
		// A file of another node ID that is no longer needed is set aside at the next tick, and the member then offers
		// its vote.
		case !g.isCandidacyPublished(), g.disk.otherNodeLog != nil && !g.mayNeedOtherNodeFile():
			need.Text = "the member has not offered its vote yet"
		case !g.hasGroup() && !g.isWorking() && g.mayGetCandidates():
			need = g.advertWait.Need(g.runtime.Host, g.node, "the member has not heard yet whether the others offer their votes")
		case !g.isWorking(): // ready: waiting could block the deployment that starts the missing voters
		case !g.holdings.hasLease:
			need.Text = "the member has no lease of the quorum yet"
		case g.offersVote() && g.areVotesMoving():
			need.Text = "the votes of the quorum have not moved to " + namesOf(g.expectedVoters()) + " yet"
		case g.isChangeOfVotersOpen():
			need.Text = "the change of the quorum's voters is not complete yet"
		case g.offersVote() && g.mayGetThreeVoters():
			need.Text = "the quorum has too few voters, and another member may be about to offer its vote"
		default:
			g.isNewCandidate = false
		}
	})
	return need
}

// hasNoVoteOnDisk reports, during the start, whether this member is a candidate that has never taken part in a group.
func (g *Group) hasNoVoteOnDisk() bool {
	return g.config.Expect > 0 && !g.log.Identity.IsBound && g.log.Last() == 0 && g.disk.otherNodeLog == nil
}

// obstacleToJoining returns why a new candidate cannot take part in a group on disk, or "". Such a member is none of the voters
// that the group lacks, so it helps nobody by being ready, and a deployment would go on to replace those voters.
func (g *Group) obstacleToJoining() string {
	if !g.isNewCandidate || !g.knowsGroupOnDisk() {
		return ""
	}
	hasJoined := g.disk.saved.IsBound || g.session.wasLeased && !g.isPersistent()
	switch {
	case g.disk.err != nil:
		return "the member is new, and cannot store its vote"
	case !hasJoined:
		return "the member is new, and has no lease of the quorum yet"
	}
	return ""
}

// knowsGroupOnDisk reports whether most voters of this member's group keep their votes on disk. Without a group, it reports whether
// another member may have one in its data directory.
func (g *Group) knowsGroupOnDisk() bool {
	if !g.hasGroup() {
		return g.adverts.mayHaveAbsentGroup()
	}
	persistent := slices.DeleteFunc(slices.Clone(g.session.voters), func(v quorumv1.Voter) bool { return !v.IsPersistent })
	return 2*len(persistent) > len(g.session.voters)
}

// mayGetThreeVoters reports whether the group has fewer voters than it is meant to have, while a member has not said whether it is a
// candidate. Members that start together hear of each other before they hear each other's offers.
func (g *Group) mayGetThreeVoters() bool {
	if len(g.session.voters) >= voters.Small || g.config.Expect < voters.Small {
		return false
	}
	return g.mayGetCandidates()
}

// mayGetCandidates reports whether a member has not said whether it is a candidate.
func (g *Group) mayGetCandidates() bool {
	for m := range g.node.View().Members() {
		if nodeapi.IsStaying(m) && !g.hasSaidWhetherItVotes(m.ID) {
			return true
		}
	}
	return false
}

// isChangeOfVotersOpen reports whether this member is listed as a voter, while an election could still need the former
// voters. The list appears when a change begins, but Raft needs both majorities until a voter knows that it has ended.
func (g *Group) isChangeOfVotersOpen() bool {
	r := g.replica
	if r == nil || !g.hasVote() {
		return false
	}
	if !r.isVoter(r.id) || len(r.conf.GetVotersOutgoing()) > 0 {
		return true
	}
	// The leader is the first to know. Its next round of heartbeats tells the others.
	return r.leader != nil && r.leader.confirmed.monotonic < r.leader.reconfiguredAt
}

// succession tells the node, during a Drain or Leave, how far the handover of this member's vote has come.
func (g *Group) succession() (state nodeapi.Succession, reason error) {
	g.withFreshAdverts(func() {
		waited := g.ago(g.departure.handoverAt)
		switch {
		case !g.hasVote():
			state = nodeapi.HandedOver
		case !g.isWorking(), g.standsAside(), g.departure.intent == quorumv1.IntentStay:
			state = nodeapi.Kept
		case g.areVotesMoving():
			state = nodeapi.Unfinished
			if waited > voteIntervals*max(g.session.interval, time.Second) {
				state = nodeapi.Failed
			}
			reason = fmt.Errorf("the votes have not moved to %s, so keep this member's data directory, and run: hearsay quorum status",
				namesOf(g.expectedVoters()))
		case g.mostVotersStay() && waited > g.interval:
			// After an interval, this member has heard of the voters that stop with it. The others are a majority, and can give
			// the vote to a new candidate later.
			state = nodeapi.Kept
		default:
			state = nodeapi.NoSuccessor
		}
		keepsVote := state == nodeapi.Kept || state == nodeapi.NoSuccessor
		if !keepsVote || g.departure.intent == quorumv1.IntentStay {
			return
		}
		if lost := g.lostSuccessors(); len(lost) > 0 {
			state, reason = nodeapi.Interrupted, nodeapi.Interruption("the vote", lost)
		}
	})
	return state, reason
}

// lostSuccessors returns the candidates that do not answer or cannot store, if the votes would have moved with them. They would
// not have if all are voters already, and too few to do without this member.
func (g *Group) lostSuccessors() []string {
	lost := slices.DeleteFunc(g.successors.Lost(), func(id string) bool {
		p := g.adverts.byMember[id]
		return p != nil && !g.stays(p)
	})
	others := 0
	for _, p := range byName(g.adverts.byMember) {
		m, _ := g.node.View().Get(p.member)
		switch {
		case p.member == g.node.ID() || slices.Contains(lost, p.member): // it is no successor, or is counted already
		case !g.stays(p) || !nodeapi.IsStaying(m) || !g.isCandidate(m): // it takes no vote
		case p.Replica == 0:
			lost = append(lost, p.member)
		default:
			others++
		}
	}
	lacksVote := func(id string) bool {
		return !slices.ContainsFunc(g.session.voters, func(v quorumv1.Voter) bool { return v.Member == id })
	}
	if others+len(lost) < voters.Small && !slices.ContainsFunc(lost, lacksVote) {
		return nil
	}
	return lost
}

// isCandidate reports whether a live member has started the quorum with settings that let it take this member's vote. It needs no
// mutex.
func (g *Group) isCandidate(m hearsay.Member) bool {
	state := g.adverts.states.Shared(m.ID, uint64(m.Generation))
	if state == nil || state.Presence == nil {
		return false
	}
	p := state.Presence
	canStore := p.IsPersistent || !g.isPersistent()
	return p.Expect > 0 && !g.adverts.isOld(p) && canStore
}

// runsOn reports whether m has started its quorum far enough to tell whether it can take a vote: it offers to vote, or
// never will.
func (g *Group) runsOn(m hearsay.Member) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.hasSaidWhetherItVotes(m.ID)
}

func (g *Group) hasSaidWhetherItVotes(member string) bool {
	p := g.adverts.byMember[member]
	// Replica is the Raft ID with which the member offers to vote. A member with Expect 0 never votes.
	return p != nil && (p.Replica != 0 || p.Expect == 0)
}

// isCandidacyPublished reports whether this member has published whether it offers to vote. It is also true if publishing
// fails, because waiting would not help then.
func (g *Group) isCandidacyPublished() bool {
	published := g.adverts.published
	isUpToDate := published != nil && published.Replica == g.candidateID()
	return isUpToDate || g.reporter.publishErr != nil
}

// hasVote reports whether this member is among the last known voters.
func (g *Group) hasVote() bool {
	return slices.Contains(raftIDs(g.session.voters), g.log.Identity.Replica)
}

// mostVotersStay reports whether a majority of the voters are running and not stopping.
func (g *Group) mostVotersStay() bool {
	present, _ := g.presentAndMissingVoters()
	staying := slices.DeleteFunc(present, func(v quorumv1.Voter) bool { return !g.stays(g.adverts.byReplica[v.Replica]) })
	return 2*len(staying) > len(g.session.voters)
}

// isWorking reports whether the group has a leader, or is about to get one.
func (g *Group) isWorking() bool {
	s := &g.session
	// The time counts from a leader's last response, or from when too few members were last running, whichever is later.
	return g.hasEnoughMembers() && g.ago(max(s.answeredAt, s.tooFewAt)) < electionIntervals*s.interval
}

// hasEnoughMembers reports whether the running members could found a group, or elect its leader.
func (g *Group) hasEnoughMembers() bool {
	if adverts := &g.adverts; !g.hasGroup() {
		canFound := len(adverts.candidates) > 0 && g.hasAllCandidates() && !g.isBlocked()
		return len(adverts.groups) > 0 || canFound
	}
	present, missing := g.presentAndMissingVoters()
	return len(present) > len(missing)
}

// watchMembers runs at each tick, and notes when too few members are running. So electionIntervals counts from when there
// are enough.
func (g *Group) watchMembers() {
	if !g.holdings.hasLease && !g.hasEnoughMembers() {
		g.session.tooFewAt = g.now.monotonic
	}
}

// areVotesMoving reports whether the Raft leader is expected to change the voters.
func (g *Group) areVotesMoving() bool {
	due := raftIDs(g.expectedVoters())
	present := raftIDs(g.session.voters)
	slices.Sort(due)
	slices.Sort(present)
	return !slices.Equal(due, present)
}

// expectedVoters returns the voters that the Raft leader will choose, if it reaches the candidates that this member sees.
// Among equally good candidates without a vote, the leader may choose others.
func (g *Group) expectedVoters() []quorumv1.Voter {
	isVoter := func(v quorumv1.Voter) bool { return slices.Contains(raftIDs(g.session.voters), v.Replica) }
	var healthy []quorumv1.Voter
	for _, p := range g.adverts.candidates {
		isEligible := isVoter(p.voter()) || !g.isSuspect(p)
		if g.stays(p) && isEligible {
			healthy = append(healthy, p.voter())
		}
	}
	slices.SortStableFunc(healthy, func(a, b quorumv1.Voter) int {
		return cmp.Or(prefer(a.IsPersistent, b.IsPersistent), prefer(isVoter(a), isVoter(b)))
	})
	// Reserves are the voters that are absent or stopping. They keep their votes if nobody can replace them.
	reserves := slices.DeleteFunc(slices.Clone(g.session.voters), func(v quorumv1.Voter) bool {
		return slices.Contains(raftIDs(healthy), v.Replica)
	})
	return chooseVoters(healthy, reserves)
}

// stays reports whether a member neither stops, nor belongs to another group.
func (g *Group) stays(p *peer) bool {
	if p.member == g.node.ID() {
		return g.departure.intent == quorumv1.IntentStay
	}
	isInOtherGroup := p.Charter != nil && p.Charter.Group != g.id()
	return !p.IsStopping && !isInOtherGroup
}

func (g *Group) isSuspect(p *peer) bool {
	m, _ := g.node.View().Get(p.member)
	return m.Status != hearsay.StatusUp && m.Status != hearsay.StatusJoining
}
