package quorum

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// Each member publishes an advert: whether it is a candidate, the charter that identifies its group, and what it knows of the
// voters and the Raft leader. This file publishes this member's advert, and indexes the adverts of all. They arrive by gossip and
// can be stale, so they only help to find the group and its candidates. No grant or lease rests on them.

// advert is the field Presence of the member state quorumv1.Advert.
type advert = quorumv1.Presence

// advertIndex has the adverts of the running members. Group.tick updates it.
type advertIndex struct {
	self string
	// version is protocolVersion, except in tests.
	version uint32
	// states is the replica of the member state that carries the adverts.
	states *quorumv1.AdvertReplica
	// cursor tells which members have changed since the last update.
	cursor replicas.Cursor
	// published is the advert that this member has last published, or nil.
	published *advert
	// byMember has the running members that have an advert, including this one, by node ID.
	byMember map[string]*peer
	// storedGroups maps members to the ID of the group in their data directory, if they are dead or have not called Start.
	storedGroups map[string]uint64
	// unread has the running and dead members without an advert whose state may not have arrived. Group.readAdverts removes the
	// others, and adds the members from before a restart that are not back, as long as this member has no group.
	unread map[string]bool
	// heard has the last beats of the voters, also of those that are gone.
	heard heardBeats

	// candidates has the members that offer to vote, sorted by node ID. index derives it and all further fields from
	// byMember.
	candidates []*peer
	byReplica  map[uint64]*peer
	// oldMembers has the sorted IDs of the candidates whose release is too old (oldmembers.go). They are not in candidates.
	oldMembers []string
	// groups has the groups of the running members, oldest first, so that a new member joins the oldest. Normally there
	// is one.
	groups []*knownGroup
	// endedGroups has the IDs of the groups that some member knows to have ended.
	endedGroups map[uint64]bool
	// discards has the notices of discarded data that the members publish (discards.go).
	discards []quorumv1.Discard
	// longLeases merges the members' summaries of locks with a TTL (ttl_predecessor.go).
	longLeases longLeases
}

// peer is a running member with its advert. Replica is its Raft ID, or 0 if it does not offer to vote.
type peer struct {
	*advert
	member string
	zone   string
	// beat is the count that another member publishes for its Raft ID, or 0.
	beat uint64
}

func (p *peer) voter() quorumv1.Voter {
	return quorumv1.Voter{Replica: p.Replica, Member: p.member, Zone: p.zone, IsPersistent: p.IsPersistent}
}

