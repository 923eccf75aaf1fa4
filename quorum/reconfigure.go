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

const (
	// healthyPeriods after its last direct renewal, a voter is replaced.
	healthyPeriods = 5
	// censusPeriods is how long a new leader waits to hear from all candidates.
	censusPeriods = 2
)

// census is what the leader knows of the candidates.
type census struct {
	// healthy and reserves are the arguments of voters.Choose.
	healthy, reserves []quorumv1.Voter
	// answering has the Raft IDs of those that have missed no direct renewal. present also has those that need a relay.
	answering, present map[uint64]bool
	// isComplete: each running candidate has renewed in this term.
	isComplete bool
}

func (l *leader) takeCensus() census {
	r, latest := l.r, map[uint64]*client{}
	for _, key := range slices.Sorted(maps.Keys(l.clients)) { // a restart leaves two sessions for a while
		if c := l.clients[key]; latest[c.wishes.Replica] == nil || c.seenAt > latest[c.wishes.Replica].seenAt {
			latest[c.wishes.Replica] = c
		}
	}
	result, isHealthy := census{answering: map[uint64]bool{}, present: map[uint64]bool{}, isComplete: true}, map[uint64]bool{}
	for _, p := range l.g.directory.candidates {
		c := latest[p.Replica]
		if c == nil {
			result.isComplete = false
			continue
		}
		result.answering[p.Replica], result.present[p.Replica] = l.isRecent(c, c.directAt), l.isRecent(c, c.seenAt)
		isRunning := result.answering[p.Replica] || r.isVoter(p.Replica) && l.g.ago(c.directAt) < healthyPeriods*l.periodOf(c)
		if isRunning && c.wishes.Intent == quorumv1.IntentStay && !isHealthy[p.Replica] {
			result.healthy, isHealthy[p.Replica] = append(result.healthy, p.voter()), true
		}
	}
	l.removed = slices.DeleteFunc(l.removed, func(id uint64) bool { return !r.isVoter(id) || result.present[id] })
	for _, v := range r.voters() {
		c := latest[v.Replica]
		isGone := slices.Contains(l.removed, v.Replica) || c != nil && l.leavesForGood(c, len(result.healthy))
		if !isGone && !isHealthy[v.Replica] {
			result.reserves = append(result.reserves, v)
		}
	}
	slices.SortStableFunc(result.healthy, func(a, b quorumv1.Voter) int {
		return cmp.Or(prefer(a.IsPersistent, b.IsPersistent), prefer(a.Replica == r.id, b.Replica == r.id),
			prefer(r.isVoter(a.Replica), r.isVoter(b.Replica)), prefer(r.hasLog(a.Replica), r.hasLog(b.Replica)))
	})
	slices.SortStableFunc(result.reserves, func(a, b quorumv1.Voter) int {
		return cmp.Or(prefer(a.Replica == r.id, b.Replica == r.id), prefer(result.answering[a.Replica], result.answering[b.Replica]))
	})
	return result
}

