package sharded

import (
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// gossipMode is the mode of a member that holds shards while it is in contact with a majority of the members. Nothing
// records which replicas are in sync. Instead, a replica that was complete (had all confirmed changes) stays so for as long
// as no leaseholder takes its member for dead, because changes wait for every live replica (gossip_rules.go).
//
// A lapse is a gap in that contact, as hearsay.Contact.Lapses counts it. mode.go says when each method is called.
type gossipMode struct {
	// quorumRole is noQuorum, or quorumMember during the switch to the quorum.
	quorumRole
	s *Service
	// beginRules starts the rules of a tenure: newGossipRules, or newSwitchingRules during the switch.
	beginRules func(gossipRules) rules
	// replicas has an element for each shard, which the mutex of that shard protects.
	replicas []gossipReplica

	// Only Service.check uses the fields below.

	// evidence tells whether a lapse was harmless.
	evidence deathEvidence
	// lastLapses is the count of lapses at the previous check that had contact.
	lastLapses uint32
	// mayHaveDied is true if a leaseholder may have taken this member for dead since that check.
	mayHaveDied bool
}

// gossipReplica is what only the gossip lease needs to know about a replica of this member.
type gossipReplica struct {
	// isOnlyReplica is true if this member has served the shard, and no other member has got any of it.
	isOnlyReplica bool
	// loadingSince is since when the member is an owner without the data, or zero. Placement.Handover counts from then.
	loadingSince time.Time
}

func newGossipMode(s *Service, role quorumRole, beginRules func(gossipRules) rules) *gossipMode {
	return &gossipMode{
		quorumRole: role,
		s:          s,
		beginRules: beginRules,
		replicas:   make([]gossipReplica, len(s.all)),
	}
}

func (g *gossipMode) readContact(top, _ *topology) {
	if !g.s.node.Observer() {
		top.lapses = g.s.node.Contact().Lapses
		top.isInContact = g.s.placement.InContact()
	}
}

// reviewStore does nothing: a member with a failing Store stays an owner, and writes wait for it.
func (*gossipMode) reviewStore(*topology) {}

func (g *gossipMode) beginCheck(top *topology) { g.lastLapses, g.mayHaveDied = g.evidence.follow(top) }

// checkShard first lets a replica stay complete over a lapse in which no other member can have served the shard.
func (g *gossipMode) checkShard(sh *shard, fence uint64, top *topology) {
	haveOthersWaited := g.s.config.WaitForData && g.replicas[sh.number].isOnlyReplica
	staysComplete := !g.mayHaveDied || haveOthersWaited
	// A replica counts as complete while completeIn equals the present count of lapses.
	if top.isInContact && sh.completeIn == g.lastLapses && staysComplete {
		sh.completeIn = top.lapses
	}
	sh.followPlacement(fence, top)
}

// readiness also keeps gossipReplica.loadingSince up to date.
func (g *gossipMode) readiness(sh *shard, top *topology) readiness {
	replica := &g.replicas[sh.number]
	switch {
	case !top.isInContact: // the member could not take the shard
	case sh.isComplete(top.lapses) || sh.isServed():
		replica.loadingSince = time.Time{}
		return replicaReady
	case sh.isReady && sh.tenure == nil && top.claims.has(sh.number):
		// Another member has taken over during a lapse. It serves until this replica has caught up.
		return replicaUnready
	case !top.isOwner(sh.number, top.self):
		replica.loadingSince = time.Time{}
	case replica.loadingSince.IsZero() && !sh.isReady:
		replica.loadingSince = top.now
	}
	return readinessUnchanged
}

func (*gossipMode) finishCheck([]uint64, *topology) {}

func (g *gossipMode) lapses() uint32 { return g.s.node.Contact().Lapses }

func (g *gossipMode) newRules(t *tenure) rules {
	return g.beginRules(gossipRules{tenure: t, replica: &g.replicas[t.shard.number]})
}

func (g *gossipMode) noteFollowing(sh *shard) { g.replicas[sh.number].isOnlyReplica = false }

func (*gossipMode) advertisesStartup() bool { return false }

func (*gossipMode) canGetReplicas(*topology) bool { return true }

// succession hands the data over if a single other member can take it.
func (g *gossipMode) succession(d drainState) (nodeapi.Succession, error) {
	s := g.s
	if len(s.successors(d.table)) > 0 {
		return s.progressOfMove(d.table)
	}
	if err := s.checkStartingSuccessors(d); err != nil {
		return nodeapi.Unfinished, err
	}
	return s.successionOfLast(d, s.placement.InContact())
}

func (*gossipMode) remembersStoppedReplicas() bool { return false }

func (*gossipMode) prepareLeave() {}

func (*gossipMode) checkBeginCommand() error { return nil }

func (*gossipMode) missingDataRemedy(missing []string, giveUp string) string {
	return bringBackRemedy(missing, giveUp)
}

// noQuorum is the quorumRole of a member without a quorum. Its replicas are in no in-sync set, so most methods do nothing.
type noQuorum struct{ s *Service }

func (n noQuorum) warnOfSettings(warn func(problem, remedy string)) {
	if n.s.disk != nil {
		warn("this sharded service has a DurableStore but no quorum, so a restart can lose confirmed writes or bring back deleted keys",
			"set Config.Placement.Quorum; in a running cluster, follow docs/operate/switch-to-quorum.md")
	}
}

// restoreBinding refuses a Store whose replicas may be stale in a way that only the quorum knows.
func (noQuorum) restoreBinding(note *shardedv1.MemberNote, _ bool) error {
	if note.Format == quorumNoteFormat {
		return errors.New("sharded: the Store was last used with a quorum, which knows whether it is current: set Placement.Quorum; " +
			"to give up the quorum, first run all members with Placement.KeepGossipLease")
	}
	return nil
}

func (noQuorum) handleCommands() error                      { return nil }
func (noQuorum) addGauges(map[string]float64, *shardHealth) {}
func (noQuorum) noteKeysRestored()                          {}
func (noQuorum) followGroup()                               {}
func (noQuorum) isStoreBound() bool                         { return false }
func (noQuorum) followTable(_, _ *topology)                 {}
func (noQuorum) canGrantLeases() bool                       { return true }
func (noQuorum) yieldTenure(*shard)                         {}
