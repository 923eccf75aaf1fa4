package quorum

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// directory has what the running members publish about the group. It only helps to find the group and its candidates.
type directory struct {
	self      string
	adverts   *quorumv1.AdvertReplica
	cursor    replicas.Cursor
	published *quorumv1.Presence
	byMember  map[string]*peer
	// stored has the group in the data directory of each member that has not called Start, or is dead.
	stored map[string]uint64

	// The rest follows from byMember. candidates is sorted by name, and groups by age, so that a new member joins the oldest.
	candidates []*peer
	byReplica  map[uint64]*peer
	groups     []*sighting
	ended      map[uint64]bool
	discards   []quorumv1.Discard
	longLeases longLeases
}

type peer struct {
	*quorumv1.Presence
	member, zone string
}

func (p *peer) voter() quorumv1.Voter {
	return quorumv1.Voter{Replica: p.Replica, Member: p.member, Zone: p.zone, IsPersistent: p.IsPersistent}
}

// sighting is a group to which a running member belongs.
type sighting struct {
	charter *quorumv1.Charter
	members []string
	// leader has the highest term, and witness the latest list of voters. Both can be nil.
	leader, witness *peer
}

func (s *sighting) isGranting() bool { return s != nil && s.leader != nil && s.leader.IsGranting }

// update reads the members that have changed.
func (d *directory) update(view *hearsay.View) {
	hasChanged := false
	for _, id := range d.cursor.Advance(view, d.adverts) {
		if id == d.self {
			continue // a node that has not joined is not in its view
		}
		m, _ := view.Get(id)
		advert := d.adverts.Shared(id, uint64(m.Generation))
		if advert == nil && m.Returning { // it gets no work yet, but its vote counts
			advert, _ = d.adverts.Of(id)
		}
		d.noteStored(id, m.Status, advert)
		hasChanged = hasChanged || d.byMember[id] != nil
		delete(d.byMember, id)
		if advert != nil && advert.Presence != nil {
			d.byMember[id], hasChanged = &peer{advert.Presence, id, m.Zone}, true
		}
	}
	if hasChanged {
		d.index()
	}
}

// noteStored notes the group that a member has on its disk, unless the member runs it. A dead one may only be out of reach.
func (d *directory) noteStored(id string, status hearsay.Status, advert *quorumv1.Advert) {
	if status == hearsay.StatusDead {
		advert, _ = d.adverts.Of(id)
	} else {
		delete(d.stored, id)
	}
	var group uint64
	switch {
	case advert == nil:
	case advert.Presence == nil:
		group = advert.StoredGroup
	case status == hearsay.StatusDead && advert.Presence.IsPersistent:
		group = groupOf(advert.Presence.Charter)
	}
	if group != 0 {
		d.stored[id] = group
	}
}

// blockers returns the sorted members whose stored group keeps the candidates from founding one.
func (d *directory) blockers() (members []string) {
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

func (d *directory) index() {
	d.candidates, d.groups, d.byReplica, d.ended = nil, nil, map[uint64]*peer{}, map[uint64]bool{}
	d.discards = nil
	for _, member := range slices.Sorted(maps.Keys(d.byMember)) {
		p := d.byMember[member]
		d.discards = append(d.discards, p.Discards...)
		d.longLeases = d.longLeases.merge(longLeases{p.LongPeriod, p.LongNames})
		if p.Ended != 0 {
			d.ended[p.Ended] = true
		}
		if p.Replica != 0 {
			d.candidates, d.byReplica[p.Replica] = append(d.candidates, p), p
		}
		if groupOf(p.Charter) == 0 {
			continue
		}
		s := d.group(p.Charter.Group)
		if s == nil {
			s = &sighting{charter: p.Charter}
			d.groups = append(d.groups, s)
		}
		s.members = append(s.members, member)
		if p.Term > 0 && (s.leader == nil || p.Term > s.leader.Term) {
			s.leader = p
		}
		if p.VotersIndex > 0 && (s.witness == nil || p.VotersIndex > s.witness.VotersIndex) {
			s.witness = p
		}
	}
	slices.SortStableFunc(d.groups, func(a, b *sighting) int { return cmp.Compare(a.charter.FoundedAt, b.charter.FoundedAt) })
}

// group returns the group with an ID, or nil.
func (d *directory) group(id uint64) *sighting {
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

// advertise publishes this member's presence if it has changed. An identity is published when it is on the disk.
func (g *Group) advertise() {
	p := &quorumv1.Presence{
		Replica: g.candidacy(), IsPersistent: g.isPersistent(), Expect: uint32(g.config.Expect),
		Sees: g.founding.sees, SignedAt: g.founding.signedAt, OverridesStored: g.founding.overridesStored, Ended: g.founding.ended, IsStopping: g.departure.intent != quorumv1.IntentStay,
	}
	if !g.holdsBack() || p.IsStopping {
		p.Discards = g.log.Identity.Discards
	}
	if g.config.Expect > 0 {
		p.Version = g.version
	}
	if !g.holdsBack() || g.holdings.usesLongLeases {
		p.LongPeriod, p.LongNames = g.log.Identity.LongPeriod, g.log.Identity.LongNames
	}
	if g.mustPublishCharter() {
		p.Charter = g.log.Identity.Charter
	}
	if saved := g.disk.saved; g.disk.err == nil && (saved.Replica != g.log.Identity.Replica || groupOf(saved.Charter) != g.id()) {
		if g.directory.published != nil {
			return
		}
		p.Replica = 0
	}
	if r := g.replica; r != nil && r.isVoter(r.id) {
		if g.mustPublishVoters() {
			p.Voters, p.VotersIndex = r.voters(), r.confIndex
		} else if last := g.directory.published; last != nil && groupOf(last.Charter) == g.id() {
			p.Voters, p.VotersIndex = last.Voters, last.VotersIndex
		}
		if r.leader != nil {
			p.Term, p.IsGranting = r.leader.term, r.table.Phase == quorumv1.PhaseGranting
		}
	}
	if d := &g.directory; d.published == nil || !p.Equal(d.published) {
		if g.reporter.advertErr = d.adverts.SetPresence(p); g.reporter.advertErr == nil {
			d.published, d.byMember[d.self] = p, &peer{p, d.self, g.node.Zone()}
			d.index()
		}
	}
}

// candidacy returns the Raft ID with which the member offers to vote, or 0.
func (g *Group) candidacy() uint64 {
	mayFound := g.departure.intent < quorumv1.IntentLeave
	canWrite := g.disk.err == nil && g.disk.foreign == nil
	if g.config.Expect == 0 || !canWrite || g.isHalted() || g.id() == 0 && !mayFound {
		return 0
	}
	return g.log.Identity.Replica
}
