package quorum

import (
	"cmp"
	"slices"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The value of a lock can refer to data in memory, which the last member discards in a clean stop of all. Later holders must not
// wait for that data. The log cannot tell them, because most voters may have stopped by then. So the member publishes a discard,
// and all members save and publish the greatest one for each name.
//
// If the voters stop first, no member with a file hears that. So the voters that end the majority leave a mark of the shutdown,
// which is saved and spread like a discard.

// shutdownName is the Discard.Name of that mark.
const shutdownName = 0

// maxDiscards limits the names with a discard. Those with the oldest tokens are forgotten.
const maxDiscards = 32

func (s *lockSet) DiscardOnLeave(token uint64) {
	s.g.do(func() {
		d := &s.g.departure
		d.discards = append(d.discards, quorumv1.Discard{Group: s.g.id(), Name: wire.Key(s.name), Token: token})
	})
}

func (s *lockSet) Discarded() uint64 {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	return discardedIn(s.g.log.Identity.Discards, wire.Key(s.name))
}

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
	for _, p := range g.directory.byMember {
		if !p.IsPersistent {
			return true
		}
	}
	return false
}

func discardedIn(all []quorumv1.Discard, name uint64) (token uint64) {
	for _, d := range all {
		if d.Name == name {
			token = max(token, d.Token)
		}
	}
	return token
}

// publishOwnDiscards follows the release of the last lock, so that the discards cover all that this process has written.
func (g *Group) publishOwnDiscards() {
	g.markShutdown()
	own := g.departure.discards
	for i := range own {
		own[i].Token = max(own[i].Token, g.session.after)
	}
	g.mergeDiscards(own)
	g.advertise()
}

// areOwnDiscardsKnown reports whether the running members publish them too.
func (g *Group) areOwnDiscardsKnown() bool {
	for _, own := range g.departure.discards {
		for _, p := range g.directory.byMember {
			if discardedIn(p.Discards, own.Name) < own.Token {
				return false
			}
		}
	}
	return true
}

// mergeDiscards saves those of some discards that are news for the member's group.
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
