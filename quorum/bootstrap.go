package quorum

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hearsay-gossip/hearsay"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
)

// This file decides to which group a member belongs. Two groups would each grant every lock, so the rules prefer waiting
// to founding:
//   - A member joins any group that a running member belongs to, even a group without a Raft leader. Its voters may be
//     working behind a partition, so no timeout may replace it.
//   - Candidates found a group only if they know of none. A stored group counts too: one in the data directory of a
//     member that is dead, or has not called Start yet. And they wait for the state of each member that they have heard of,
//     even a dead one or one from before their restart, because it could name a group.
//   - The first few candidates by name, the signers, each publish a hash of the candidates that they see. When there are
//     Config.Expect candidates and the hashes agree, the very first candidate founds the group.
//
// A group is identified by its charter. A recovery (Group.Recover) makes a charter with the same Lineage and the next
// Epoch. Groups with different lineages are unrelated.

// founding is a candidate's progress towards a new group. Joining a group resets it, except for endedGroup.
type founding struct {
	// hash is the sum of the random Raft IDs of the candidates that this member sees. It is 0 while they may not found a
	// group.
	hash uint64
	// signedHash is hash once it has been stable and this member is a signer, and otherwise 0. It is published as
	// advert.Sees.
	signedHash uint64
	// hashAt is the monotonic time at which hash last changed.
	hashAt time.Duration
	// doubtedAt is the last monotonic time at which a member may have belonged to another group.
	doubtedAt time.Duration
	// signedAt is when signedHash was set, in Unix milliseconds.
	signedAt int64
	// overridesStored is true if an operator has called Recover to allow a new group despite stored groups.
	overridesStored bool
	// endedGroup is the ID of this member's last group that has ended, or 0. It is published, so that others leave that group
	// too.
	endedGroup uint64
}

const (
	// stableIntervals is for how many probe intervals the candidates must stay the same before they found a group. That
	// gives news of an existing group time to arrive.
	stableIntervals = 2
	// maxSigners limits the candidates that publish their hash, because each change of state is work for all members. A group that
	// was founded in error still grants nothing without the sessions of all expected candidates.
	maxSigners = 7
	// strayIntervals is the number of probe intervals without a Raft leader after which a member is stray: it no longer
	// expects a quick election, and may move to a group that works.
	strayIntervals = 10
)

// findGroup runs at each tick, and leaves, joins or founds a group as needed.
func (g *Group) findGroup() {
	adverts := &g.adverts
	if adverts.endedGroups[g.id()] {
		g.endGroup()
	}
	if g.departure.isLeaving() {
		return
	}
	// Beside old members, only a candidate without a group joins one. It could otherwise found a second when they have stopped.
	mayFound := g.offersVote() && !g.hasGroup()
	if adverts.hasOldMembers() && !mayFound {
		return
	}
	for _, other := range adverts.groups {
		id := other.charter.Group
		hasEnded := id == g.founding.endedGroup || adverts.endedGroups[id]
		if id != g.id() && !hasEnded && g.prefers(other) {
			g.join(other.charter)
		}
	}
	if !g.hasGroup() && !adverts.hasOldMembers() {
		g.tryFounding()
	}
}

// prefers reports whether the member should move to another group. Two groups that both grant locks never merge by themselves,
// unless one is the recovery of the other.
func (g *Group) prefers(other *knownGroup) bool {
	own, s := g.log.Identity.Charter, &g.session
	if own == nil {
		return true
	}
	wasEverLeased := g.log.Identity.IsBound
	isStray := other.isGranting() && g.ago(s.leasedAt) > strayIntervals*s.interval
	switch next := other.charter; {
	case next.Lineage != own.Lineage: // the groups are unrelated
		return isStray && !wasEverLeased && !g.isPinned()
	case next.Epoch != own.Epoch: // one group has been recovered more often
		isWorthMoving := other.leader != nil || !g.holdings.hasLease
		if next.Epoch > own.Epoch && isWorthMoving {
			return true
		}
		return isStray && !wasEverLeased
	default: // Recover was called on two members; the group that grants first wins, or else the greater ID
		if isStray {
			return true
		}
		isForming := !s.wasLeased && !wasEverLeased
		winsByID := other.leader != nil && next.Group > own.Group
		isAhead := other.isGranting() || winsByID
		return isForming && isAhead
	}
}

// isPinned reports whether the member has data that an unrelated group would overwrite.
func (g *Group) isPinned() bool {
	for _, s := range g.holdings.sets {
		if s.isPinned.Load() {
			return true
		}
	}
	return false
}

