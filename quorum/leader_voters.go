package quorum

import (
	"cmp"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/voters"
)

// The Raft leader keeps the right members voting, without an operator. At each tick it takes a census of the candidates,
// lets package voters choose a target set, and takes one step towards it. It judges a candidate by the renewals of its
// session, which show that the two can reach each other. Every change goes through Raft, so a wrong judgement can cost
// availability, but not safety.

const (
	// healthyIntervals is for how many probe intervals after its last direct renewal a voter still counts as healthy.
	healthyIntervals = 5
	// censusIntervals is for how many probe intervals a new leader of a small group waits to hear from all candidates.
	censusIntervals = 2
)

// census is what the leader knows of the candidates.
type census struct {
	// healthy has the candidates that renew directly and are not stopping, in the order of preference.
	healthy []quorumv1.Voter
	// unhealthyVoters has the voters that are not healthy but may return, in the order of preference.
	unhealthyVoters []quorumv1.Voter
	// renewsDirectly is true for the Raft IDs of the candidates whose renewals arrive on time, without a relay through another
	// voter.
	renewsDirectly map[uint64]bool
	// isRenewing is true for the Raft IDs of the candidates whose renewals arrive on time, with or without a relay.
	isRenewing map[uint64]bool
	// isComplete is true if every running candidate has renewed in this term.
	isComplete bool
}

// takeCensus classifies the candidates. It also drops the entries of l.removed that are done, or whose voter is running.
func (l *leader) takeCensus() census {
	// latest has the most recently renewed session of each Raft ID.
	r := l.r
	latest := map[uint64]*processState{}
	for _, key := range slices.Sorted(maps.Keys(l.processes)) { // a restart leaves two sessions for a while
		if c := l.processes[key]; latest[c.wishes.Replica] == nil || c.seenAt > latest[c.wishes.Replica].seenAt {
			latest[c.wishes.Replica] = c
		}
	}
	result := census{renewsDirectly: map[uint64]bool{}, isRenewing: map[uint64]bool{}, isComplete: true}
	isHealthy := map[uint64]bool{}
	for _, p := range l.g.adverts.candidates {
		c := latest[p.Replica]
		if c == nil {
			result.isComplete = false
			continue
		}
		result.renewsDirectly[p.Replica] = l.isRecent(c, c.directAt)
		result.isRenewing[p.Replica] = l.isRecent(c, c.seenAt)
		isVoterInGrace := r.isVoter(p.Replica) && l.g.ago(c.directAt) < healthyIntervals*l.intervalOf(c)
		isRunning := result.renewsDirectly[p.Replica] || isVoterInGrace
		if isRunning && c.wishes.Intent == quorumv1.IntentStay && !isHealthy[p.Replica] {
			result.healthy = append(result.healthy, p.voter())
			isHealthy[p.Replica] = true
		}
	}
	l.removed = slices.DeleteFunc(l.removed, func(id uint64) bool { return !r.isVoter(id) || result.isRenewing[id] })
	for _, v := range r.voters() {
		c := latest[v.Replica]
		hasLeft := c != nil && l.leavesForGood(c, len(result.healthy))
		isGone := hasLeft || slices.Contains(l.removed, v.Replica)
		if !isGone && !isHealthy[v.Replica] {
			result.unhealthyVoters = append(result.unhealthyVoters, v)
		}
	}
	// Prefer votes that outlast a restart, and then whatever needs the least change.
	slices.SortStableFunc(result.healthy, func(a, b quorumv1.Voter) int {
		return cmp.Or(prefer(a.IsPersistent, b.IsPersistent), prefer(a.Replica == r.id, b.Replica == r.id),
			prefer(r.isVoter(a.Replica), r.isVoter(b.Replica)), prefer(r.isVoterOrLearner(a.Replica), r.isVoterOrLearner(b.Replica)))
	})
	slices.SortStableFunc(result.unhealthyVoters, func(a, b quorumv1.Voter) int {
		return cmp.Or(prefer(a.Replica == r.id, b.Replica == r.id), prefer(result.renewsDirectly[a.Replica], result.renewsDirectly[b.Replica]))
	})
	return result
}