// leavesForGood reports whether a voter that stops is not expected back. A pair has a third voter only during a surge. If that one
// kept its vote, the next restart would stop the group.
func (l *leader) leavesForGood(c *client, healthy int) bool {
	isPairAgain := healthy == 2 && l.g.directory.expect() == 2
	return c.wishes.Intent == quorumv1.IntentRetire || c.wishes.Intent == quorumv1.IntentLeave && isPairAgain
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

// hasLog reports whether a replica is a voter or a learner.
func (r *replica) hasLog(id uint64) bool {
	return r.isVoter(id) || slices.Contains(r.conf.GetLearners(), id)
}

func choose(healthy, reserves []quorumv1.Voter) (chosen []quorumv1.Voter) {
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

// bySeniority sorts voters so that the present ones keep their order, and new ones follow. So a change keeps the heir.
func (r *replica) bySeniority(all []quorumv1.Voter) []quorumv1.Voter {
	order := replicasOf(slices.Concat(r.voters(), all))
	slices.SortFunc(all, func(a, b quorumv1.Voter) int { return slices.Index(order, a.Replica) - slices.Index(order, b.Replica) })
	return all
}

func replicasOf(all []quorumv1.Voter) (ids []uint64) {
	for _, v := range all {
		ids = append(ids, v.Replica)
	}
	return ids
}

// reconfigure takes the next step towards the voters that the group should have.
func (l *leader) reconfigure() {
	g, r, c := l.g, l.r, l.takeCensus()
	l.hasMet = l.hasMet || len(c.healthy) >= g.awaited()
	isBusy := g.isLarge() && slices.ContainsFunc(c.reserves, func(v quorumv1.Voter) bool { return !c.present[v.Replica] }) // with a death
	isEarly := (!c.isComplete || isBusy) && g.ago(l.graceAt) < g.censusTime()
	if isEarly || len(r.conf.GetVotersOutgoing()) > 0 || r.table.Phase == quorumv1.PhaseEnded {
		return
	}
	mayGoOn := func(v quorumv1.Voter) bool { return v.IsPersistent || c.answering[v.Replica] || v.Replica == r.id }
	if len(c.healthy) == 0 && !slices.ContainsFunc(c.reserves, mayGoOn) {
		l.propose(&quorumv1.Command{Phase: quorumv1.PhaseEnded})
		return
	}
	target := r.bySeniority(choose(c.healthy, c.reserves))
	if successor := l.successor(c, replicasOf(target)); successor != raft.None {
		r.raft.TransferLeader(successor)
	} else if l.approach(c, target) {
		l.relieve()
	}
}

// awaited returns the number of candidates for which a group waits before its first grant.
func (g *Group) awaited() int {
	expect := max(g.directory.expect(), g.config.Expect)
	if c := g.log.Identity.Charter; c != nil {
		return min(expect, int(min(c.Expect, maxExpect)))
	}
	return expect
}

// successor returns the voter that should lead instead of this one, or raft.None.
func (l *leader) successor(c census, target []uint64) uint64 {
	r := l.r
	if l.g.departure.intent == quorumv1.IntentStay && slices.Contains(target, r.id) {
		return raft.None
	}
	heirFirst := func(a, b quorumv1.Voter) int {
		return prefer(a.Member == l.g.standby.heir, b.Member == l.g.standby.heir)
	}
	for _, v := range slices.SortedStableFunc(slices.Values(c.healthy), heirFirst) {
		if id := v.Replica; id != r.id && r.isVoter(id) && c.answering[id] && slices.Contains(target, id) {
			return id
		}
	}
	return raft.None
}

// approach proposes a change of voters, unless it must wait. It reports whether the target is reached. A new voter catches up
// as a learner, and then one joint change swaps all.
func (l *leader) approach(c census, target []quorumv1.Voter) (isReached bool) {
	r, ids := l.r, replicasOf(target)
	var changes []*raftpb.ConfChangeSingle
	answering, isCaughtUp := 0, true
	for _, id := range ids {
		switch {
		case !r.hasLog(id):
			l.change(target, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddLearnerNode.Enum(), NodeId: &id})
			return false
		case !r.isVoter(id):
			changes = append(changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &id})
			isCaughtUp = isCaughtUp && r.raft.Status().Progress[id].Match >= r.snapshotIndex
		}
		if c.answering[id] {
			answering++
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
	case len(changes) > 0 && isCaughtUp && 2*answering > len(ids):
		l.change(target, changes...)
	}
	return len(changes) == 0
}

// change proposes changes, with the descriptions of all replicas that there are before or after them.
func (l *leader) change(target []quorumv1.Voter, changes ...*raftpb.ConfChangeSingle) {
	command := quorumv1.Command{Voters: slices.Clone(target)}
	for _, v := range l.r.table.Voters {
		if l.r.hasLog(v.Replica) && !slices.Contains(replicasOf(target), v.Replica) {
			command.Voters = append(command.Voters, v)
		}
	}
	_ = l.r.raft.ProposeConfChange(&raftpb.ConfChangeV2{Changes: changes, Context: command.AppendTo(nil)}) // the next tick tries again
}

// relieve tells the processes that drain or leave that the voters need no further change.
func (l *leader) relieve() {
	for _, s := range l.r.table.Sessions() {
		if c := l.clients[s.Key]; c != nil && c.relievedFor != c.wishes.Intent {
			c.relievedFor = c.wishes.Intent
			l.wake(s.Member)
		}
	}
}
