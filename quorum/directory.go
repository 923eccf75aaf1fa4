package quorum

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// Each member publishes a presence (quorumv1.Presence, in the member state quorumv1.Advert): whether it is a candidate,
// the charter that identifies its group, and what it knows of the voters and the Raft leader. This file publishes this
// member's presence, and indexes the presences of all. They arrive by gossip and can be stale, so they only help to find
// the group and its candidates. No grant or lease rests on them.

// directory has the presences of the running members. Group.tick updates it.
type directory struct {
	// self is this member's node ID.
	self string
	// states is the replica of the member state that carries the presences.
	states *quorumv1.AdvertReplica
	// cursor tells which members have changed since the last update.
	cursor replicas.Cursor
	// published is the presence that this member has last published, or nil.
	published *quorumv1.Presence
	// byMember has the running members that have a presence, including this one, by node ID.
	byMember map[string]*peer
	// stored maps members to the ID of the group in their data directory, if they are dead or have not called Start.
	stored map[string]uint64
	// rivals has the last lineage of each member that has run while the cluster had several groups, also after it has gone.
	rivals map[string]uint64

	// candidates has the members that offer to vote, sorted by node ID. index derives it and all further fields from
	// byMember.
	candidates []*peer
	// byReplica has the candidates by Raft ID.
	byReplica map[uint64]*peer
	// groups has the groups of the running members, oldest first, so that a new member joins the oldest. Normally there
	// is one.
	groups []*knownGroup
	// ended has the IDs of the groups that some member knows to have ended.
	ended map[uint64]bool
	// discards has the notices of discarded data that the members publish (discards.go).
	discards []quorumv1.Discard
	// longLeases merges the members' summaries of locks with a TTL (ttl_predecessor.go).
	longLeases longLeases
}

// peer is a running member with its presence. Presence.Replica is its Raft ID, or 0 if it does not offer to vote.
type peer struct {
	*quorumv1.Presence
	// member is the node ID.
	member string
	// zone is the member's zone.
	zone string
}

func (p *peer) voter() quorumv1.Voter {
	return quorumv1.Voter{Replica: p.Replica, Member: p.member, Zone: p.zone, IsPersistent: p.IsPersistent}
}

// knownGroup is a group to which at least one running member belongs.
type knownGroup struct {
	// charter identifies the group.
	charter *quorumv1.Charter
	// members has the sorted IDs of the members that publish this charter.
	members []string
	// leader is the member that claims to be the Raft leader in the highest term, or nil.
	leader *peer
	// votersSource is the member that publishes the latest list of voters, or nil.
	votersSource *peer
	// hasData is true if a member says that it has data which depends on the group. Members say so only in a conflict.
	hasData bool
}

// isGranting reports whether the group has a Raft leader that says it grants locks. s may be nil.
func (s *knownGroup) isGranting() bool { return s != nil && s.leader != nil && s.leader.IsGranting }

// isEmptyTrial reports whether one member has founded the group alone, and no running member has data in it. That is what remains
// of trying a program on a new host. A group of release 0.4, without FoundedAt, may have members that do not report their data.
func (s *knownGroup) isEmptyTrial() bool {
	return s.charter.Expect == 1 && s.charter.FoundedAt != 0 && !s.hasData
}

// update reads the members that have changed.
func (d *directory) update(view *hearsay.View) {
	hasChanged := false
	for _, id := range d.cursor.Advance(view, d.states) {
		if id == d.self {
			continue // a node that has not joined is not in its view
		}
		m, _ := view.Get(id)
		state := d.states.Shared(id, uint64(m.Generation))
		// A returning member runs, but the view does not show it as live yet. Its vote already counts.
		if state == nil && m.Returning {
			state, _ = d.states.Of(id)
		}
		d.noteStored(id, m.Status, state)
		if d.byMember[id] != nil {
			hasChanged = true
		}
		delete(d.byMember, id)
		if state != nil && state.Presence != nil {
			d.byMember[id] = &peer{state.Presence, id, m.Zone}
			hasChanged = true
		}
	}
	if hasChanged {
		d.index()
	}
}

// noteStored updates d.stored for one member. A dead member's group counts, because the member may only be out of reach.
func (d *directory) noteStored(id string, status hearsay.Status, state *quorumv1.Advert) {
	if status == hearsay.StatusDead {
		state, _ = d.states.Of(id)
	} else {
		delete(d.stored, id)
	}
	var group uint64
	switch {
	case state == nil: // nothing is known about the member
	case state.Presence == nil: // it has not called Start
		group = state.StoredGroup
	case status == hearsay.StatusDead && state.Presence.IsPersistent:
		group = groupOf(state.Presence.Charter)
	}
	if group != 0 {
		d.stored[id] = group
	}
}

// blockers returns the sorted members whose stored group keeps the candidates from founding one.
func (d *directory) blockers() (members []string) {
	// OverridesStored means that an operator has called Recover to allow a new group anyway.
	if slices.ContainsFunc(d.candidates, func(p *peer) bool { return p.OverridesStored }) {
		return nil
	}
	for member, group := range d.stored {
		if !d.ended[group] {
			members = append(members, member)
		}
	}
	slices.Sort(members)
	return members
}

