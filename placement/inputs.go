package placement

import (
	"slices"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// inputs has what the table of owners is computed from. Shards.update keeps it in step with the view and with the entries
// that members publish (settings.go). It reads only the members that have changed, so a change costs little in a large
// cluster. Shards.updating protects inputs.
type inputs struct {
	cursor entryCursor
	// opened has the settings of the live members that have opened the placement.
	opened map[string]settings
	// members has the members of the next table, sorted by compareMembers. Tables share the slice, so set copies it
	// before a change.
	members []Member
	// hasSession is true if this member's own entry, as last read, says that it has a session with its quorum or needs
	// none.
	hasSession bool
	// hasJoined is true if this member, as last read, has finished joining the cluster.
	hasJoined bool
	// isViewKnown is true once the view is no longer pending.
	isViewKnown bool
	copies      int
}

// inputChanges is the result of one call of readChanges.
type inputChanges struct {
	// changed has the IDs of the members that may have changed.
	changed []string
	// entries has the result of entryOf for each ID in changed, at the same index.
	entries []*hearsayv1.PlacementSettings
	view    *hearsay.View
	// isViewNew is true if the view has just ceased to be pending.
	isViewNew bool
	// isRelevant is true if package sharded must hear of the change: a changed member is this node, is dead, or has or
	// had the placement open.
	isRelevant bool
	// needsNewTable is true if inputs.members or inputs.copies has changed.
	needsNewTable bool
	// mismatches has the newly found settings in which other members differ from this one.
	mismatches []Mismatch
}

// readChanges updates s.inputs, and returns what has changed. The caller holds updating.
func (s *Shards) readChanges() (found inputChanges) {
	in := &s.inputs
	view := s.node.View()
	var sources []any
	if s.config.Filter.Accept != nil {
		sources = append(sources, s.node.Metadata())
	}
	found.changed = in.cursor.advance(s, view, sources...)
	found.view = view
	if !in.isViewKnown && view.Freshness != hearsay.FreshnessPending {
		in.isViewKnown, found.isViewNew = true, true
	}
	found.entries = make([]*hearsayv1.PlacementSettings, len(found.changed))
	for i, id := range found.changed {
		m, _ := view.Get(id)
		before, wasOpen := in.opened[id]
		found.entries[i] = s.entryOf(m)
		other, ready, isOpen := s.parseEntry(found.entries[i])
		takesPart := isOpen || wasOpen
		if takesPart || id == s.self || m.Status == hearsay.StatusDead {
			found.isRelevant = true
		}
		if !isOpen {
			delete(in.opened, id)
			in.set(Member{ID: id}, false, &found)
			continue
		}
		in.opened[id] = other
		if !wasOpen || !other.isConfiguredAs(before) {
			found.mismatches = append(found.mismatches, s.mismatches(m, other)...)
		}
		if id == s.self {
			in.hasSession = !other.lacksSession
			in.hasJoined = m.Status != hearsay.StatusJoining
		}
		member, mayOwn := s.memberOf(m, other, ready)
		in.set(member, mayOwn, &found)
	}
	mayCopiesDiffer := len(found.mismatches) > 0 || in.copies != s.config.Copies
	// The table of a sharded service uses the greatest Config.Copies of all members, so that they agree while it changes.
	if s.isSharded && mayCopiesDiffer {
		if copies := s.greatestCopies(); copies != in.copies {
			in.copies = copies
			found.needsNewTable = true
		}
	}
	return found
}

// greatestCopies returns the greatest Config.Copies among the members with the same number of shards. Taking the least
// would let a single member make all others drop their replicas.
func (s *Shards) greatestCopies() int {
	copies := s.own.copies
	for _, other := range s.inputs.opened { // the order does not matter
		if other.shards == s.own.shards {
			copies = max(copies, other.copies)
		}
	}
	return int(min(copies, maxCopies))
}

// set replaces the member with the ID of m, or removes it if it may not own shards.
func (in *inputs) set(m Member, mayOwn bool, found *inputChanges) {
	// The members with weight 0 are sorted after the others, so the ID can be in either part.
	at, isListed := slices.BinarySearchFunc(in.members, Member{ID: m.ID, Weight: 1}, compareMembers)
	if !isListed {
		at, isListed = slices.BinarySearchFunc(in.members, Member{ID: m.ID}, compareMembers)
	}
	staysAbsent := !isListed && !mayOwn
	staysEqual := isListed && mayOwn && in.members[at] == m
	if staysAbsent || staysEqual {
		return
	}
	if !found.needsNewTable {
		in.members = slices.Clone(in.members)
		found.needsNewTable = true
	}
	if isListed {
		in.members = slices.Delete(in.members, at, at+1)
	}
	if mayOwn {
		at, _ = slices.BinarySearchFunc(in.members, m, compareMembers)
		in.members = slices.Insert(in.members, at, m)
	}
}

// memberOf converts a member that has opened the placement to a Member of a table. mayOwn reports whether the table
// includes it. A member that must get no shards is still included, with weight 0, while it has data to hand over.
func (s *Shards) memberOf(m hearsay.Member, published settings, ready ReadySet) (member Member, mayOwn bool) {
	member = Member{m.ID, m.Zone, int(min(max(published.weight, 1), maxWeight)), ready}
	if !inside.IsEligible(m) || !s.isAccepted(m) || published.lacksSession {
		member.Weight = 0
	}
	hasDataToHandOver := m.Status != hearsay.StatusLeaving && !ready.isEmpty()
	return member, member.Weight > 0 || hasDataToHandOver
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
