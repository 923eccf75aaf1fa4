package placement

import (
	"slices"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// inputs has what a placement has read of the members, so that it reads again only those that have changed.
type inputs struct {
	cursor entryCursor
	// opened has the settings of the live members that have opened the placement.
	opened map[string]settings
	// members may own shards. They are in the order of a table, which may share the slice.
	members []Member
	// hasSession: members has taken into account that this member has a session, or needs none.
	hasSession bool
	// hasJoined: the same for its join.
	hasJoined bool
	// copies is the number of owners of a shard.
	copies int
}

// news is what has changed in the inputs.
type news struct {
	// changed has the members of the cluster that may have changed, up to view, and entries the result of entryOf for each.
	changed []string
	entries []*hearsayv1.PlacementSettings
	view    *hearsay.View
	// isRelevant: one of them is this node, is dead, or has or had the placement open.
	isRelevant bool
	// hasNewMembers: inputs.members or inputs.copies has changed.
	hasNewMembers bool
	mismatches    []Mismatch
}

// read updates the inputs. The caller holds updating.
func (s *Shards) read() (found news) {
	in, view := &s.inputs, s.node.View()
	var sources []any
	if s.config.Filter.Accept != nil {
		sources = append(sources, s.node.Metadata())
	}
	found.changed, found.view = in.cursor.advance(s, view, sources...), view
	found.entries = make([]*hearsayv1.PlacementSettings, len(found.changed))
	for i, id := range found.changed {
		m, _ := view.Get(id)
		before, wasOpen := in.opened[id]
		found.entries[i] = s.entryOf(m)
		other, ready, isOpen := s.published(found.entries[i])
		found.isRelevant = found.isRelevant || isOpen || wasOpen || id == s.self || m.Status == hearsay.StatusDead
		if !isOpen {
			delete(in.opened, id)
			in.set(Member{ID: id}, false, &found)
			continue
		}
		in.opened[id] = other
		if !wasOpen || !other.isConfiguredAs(before) {
			found.mismatches = append(found.mismatches, s.mismatches(id, other)...)
		}
		if id == s.self {
			in.hasSession = !other.lacksSession
			in.hasJoined = m.Status != hearsay.StatusJoining
		}
		member, mayOwn := s.memberOf(m, other, ready)
		in.set(member, mayOwn, &found)
	}
	if s.sharesCopies && (len(found.mismatches) > 0 || in.copies != s.config.Copies) {
		before := in.copies
		in.copies = s.greatestCopies()
		found.hasNewMembers = found.hasNewMembers || in.copies != before
	}
	return found
}

// greatestCopies returns the greatest setting of the members with the same shards. The least one would let a single member
// make all others drop their replicas.
func (s *Shards) greatestCopies() int {
	copies := s.own.copies
	for _, other := range s.inputs.opened { // the order does not matter
		if other.shards == s.own.shards {
			copies = max(copies, other.copies)
		}
	}
	return int(min(copies, MaxCopies))
}

// set replaces the member with the ID of m, or removes it if it may not own shards.
func (in *inputs) set(m Member, mayOwn bool, found *news) {
	at, isListed := slices.BinarySearchFunc(in.members, Member{ID: m.ID, Weight: 1}, compareMembers)
	if !isListed {
		at, isListed = slices.BinarySearchFunc(in.members, Member{ID: m.ID}, compareMembers)
	}
	if isListed == mayOwn && (!isListed || in.members[at] == m) {
		return
	}
	if !found.hasNewMembers {
		in.members, found.hasNewMembers = slices.Clone(in.members), true
	}
	if isListed {
		in.members = slices.Delete(in.members, at, at+1)
	}
	if mayOwn {
		at, _ = slices.BinarySearchFunc(in.members, m, compareMembers)
		in.members = slices.Insert(in.members, at, m)
	}
}

// memberOf returns a member that has opened the placement as a table has it, and whether it may own shards.
func (s *Shards) memberOf(m hearsay.Member, published settings, ready ReadySet) (member Member, mayOwn bool) {
	member = Member{m.ID, m.Zone, int(min(max(published.weight, 1), MaxWeight)), ready}
	if !inside.IsEligible(m) || !s.isAccepted(m) || published.lacksSession {
		member.Weight = 0
	}
	return member, member.Weight > 0 || m.Status != hearsay.StatusLeaving && !ready.isEmpty()
}

// isAccepted reports whether a member passes the filter.
func (s *Shards) isAccepted(m hearsay.Member) bool {
	if s.config.Filter.Accept == nil {
		return true
	}
	metadata := s.node.Metadata().Shared(m.ID, uint64(m.Generation))
	if metadata == nil {
		metadata = &hearsay.Metadata{}
	}
	return s.config.Filter.Accept(Candidate{m.ID, m.Zone, metadata})
}