// index recomputes the fields that follow from byMember.
func (d *directory) index() {
	d.candidates = nil
	d.groups = nil
	d.byReplica = map[uint64]*peer{}
	d.ended = map[uint64]bool{}
	d.discards = nil
	for _, member := range slices.Sorted(maps.Keys(d.byMember)) {
		p := d.byMember[member]
		d.discards = append(d.discards, p.Discards...)
		d.longLeases = d.longLeases.merge(longLeases{p.LongPeriod, p.LongNames})
		if p.Ended != 0 {
			d.ended[p.Ended] = true
		}
		if p.Replica != 0 {
			d.candidates = append(d.candidates, p)
			d.byReplica[p.Replica] = p
		}
		if groupOf(p.Charter) == 0 {
			continue
		}
		s := d.group(p.Charter.Group)
		if s == nil {
			s = &knownGroup{charter: p.Charter}
			d.groups = append(d.groups, s)
		}
		s.members = append(s.members, member)
		if p.HasData {
			s.hasData = true
		}
		hasHighestTerm := s.leader == nil || p.Term > s.leader.Term
		if p.Term > 0 && hasHighestTerm {
			s.leader = p
		}
		hasLatestVoters := s.votersSource == nil || p.VotersIndex > s.votersSource.VotersIndex
		if p.VotersIndex > 0 && hasLatestVoters {
			s.votersSource = p
		}
	}
	slices.SortStableFunc(d.groups, func(a, b *knownGroup) int { return cmp.Compare(a.charter.FoundedAt, b.charter.FoundedAt) })
	d.noteRivals()
}

// noteRivals updates d.rivals from d.groups.
func (d *directory) noteRivals() {
	for _, s := range d.groups {
		for _, id := range s.members {
			if len(d.groups) > 1 {
				d.rivals[id] = s.charter.Lineage
			} else {
				delete(d.rivals, id)
			}
		}
	}
}

// group returns the group with an ID, or nil.
func (d *directory) group(id uint64) *knownGroup {
	for _, s := range d.groups {
		if s.charter.Group == id {
			return s
		}
	}
	return nil
}

// expect returns the number of candidates for which a new group waits. If they disagree, the greatest is the safe one.
func (d *directory) expect() (most int) {
	for _, p := range d.candidates {
		most = max(most, int(min(p.Expect, maxExpect)))
	}
	return most
}

// publishPresence publishes this member's presence if it has changed.
func (g *Group) publishPresence() {
	d := &g.directory
	p := g.presence()
	// A new Raft ID or group is published only once it is on the disk, so that a crash cannot forget what others rely on.
	saved := &g.disk.saved
	isSaved := saved.Replica == g.log.Identity.Replica && groupOf(saved.Charter) == g.id()
	if !isSaved && g.disk.err == nil {
		if d.published != nil {
			return
		}
		p.Replica = 0
	}
	g.addRaftState(p)
	if d.published != nil && p.Equal(d.published) {
		return
	}
	g.reporter.publishErr = d.states.SetPresence(p)
	if g.reporter.publishErr != nil {
		return
	}
	d.published = p
	d.byMember[d.self] = &peer{p, d.self, g.node.Zone()}
	d.index()
}

// presence returns the fields that do not come from Raft. Most members of a large group omit what they would only pass on
// for others (large_throttle.go).
func (g *Group) presence() *quorumv1.Presence {
	p := &quorumv1.Presence{
		Replica:         g.candidateID(),
		IsPersistent:    g.isPersistent(),
		Expect:          uint32(g.config.Expect),
		Sees:            g.founding.signedHash,
		SignedAt:        g.founding.signedAt,
		OverridesStored: g.founding.overridesStored,
		Ended:           g.founding.ended,
		IsStopping:      g.departure.intent != quorumv1.IntentStay,
		HasData:         len(g.directory.groups) > 1 && g.isPinned(),
	}
	if !g.isThrottled() || p.IsStopping || len(g.restoredDiscards) > 0 {
		p.Discards = g.log.Identity.Discards
	}
	if g.config.Expect > 0 {
		p.Version = g.version
	}
	if !g.isThrottled() || g.holdings.usesLongLeases {
		p.LongPeriod = g.log.Identity.LongPeriod
		p.LongNames = g.log.Identity.LongNames
	}
	if g.mustPublishCharter() {
		p.Charter = g.log.Identity.Charter
	}
	return p
}

// addRaftState adds the list of voters if this member is a voter, and the term if it is the Raft leader.
func (g *Group) addRaftState(p *quorumv1.Presence) {
	r := g.replica
	if r == nil || !r.isVoter(r.id) {
		return
	}
	if g.mustPublishVoters() {
		p.Voters = r.voters()
		p.VotersIndex = r.confIndex
	} else if last := g.directory.published; last != nil && groupOf(last.Charter) == g.id() {
		p.Voters = last.Voters
		p.VotersIndex = last.VotersIndex
	}
	if r.leader != nil {
		p.Term = r.leader.term
		p.IsGranting = r.table.Phase == quorumv1.PhaseGranting
	}
}

// candidateID returns the Raft ID with which this member offers to vote, or 0 if it does not offer that.
func (g *Group) candidateID() uint64 {
	// disk.foreign is a log that another node ID wrote. Expect 0 means that the member never votes, and a halted member has
	// stopped Raft after a bug.
	canWrite := g.disk.err == nil && g.disk.foreign == nil
	if g.config.Expect == 0 || !canWrite || g.isHalted() {
		return 0
	}
	if g.id() == 0 && g.departure.intent >= quorumv1.IntentLeave {
		return 0 // a member that is leaving must not help to found a group
	}
	return g.log.Identity.Replica
}

// votersByPresence divides the last known voters into those that are running with their logs, and the rest.
func (g *Group) votersByPresence() (present, missing []quorumv1.Voter) {
	for _, v := range g.session.voters {
		if g.directory.byReplica[v.Replica] != nil {
			present = append(present, v)
		} else {
			missing = append(missing, v)
		}
	}
	return present, missing
}
