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
	own := g.departure.discards
	for i := range own {
		own[i].Token = max(own[i].Token, g.session.after)
	}
	g.mergeDiscards(own)
	g.advertise()
}

// areOwnDiscardsKnown reports whether the running voters publish them too.
func (g *Group) areOwnDiscardsKnown() bool {
	present, _ := g.splitVoters()
	for _, own := range g.departure.discards {
		for _, v := range present {
			if discardedIn(g.directory.byReplica[v.Replica].Discards, own.Name) < own.Token {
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