// knownGroup is a group to which at least one running member belongs.
type knownGroup struct {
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
// of trying a program on a new host. A stored charter without FoundedAt is too old to be one.
func (s *knownGroup) isEmptyTrial() bool {
	return s.charter.Expect == 1 && s.charter.FoundedAt != 0 && !s.hasData
}

// readAdverts brings the index up to date. It may wait for the loop of the node, so only a tick calls it.
func (g *Group) readAdverts() {
	a := &g.adverts
	a.update(g.node.View())
	if g.hasGroup() {
		return
	}
	lacking := g.runtime.Host.LackingState(slices.Collect(maps.Keys(a.unread)))
	// State that has arrived since the update is in the journal, and must be read before its member stops counting.
	clear(a.unread)
	for _, id := range lacking {
		a.unread[id] = true
	}
	a.update(g.node.View())
}

// update reads the members that have changed.
func (a *advertIndex) update(view *hearsay.View) {
	hasChanged := false
	for _, id := range a.cursor.Advance(view, a.states) {
		if id == a.self {
			continue // a node that has not joined is not in its view
		}
		m, _ := view.Get(id)
		state := a.states.Shared(id, uint64(m.Generation))
		// A returning member runs, but the view does not show it as live yet. Its vote already counts.
		if state == nil && m.Returning {
			state, _ = a.states.Of(id)
		}
		a.noteStored(id, m.Status, state)
		a.heard.note(state.GetBeat())
		if a.replacePeer(id, m.Zone, state) {
			hasChanged = true
		}
	}
	if hasChanged {
		a.index()
	}
}

// replacePeer takes the state of a member, which may be nil, and reports whether the index must be computed again. A beat does not
// need that.
func (a *advertIndex) replacePeer(id, zone string, state *quorumv1.Advert) (hasChanged bool) {
	p, presence := a.byMember[id], state.GetPresence()
	if presence == nil {
		delete(a.byMember, id)
		return p != nil
	}
	hasChanged = p == nil || p.zone != zone || !p.Equal(presence)
	if hasChanged {
		p = &peer{advert: presence, member: id, zone: zone}
		a.byMember[id] = p
	}
	p.beat = 0
	if state.Beat.GetReplica() == p.Replica {
		p.beat = state.Beat.GetCount()
	}
	return hasChanged
}

// noteStored updates storedGroups and unread for one member. A dead member counts, because it may only be out of reach.
func (a *advertIndex) noteStored(id string, status hearsay.Status, state *quorumv1.Advert) {
	if status == hearsay.StatusDead {
		state, _ = a.states.Of(id)
	} else {
		delete(a.storedGroups, id)
	}
	delete(a.unread, id)
	var group uint64
	switch {
	case state.GetPresence() == nil && state.GetStoredGroup() == 0:
		if status.Live() || status == hearsay.StatusDead {
			a.unread[id] = true
		}
	case state.Presence == nil: // it has not called Start
		group = state.StoredGroup
	case status == hearsay.StatusDead && state.Presence.IsPersistent:
		group = groupOf(state.Presence.Charter)
	}
	if group != 0 {
		a.storedGroups[id] = group
	}
}

// membersWithStoredGroup returns the sorted members that have a stored group which has not ended.
func (a *advertIndex) membersWithStoredGroup() (members []string) {
	for member, group := range a.storedGroups {
		if !a.endedGroups[group] {
			members = append(members, member)
		}
	}
	slices.Sort(members)
	return members
}

// mayHaveAbsentGroup reports whether a member has a stored group, or may have a group in the state that has not arrived. Either keeps
// the candidates from founding one.
func (a *advertIndex) mayHaveAbsentGroup() bool {
	return !a.isOverridden() && (len(a.unread) > 0 || len(a.membersWithStoredGroup()) > 0)
}

// isOverridden reports whether an operator has called Recover to allow a new group anyway.
func (a *advertIndex) isOverridden() bool {
	return slices.ContainsFunc(a.candidates, func(p *peer) bool { return p.OverridesStored })
}

// index recomputes the fields that follow from byMember.
func (a *advertIndex) index() {
	a.candidates = nil
	a.oldMembers = nil
	a.groups = nil
	a.byReplica = map[uint64]*peer{}
	a.endedGroups = map[uint64]bool{}
	a.discards = nil
	for _, member := range slices.Sorted(maps.Keys(a.byMember)) {
		p := a.byMember[member]
		a.discards = append(a.discards, p.Discards...)
		a.longLeases = a.longLeases.merge(longLeases{p.LongPeriod, p.LongNames})
		if p.Ended != 0 {
			a.endedGroups[p.Ended] = true
		}
		if a.isOld(p.advert) {
			a.oldMembers = append(a.oldMembers, member)
		} else if p.Replica != 0 {
			a.candidates = append(a.candidates, p)
			a.byReplica[p.Replica] = p
		}
		if groupOf(p.Charter) == 0 {
			continue
		}
		s := a.group(p.Charter.Group)
		if s == nil {
			s = &knownGroup{charter: p.Charter}
			a.groups = append(a.groups, s)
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
	slices.SortStableFunc(a.groups, func(x, y *knownGroup) int { return cmp.Compare(x.charter.FoundedAt, y.charter.FoundedAt) })
}

// group returns the group with an ID, or nil.
func (a *advertIndex) group(id uint64) *knownGroup {
	for _, s := range a.groups {
		if s.charter.Group == id {
			return s
		}
	}
	return nil
}

// expect returns the number of candidates for which a new group waits. If they disagree, the greatest is the safe one.
func (a *advertIndex) expect() (most int) {
	for _, p := range a.candidates {
		most = max(most, int(min(p.Expect, maxExpect)))
	}
	return most
}

// publishAdvert publishes this member's advert if it has changed.
func (g *Group) publishAdvert() {
	a := &g.adverts
	p := g.ownAdvert()
	// A new Raft ID or group is published only once it is on the disk, so that a crash cannot forget what others rely on.
	saved := &g.disk.saved
	isSaved := saved.Replica == g.log.Identity.Replica && groupOf(saved.Charter) == g.id()
	if !isSaved && g.disk.err == nil {
		if a.published != nil {
			return
		}
		p.Replica = 0
	}
	if g.standsAside() {
		p.Replica = 0
	} else {
		g.addRaftState(p)
	}
	if a.published != nil && p.Equal(a.published) {
		return
	}
	g.reporter.publishErr = a.states.SetPresence(p)
	if g.reporter.publishErr != nil {
		return
	}
	a.published = p
	a.byMember[a.self] = &peer{advert: p, member: a.self, zone: g.node.Zone()}
	a.index()
}

// ownAdvert returns the fields that do not come from Raft. Most members of a large group omit what they would only pass on
// for others (large_throttle.go).
func (g *Group) ownAdvert() *advert {
	p := &advert{
		Replica:         g.candidateID(),
		IsPersistent:    g.isPersistent(),
		Expect:          uint32(g.config.Expect),
		Sees:            g.founding.signedHash,
		SignedAt:        g.founding.signedAt,
		OverridesStored: g.founding.overridesStored,
		Ended:           g.founding.endedGroup,
		IsStopping:      g.departure.intent != quorumv1.IntentStay,
		HasData:         len(g.adverts.groups) > 1 && g.isPinned(),
	}
	if !g.isThrottled() || p.IsStopping || len(g.restoredDiscards) > 0 {
		p.Discards = g.log.Identity.Discards
	}
	if g.config.Expect > 0 {
		p.Version = g.adverts.version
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
func (g *Group) addRaftState(p *advert) {
	r := g.replica
	if r == nil || !r.isVoter(r.id) {
		return
	}
	if g.mustPublishVoters() {
		p.Voters = r.voters()
		p.VotersIndex = r.confIndex
	} else if last := g.adverts.published; last != nil && groupOf(last.Charter) == g.id() {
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
	mayVote := g.config.Expect != 0
	canWrite := g.disk.err == nil && g.disk.otherNodeLog == nil
	if !mayVote || !canWrite || g.isHalted() {
		return 0
	}
	if !g.hasGroup() && g.departure.isLeaving() {
		return 0 // a member that is leaving must not help to found a group
	}
	return g.log.Identity.Replica
}

func (g *Group) offersVote() bool { return g.candidateID() != 0 }

// presentAndMissingVoters divides the last known voters into those that are running with their logs, and the rest.
func (g *Group) presentAndMissingVoters() (present, missing []quorumv1.Voter) {
	for _, v := range g.session.voters {
		if g.adverts.byReplica[v.Replica] != nil {
			present = append(present, v)
		} else {
			missing = append(missing, v)
		}
	}
	return present, missing
}