// leavesForGood reports whether a stopping voter is not expected back, given the number of healthy candidates. That is so
// if it retires, which gives up its log. It is also so if it leaves a cluster that is meant to have two candidates, and
// has two others. Such a cluster has a third only while a deployment starts a replacement early. If the third kept its
// vote, the next restart would stop the group.
func (l *leader) leavesForGood(c *processState, healthy int) bool {
	if c.wishes.Intent == quorumv1.IntentRetire {
		return true
	}
	isPairAgain := healthy == 2 && l.g.adverts.expect() == 2
	return c.wishes.Intent == quorumv1.IntentLeave && isPairAgain
}

// prefer sorts true before false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func (r *replica) isVoterOrLearner(id uint64) bool {
	return r.isVoter(id) || slices.Contains(r.conf.GetLearners(), id)
}

// chooseVoters is voters.Choose for the type quorumv1.Voter.
func chooseVoters(healthy, reserves []quorumv1.Voter) (chosen []quorumv1.Voter) {
	all := slices.Concat(healthy, reserves)
	candidates := make([]voters.Candidate, len(all))
	for i, v := range all {
		candidates[i] = voters.Candidate{Replica: v.Replica, Zone: v.Zone, IsPersistent: v.IsPersistent}
	}
	for _, id := range voters.Choose(candidates[:len(healthy)], candidates[len(healthy):]) {
		chosen = append(chosen, all[slices.IndexFunc(all, func(v quorumv1.Voter) bool { return v.Replica == id })])
	}
	return chosen
}

// bySeniority sorts all in place, so that the present voters keep their order, and new voters follow. Voters campaign in
// this order, so a change does not replace the voter to which the members of a large group keep a connection
// (large_standby.go).
func (r *replica) bySeniority(all []quorumv1.Voter) []quorumv1.Voter {
	order := raftIDs(slices.Concat(r.voters(), all))
	slices.SortFunc(all, func(a, b quorumv1.Voter) int { return slices.Index(order, a.Replica) - slices.Index(order, b.Replica) })
	return all
}

func raftIDs(all []quorumv1.Voter) (ids []uint64) {
	for _, v := range all {
		ids = append(ids, v.Replica)
	}
	return ids
}

// reconfigure takes the next step towards the voters that the group should have.
func (l *leader) reconfigure() {
	g := l.g
	r := l.r
	c := l.takeCensus()
	if len(c.healthy) >= g.awaitedCandidates() {
		l.hasMetCandidates = true
	}
	// A new leader first gives all candidates time to renew. In a large group it also waits if a voter is absent, because
	// the members are then busy with that voter's death.
	isAbsent := func(v quorumv1.Voter) bool { return !c.isRenewing[v.Replica] }
	isBusy := g.isLarge() && slices.ContainsFunc(c.unhealthyVoters, isAbsent)
	hasReasonToWait := !c.isComplete || isBusy
	isEarly := hasReasonToWait && g.ago(l.servingSince) < g.censusTime()
	// Raft has outgoing voters only while an earlier change of voters is incomplete.
	if isEarly || len(r.conf.GetVotersOutgoing()) > 0 || r.table.Phase == quorumv1.PhaseEnded {
		return
	}
	// If no voter will be left or can return, commit the end of the group, so that later candidates may found a new one.
	mayGoOn := func(v quorumv1.Voter) bool { return v.IsPersistent || c.renewsDirectly[v.Replica] || v.Replica == r.id }
	if len(c.healthy) == 0 && !slices.ContainsFunc(c.unhealthyVoters, mayGoOn) {
		l.propose(&quorumv1.Command{Phase: quorumv1.PhaseEnded})
		return
	}
	target := r.bySeniority(chooseVoters(c.healthy, c.unhealthyVoters))
	if successor := l.transferee(c, raftIDs(target)); successor != raft.None {
		r.raft.TransferLeader(successor)
		return
	}
	if l.tryStepTowardsVoters(c, target) {
		l.acknowledgeDepartures()
	}
}

