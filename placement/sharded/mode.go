package sharded

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// replicationMode makes every decision that depends on how a member comes to hold its shards. chooseMode picks the
// implementation once, at the start, and no other code asks which one it has:
//
//	stage    Config.Placement             mode         quorumRole
//	quorum   Quorum                       quorumMode   quorumMember
//	both     Quorum and KeepGossipLease   gossipMode   quorumMember
//	gossip   neither                      gossipMode   noQuorum
//
// A cluster passes through the stage "both" when it switches (docs/operate/switch-to-quorum.md). A Map always has a
// quorumMode.
//
// Methods that take a shard or a tenure are called with shard.mu held. doc.go defines the terms of the package.
type replicationMode interface {
	quorumRole

	// The steps of Service.check, in their order.

	// readContact fills in isInContact and lapses of a new topology. last is the previous topology, or nil.
	readContact(top, last *topology)
	// reviewStore decides whether the member can use its Store. It may still change the topology.
	reviewStore(*topology)
	// beginCheck runs once the topology is published, before the shards are visited.
	beginCheck(*topology)
	// checkShard begins, advances or ends the tenure of a shard. fence is 0 unless this member holds the shard.
	checkShard(sh *shard, fence uint64, top *topology)
	// readiness returns what to tell the placement about a replica.
	readiness(*shard, *topology) readiness
	// finishCheck runs after all shards were visited. fences has the fencing tokens, by shard.
	finishCheck(fences []uint64, top *topology)

	// Replication.

	// lapses returns a counter that rises whenever leaseholders may have confirmed changes without this member.
	lapses() uint32
	newRules(*tenure) rules
	// noteFollowing notes that the replica has accepted a message of another leaseholder.
	noteFollowing(*shard)
	// tombstoneAge returns the age from which this member may forget the tombstones of a shard, if it may at all.
	tombstoneAge(*shard) (age time.Duration, ok bool)

	// Start and stop.

	// advertisesStartup reports whether the member now tells the others that it awaits its first replicas.
	advertisesStartup() bool
	// canGetReplicas reports whether a starting member can expect replicas, so that its readiness should wait for them.
	canGetReplicas(*topology) bool
	// succession returns what has become of the data of a draining member, and why the drain is not finished.
	succession(drainState) (nodeapi.Succession, error)
	// remembersStoppedReplicas reports whether later leaseholders know about the replicas on this member's disk, and wait for
	// them if needed.
	remembersStoppedReplicas() bool
	// prepareLeave runs after the drain, just before the node leaves.
	prepareLeave()

	// Operators.

	// checkBeginCommand returns an error if it would be useless now to let shards begin without their data.
	checkBeginCommand() error
	// missingDataRemedy says how to end the wait for the data of some members. giveUp is the instruction for accepting the
	// loss.
	missingDataRemedy(missing []string, giveUp string) string
}

// quorumRole is the part of a replicationMode that depends only on whether the member has a quorum. It is separate because a member
// at the stage "both" holds its own shards by the gossip lease, but must also be a correct follower of leaseholders that
// keep in-sync sets.
type quorumRole interface {
	// handleCommands registers the operators' commands that concern the quorum.
	handleCommands() error
	// warnOfSettings reports settings that are unsafe in this role.
	warnOfSettings(warn func(problem, remedy string))
	// addGauges adds the metrics about in-sync sets.
	addGauges(gauges map[string]float64, shards *shardHealth)

	// restoreBinding reads from the note of a DurableStore to which quorum that belongs, and fails if this service must not
	// open it. isUnused says that the Store has nothing but that note.
	restoreBinding(note *shardedv1.MemberNote, isUnused bool) error
	// noteKeysRestored runs at the start, once the keys of a DurableStore are read.
	noteKeysRestored()
	// followGroup binds the Store to the member's present Raft group, at each check.
	followGroup()
	// isStoreBound reports whether the Store belongs to the present group, which it must before it joins an in-sync set.
	isStoreBound() bool

	// followTable updates topology.eligible. last may be nil.
	followTable(top, last *topology)
	// canGrantLeases reports whether members that are starting can get a lease now.
	canGrantLeases() bool
	// yieldTenure runs when another leaseholder opens a session for a shard.
	yieldTenure(*shard)
}

// modeProperties has the decisions of a replicationMode that never change.
type modeProperties struct {
	// boundNoteFormat is the MemberNote.Format of a Store that belongs to a quorum.
	boundNoteFormat uint32
	// rejectsSlowStore means that a Store that hangs counts as failed.
	rejectsSlowStore bool
	// repairsValues means that an unreadable value is fetched from the other replicas.
	repairsValues bool
	// probesFailingStore means that a failed write triggers a test of the whole Store.
	probesFailingStore bool
	// resolvesEqualVersions means that replicas compare the data of keys with equal versions, and repair a difference.
	resolvesEqualVersions bool
}

var (
	gossipProperties = modeProperties{boundNoteFormat: noteFormat}
	// switchingProperties has the format that opens without a quorum, so that the switch can be rolled back.
	switchingProperties = modeProperties{boundNoteFormat: noteFormat, probesFailingStore: true, resolvesEqualVersions: true}
	quorumProperties    = modeProperties{
		boundNoteFormat: quorumNoteFormat, rejectsSlowStore: true, repairsValues: true, probesFailingStore: true, resolvesEqualVersions: true,
	}
)

// chooseMode returns the mode for the configuration of a service whose shards exist.
func chooseMode(s *Service) (replicationMode, modeProperties) {
	group := locks.Of(s.config.Placement.Quorum)
	switch {
	case group == nil:
		return newGossipMode(s, noQuorum{s}, newGossipRules), gossipProperties
	case s.config.Placement.KeepGossipLease:
		return newGossipMode(s, quorumMember{s, group}, newSwitchingRules), switchingProperties
	default:
		return newQuorumMode(quorumMember{s, group}), quorumProperties
	}
}

// readiness is what a member tells the placement about one replica. The placement moves a shard only to a ready owner.
type readiness uint8

const (
	readinessUnchanged readiness = iota
	replicaReady
	replicaUnready
)