// tryFounding takes the next step towards a new group: it waits for stable candidates, signs their hash, or founds the
// group.
func (g *Group) tryFounding() {
	adverts, f := &g.adverts, &g.founding
	hash := uint64(0)
	isJoinedCandidate := g.offersVote() && g.node.Joined()
	isFree := adverts.isOverridden() || len(adverts.membersWithStoredGroup()) == 0
	if isJoinedCandidate && g.hasAllCandidates() && isFree {
		for _, p := range adverts.candidates {
			hash += p.Replica
		}
	}
	if hash != f.hash {
		f.hash = hash
		f.hashAt = g.now.monotonic
		f.signedHash = 0
	}
	if adverts.mayHaveAbsentGroup() {
		f.doubtedAt = g.now.monotonic
	}
	// Wait until candidates have stopped arriving, or each arrival would make all signers publish again.
	if hash == 0 || !g.hasStableCandidates(g.interval+g.spreadTime()) {
		return
	}
	// The state of each new member is missing for a moment, so that does not restart the time.
	if adverts.mayHaveAbsentGroup() {
		return
	}
	signers := adverts.candidates[:min(len(adverts.candidates), maxSigners)]
	if !slices.Contains(signers, adverts.byMember[adverts.self]) {
		return
	}
	if f.signedHash != hash {
		f.signedHash = hash
		f.signedAt = g.node.Now().UnixMilli()
	}
	isAgreed := !slices.ContainsFunc(signers, func(p *peer) bool { return p.Sees != hash })
	isFirst := adverts.candidates[0].Replica == g.candidateID()
	isViewSettled := g.hasStableCandidates(stableIntervals*g.interval) && g.node.View().Freshness != hearsay.FreshnessPending
	if !isAgreed || !isFirst || !isViewSettled {
		return
	}
	var all []quorumv1.Voter
	for _, p := range adverts.candidates {
		all = append(all, p.voter())
	}
	id, completeAt := g.newID(), max(f.hashAt, f.doubtedAt)
	g.join(&quorumv1.Charter{
		Group:     id,
		Lineage:   id,
		Expect:    uint32(adverts.expect()),
		Founders:  chooseVoters(all, nil),
		FoundedAt: medianTime(signers),
	})
	if r := g.replica; r != nil { // only the founder knows for how long the candidates have been complete
		r.predecessorEndsAt = min(r.predecessorEndsAt, completeAt+locktable.ExpiryIntervals*g.interval)
	}
}

func (g *Group) hasAllCandidates() bool {
	return len(g.adverts.candidates) >= max(g.adverts.expect(), g.config.Expect)
}

// isBlocked reports whether only the groups that other members have, or may have, prevent a founding.
func (g *Group) isBlocked() bool {
	return !g.hasGroup() && g.hasAllCandidates() && g.adverts.mayHaveAbsentGroup()
}

// medianTime returns the median of the times at which the signers signed, in Unix milliseconds. If two groups meet,
// operators are told to keep the older, so one wrong clock must not decide a group's age.
func medianTime(signers []*peer) int64 {
	var times []int64
	for _, p := range signers {
		times = append(times, p.SignedAt)
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// join moves this member to the group with charter, or to no group if charter is nil. A member that had a group drops its
// log, and so takes a new Raft ID: Raft is safe only if an ID never forgets what it has stored.
func (g *Group) join(charter *quorumv1.Charter) {
	id := g.log.Identity.Replica
	if g.hasGroup() {
		id = g.newID()
	}
	g.joinAs(id, charter)
}

// joinAs is join with a given Raft ID. The process loses all locks of its previous group.
func (g *Group) joinAs(id uint64, charter *quorumv1.Charter) {
	g.founding = founding{endedGroup: g.founding.endedGroup}
	g.replaceLog(quorumv1.Identity{Member: g.node.ID(), Replica: id, Charter: charter})
	g.beginSession()
	if charter != nil {
		g.node.Logger().Info("joined the quorum", "group", groupName(charter.Group), "recoveries", charter.Epoch)
	}
}

// endGroup handles the news that all candidates have left for good. The next ones may then found a group.
func (g *Group) endGroup() {
	g.founding.endedGroup = g.id()
	g.join(nil)
}

// replaceLog restarts Raft on a new log with the given identity. The founders, who are the first voters, each start with
// the same snapshot, which names them. All other logs start empty, and are filled by the Raft leader.
func (g *Group) replaceLog(identity quorumv1.Identity) {
	g.stopReplica()
	// Leases with a TTL can outlast a group, so their summary is kept (ttl_predecessor.go).
	identity.LongPeriod = g.log.Identity.LongPeriod
	identity.LongNames = g.log.Identity.LongNames
	g.log = raftlog.New(identity)
	if c := identity.Charter; c != nil && slices.Contains(raftIDs(c.Founders), identity.Replica) {
		table := locktable.New()
		first := new(uint64(1))
		table.Apply(&quorumv1.Command{Voters: c.Founders})
		metadata := &raftpb.SnapshotMetadata{Index: first, Term: first, ConfState: &raftpb.ConfState{Voters: raftIDs(c.Founders)}}
		_ = g.log.Store(raftlog.Change{ // an empty log accepts it
			Snapshot:  &raftpb.Snapshot{Data: table.Snapshot(), Metadata: metadata},
			HardState: &raftpb.HardState{Term: first, Commit: first},
		})
	}
	g.saveWhole()
	g.startReplica()
}

func groupName(id uint64) string { return fmt.Sprintf("%016x", id) }