// awaitedCandidates returns the number of candidates for which a group waits before its first grant. After the founding,
// operators can lower that number with Config.Expect, but not raise it.
func (g *Group) awaitedCandidates() int {
	expect := max(g.adverts.expect(), g.config.Expect)
	if c := g.log.Identity.Charter; c != nil {
		return min(expect, int(min(c.Expect, maxExpect)))
	}
	return expect
}

// transferee returns the voter that should take over the leadership, because this member is stopping or is not in target.
// It returns raft.None if there is no need, or no such voter.
func (l *leader) transferee(c census, target []uint64) uint64 {
	r := l.r
	if l.g.departure.intent == quorumv1.IntentStay && slices.Contains(target, r.id) {
		return raft.None
	}
	// The standby voter is the follower to which the members of a large group already have a connection.
	standbyFirst := func(a, b quorumv1.Voter) int {
		return prefer(a.Member == l.g.standby.voter, b.Member == l.g.standby.voter)
	}
	for _, v := range slices.SortedStableFunc(slices.Values(c.healthy), standbyFirst) {
		id := v.Replica
		staysVoter := r.isVoter(id) && slices.Contains(target, id)
		if id != r.id && staysVoter && c.renewsDirectly[id] {
			return id
		}
	}
	return raft.None
}

// tryStepTowardsVoters proposes the next change towards the voters in target, and reports whether none is needed. Each new voter
// first catches up as a learner, and then one joint change swaps all. That change waits until a majority of target is
// reachable, because the group could not commit anything otherwise.
func (l *leader) tryStepTowardsVoters(c census, target []quorumv1.Voter) (isReached bool) {
	r := l.r
	ids := raftIDs(target)
	var changes []*raftpb.ConfChangeSingle
	reachable, isCaughtUp := 0, true
	for _, id := range ids {
		switch {
		case !r.isVoterOrLearner(id):
			l.change(target, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddLearnerNode.Enum(), NodeId: &id})
			return false
		case !r.isVoter(id):
			changes = append(changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &id})
			if r.raft.Status().Progress[id].Match < r.snapshotIndex {
				isCaughtUp = false
			}
		}
		if c.renewsDirectly[id] {
			reachable++
		}
	}
	promotes := len(changes) > 0
	for _, id := range slices.Concat(r.conf.GetVoters(), r.conf.GetLearners()) {
		// A leader that removed itself would cause an election, which can outlast the leases. It hands over to a new voter first.
		mustHandOver := id == r.id && promotes
		if !slices.Contains(ids, id) && !mustHandOver {
			changes = append(changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &id})
		}
	}
	isOutdated := func(v quorumv1.Voter) bool { // a restart can change the zone, or Config.Ephemeral
		return !slices.ContainsFunc(r.table.Voters, func(known quorumv1.Voter) bool { return known.Equal(&v) })
	}
	switch {
	case len(changes) == 0 && slices.ContainsFunc(target, isOutdated):
		l.propose(&quorumv1.Command{Voters: target})
	case len(changes) > 0 && isCaughtUp && 2*reachable > len(ids):
		l.change(target, changes...)
	}
	return len(changes) == 0
}

// change proposes a configuration change to Raft. Raft knows only IDs, so the entry also carries a command with the names
// and zones of all voters and learners before and after the change.
func (l *leader) change(target []quorumv1.Voter, changes ...*raftpb.ConfChangeSingle) {
	command := quorumv1.Command{Voters: slices.Clone(target)}
	for _, v := range l.r.table.Voters {
		if l.r.isVoterOrLearner(v.Replica) && !slices.Contains(raftIDs(target), v.Replica) {
			command.Voters = append(command.Voters, v)
		}
	}
	// If Raft refuses, the next tick tries again.
	_ = l.r.raft.ProposeConfChange(&raftpb.ConfChangeV2{Changes: changes, Context: command.AppendTo(nil)})
}

// acknowledgeDepartures tells the processes that drain or leave that the voters need no further change.
func (l *leader) acknowledgeDepartures() {
	for _, s := range l.r.table.Sessions() {
		if c := l.processes[s.Key]; c != nil && c.acknowledgedIntent != c.wishes.Intent {
			c.acknowledgedIntent = c.wishes.Intent
			l.wake(s.Member)
		}
	}
}
