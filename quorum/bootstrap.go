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

// founding is the state of a member's search for its group.
//
// A member joins any group that a running member belongs to, even one without a leader: that looks like a partition, so no timer
// may replace it. Only candidates that see none found one, and a group in the data directory of a member that has not called
// Start counts too. The first few by name publish a hash of the candidates that they see,
// and when these are enough and the hashes agree, the very first publishes the charter.
type founding struct {
	// hash is that of the candidates since hashAt. It is published as sees once they are enough, and stable.
	hash, sees uint64
	hashAt     time.Duration
	// signedAt is when sees was set, in Unix milliseconds.
	signedAt int64
	// overridesStored: Recover has allowed a new group despite directory.stored.
	overridesStored bool
	// ended is the last group that has ended.
	ended uint64
}

const (
	// stablePeriods gives the state of all members time to arrive before a group is founded.
	stablePeriods = 2
	// maxSigners limits the candidates that publish their hash, because each change of state is work for all members. A group that
	// was founded in error still grants nothing without the sessions of all expected candidates.
	maxSigners = 7
	// strayPeriods without a leader let a member move to a group that works.
	strayPeriods = 10
)

// findGroup joins, founds or changes the group.
func (g *Group) findGroup() {
	d := &g.directory
	if d.ended[g.id()] {
		g.endGroup()
	}
	if g.departure.intent >= quorumv1.IntentLeave {
		return
	}
	for _, other := range d.groups {
		if id := other.charter.Group; id != g.id() && id != g.founding.ended && !d.ended[id] && g.prefers(other) {
			g.join(other.charter)
		}
	}
	if g.id() == 0 {
		g.found()
	}
}

// prefers reports whether the member should move to another group. Two groups that both grant locks never merge by themselves,
// unless one is the recovery of the other.
func (g *Group) prefers(other *sighting) bool {
	own, s := g.log.Identity.Charter, &g.session
	if own == nil {
		return true
	}
	isStray := other.isGranting() && g.ago(s.leasedAt) > strayPeriods*s.period
	switch next := other.charter; {
	case next.Lineage != own.Lineage:
		return isStray && !g.log.Identity.IsBound && !g.isPinned()
	case next.Epoch != own.Epoch:
		return next.Epoch > own.Epoch && (other.leader != nil || !g.holdings.hasLease) || isStray && !g.log.Identity.IsBound
	default: // two members were told to recover
		isForming := !s.wasLeased && !g.log.Identity.IsBound
		return isStray || isForming && (other.isGranting() || other.leader != nil && next.Group > own.Group)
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

func (g *Group) found() {
	d, f := &g.directory, &g.founding
	hash := uint64(0)
	if g.candidacy() != 0 && g.node.Joined() && g.hasAllCandidates() && len(d.blockers()) == 0 {
		for _, p := range d.candidates {
			hash += p.Replica
		}
	}
	if hash != f.hash {
		f.hash, f.hashAt, f.sees = hash, g.now.monotonic, 0
	}
	if hash == 0 || g.ago(f.hashAt) < g.period+g.arrivalTime() { // a mass start comes to rest first
		return
	}
	signers := d.candidates[:min(len(d.candidates), maxSigners)]
	if !slices.Contains(signers, d.byMember[d.self]) {
		return
	}
	if f.sees != hash {
		f.sees, f.signedAt = hash, g.node.Now().UnixMilli()
	}
	isAgreed := !slices.ContainsFunc(signers, func(p *peer) bool { return p.Sees != hash })
	isFirst := d.candidates[0].Replica == g.candidacy()
	if !isAgreed || !isFirst || g.ago(f.hashAt) < stablePeriods*g.period || g.node.View().Freshness == hearsay.FreshnessPending {
		return
	}
	var all []quorumv1.Voter
	for _, p := range d.candidates {
		all = append(all, p.voter())
	}
	id := g.newID()
	g.join(&quorumv1.Charter{Group: id, Lineage: id, Expect: uint32(d.expect()), Founders: choose(all, nil), FoundedAt: medianTime(signers)})
}

func (g *Group) hasAllCandidates() bool {
	return len(g.directory.candidates) >= max(g.directory.expect(), g.config.Expect)
}

// isBlocked reports whether only the stored groups of other members prevent a founding.
func (g *Group) isBlocked() bool {
	return g.id() == 0 && g.hasAllCandidates() && len(g.directory.blockers()) > 0
}

// medianTime returns when the signers have agreed, even if one clock of three is wrong. It is 0 if none states a time.
func medianTime(signers []*peer) int64 {
	var times []int64
	for _, p := range signers {
		if p.SignedAt != 0 {
			times = append(times, p.SignedAt)
		}
	}
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// join makes a group this member's, or none for nil. The log of an earlier one is void, and with it the Raft ID.
func (g *Group) join(charter *quorumv1.Charter) {
	id := g.log.Identity.Replica
	if g.id() != 0 {
		id = g.newID()
	}
	g.joinAs(id, charter)
}

func (g *Group) joinAs(id uint64, charter *quorumv1.Charter) {
	g.founding = founding{ended: g.founding.ended}
	g.replaceLog(quorumv1.Identity{Member: g.node.ID(), Replica: id, Charter: charter})
	g.beginSession()
	if charter != nil {
		g.node.Logger().Info("joined the quorum", "group", groupName(charter.Group), "recoveries", charter.Epoch)
	}
}

// endGroup handles the news that all candidates have left for good. The next ones may then found a group.
func (g *Group) endGroup() {
	g.founding.ended = g.id()
	g.join(nil)
}

// replaceLog begins a new log. That of a founder starts with a snapshot, which is equal on all of them.
func (g *Group) replaceLog(identity quorumv1.Identity) {
	g.stopReplica()
	identity.LongPeriod, identity.LongNames = g.log.Identity.LongPeriod, g.log.Identity.LongNames
	g.log = raftlog.New(identity)
	if c := identity.Charter; c != nil && slices.Contains(replicasOf(c.Founders), identity.Replica) {
		table, first := locktable.New(), new(uint64(1))
		table.Apply(&quorumv1.Command{Voters: c.Founders})
		metadata := &raftpb.SnapshotMetadata{Index: first, Term: first, ConfState: &raftpb.ConfState{Voters: replicasOf(c.Founders)}}
		_ = g.log.Store(raftlog.Change{ // an empty log accepts it
			Snapshot:  &raftpb.Snapshot{Data: table.Snapshot(), Metadata: metadata},
			HardState: &raftpb.HardState{Term: first, Commit: first},
		})
	}
	g.saveWhole()
	g.startReplica()
}

func groupName(id uint64) string { return fmt.Sprintf("%016x", id) }
