package sharded

import (
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// quorumMember is the quorumRole of a member that has a quorum. It ties the Store to the Raft group, and lets the member's
// replicas take part in in-sync sets. mode.go says when each method is called.
type quorumMember struct {
	s *Service
	// group is this member's access to the quorum. It is not nil.
	group locks.Service
}

// handleCommands registers the command that adopts a Store of another quorum, which only a disk can be.
func (q quorumMember) handleCommands() error {
	if q.s.disk == nil {
		return nil
	}
	return q.s.binding.handleAdopt(q.group)
}

func (quorumMember) warnOfSettings(func(problem, remedy string)) {}

func (quorumMember) addGauges(gauges map[string]float64, shards *shardHealth) {
	gauges["shards_short_of_replicas"] = float64(len(shards.short))
	gauges["shards_below_copies"] = float64(shards.belowCopies)
}

// restoreBinding lets a Store without data change its number of shards, so that a mistake at the first start can be corrected.
func (q quorumMember) restoreBinding(note *shardedv1.MemberNote, isUnused bool) error {
	if isUnused && int(note.Shards) != len(q.s.all) {
		note.Shards = uint32(len(q.s.all))
		note.Copies = nil
	}
	return q.s.binding.restore(note)
}

// noteKeysRestored notes whether a Store that has never belonged to a quorum brings data into this one.
func (q quorumMember) noteKeysRestored() {
	if q.s.binding.lineage == 0 {
		q.s.binding.predatesQuorum = !q.s.usedShards().isEmpty()
	}
}

func (q quorumMember) followGroup() { q.s.binding.follow(q.group) }

// isStoreBound compares lineages: the ID that a Raft group keeps over its recoveries. A Store in memory needs no binding.
func (q quorumMember) isStoreBound() bool {
	return q.s.disk == nil || q.s.disk.isBoundTo(q.group.Charter().Lineage)
}

func (q quorumMember) followTable(top, last *topology) {
	if last == nil || last.table != top.table {
		top.followEligible(q.s.disk != nil)
	}
}

func (q quorumMember) canGrantLeases() bool { return q.group.IsWorking() }

// yieldTenure ends this member's own tenure for the shard. The lock can become valid again with the same fencing token, and the
// tenure must not continue then, because the other leaseholder's session may have changed the replica.
func (quorumMember) yieldTenure(sh *shard) {
	if sh.tenure != nil {
		sh.tenure.restart()
	}
}
