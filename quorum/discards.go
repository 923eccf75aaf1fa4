package quorum

import (
	"cmp"
	"slices"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// A sharded service stores a value with each shard's lock, which says which members have the shard's data (values.go). If
// that data is only in memory, a clean stop of all members discards it, and later holders must not wait for it to return.
//
// The Raft log cannot record that, because most voters may have stopped by then. So the last member with the data gossips
// a notice, quorumv1.Discard: "the values of the locks with this name, written under tokens up to this one, refer to data
// that is gone". Members save and publish the notice with the greatest token for each name.
//
// If the voters stop first, no member with a file hears the notice. So the voters whose stop ends the majority leave a
// shutdown mark with the last token granted. The mark is saved and spread like a notice. The last members also save
// the notice in their own directories (discards_file.go).

// shutdownName is the Discard.Name of the shutdown mark. In a notice, that field is a hash of the locks' name.
const shutdownName = 0

// maxDiscards limits the notices that a member keeps. It forgets the notices with the lowest tokens first.
const maxDiscards = 32

// DiscardOnLeave implements locks.Set.
func (s *lockSet) DiscardOnLeave(token uint64) {
	s.g.do(func() {
		d := &s.g.departure
		d.discards = append(d.discards, quorumv1.Discard{Group: s.g.id(), Name: wire.Key(s.name), Token: token})
	})
}

// Discarded implements locks.Set.
func (s *lockSet) Discarded() uint64 {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	return discardedIn(s.g.log.Identity.Discards, wire.Key(s.name))
}

// LastShutdown implements locks.Set.
func (s *lockSet) LastShutdown() (token uint64, isOver bool) {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	token = discardedIn(s.g.log.Identity.Discards, shutdownName)
	return token, token != 0 && s.g.mostVotersStay()
}

// markShutdown adds the mark if this member's stop leaves the group without a majority, and some members without a file go on.
func (g *Group) markShutdown() {
	if g.replica == nil || !g.endsMajority() || !g.hasMembersWithoutFile() {
		return
	}
	mark := quorumv1.Discard{Group: g.id(), Name: shutdownName, Token: g.replica.table.LastToken}
	g.departure.discards = append(g.departure.discards, mark)
}

func (g *Group) hasMembersWithoutFile() bool {
	for _, p := range g.adverts.byMember {
		if !p.IsPersistent {
			return true
		}
	}
	return false
}

// discardedIn returns the greatest token in the notices for the hashed name, or 0.
func discardedIn(all []quorumv1.Discard, name uint64) (token uint64) {
	for _, d := range all {
		if d.Name == name {
			token = max(token, d.Token)
		}
	}
	return token
}

// publishOwnDiscards saves and publishes the notices of this process, with the latest token of its session. Leave calls
// it after the last lock is released, so that the notices cover every value that the process has written.
func (g *Group) publishOwnDiscards() {
	g.markShutdown()
	own := g.departure.discards
	for i := range own {
		own[i].Token = max(own[i].Token, g.session.lastToken)
	}
	g.mergeDiscards(own)
	g.publishAdvert()
}

// areOwnDiscardsKnown reports whether all running members publish this process's notices.
func (g *Group) areOwnDiscardsKnown() bool {
	for _, own := range g.departure.discards {
		for _, p := range g.adverts.byMember {
			if discardedIn(p.Discards, own.Name) < own.Token {
				return false
			}
		}
	}
	return true
}

// mergeDiscards adds the notices in heard to the saved ones, if they concern this member's group and have greater tokens.
func (g *Group) mergeDiscards(heard []quorumv1.Discard) {
	known := g.log.Identity.Discards
	merged := known
	for _, d := range heard {
		if d.Group == g.id() && d.Token > discardedIn(merged, d.Name) {
			merged = slices.DeleteFunc(slices.Clone(merged), func(old quorumv1.Discard) bool { return old.Name == d.Name })
			merged = append(merged, d)
			slices.SortFunc(merged, func(a, b quorumv1.Discard) int {
				return cmp.Or(cmp.Compare(b.Token, a.Token), cmp.Compare(a.Name, b.Name))
			})
			merged = merged[:min(len(merged), maxDiscards)]
		}
	}
	if !slices.EqualFunc(merged, known, func(a, b quorumv1.Discard) bool { return a.Equal(&b) }) {
		g.log.Identity.Discards = merged
		g.saveWhole()
	}
}
