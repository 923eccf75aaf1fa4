package quorum

import (
	"errors"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

// This file refuses candidates whose release is too old. Such an "old member" counts as no candidate and as an absent voter, and
// gets neither Raft messages nor a lease. Its advert is still read. A new candidate saves its group from there, and so founds no
// second one, even after the old members have stopped.
//
// A member that has had a lease goes on without the old ones, so one that comes back stops no working group. Any other member
// stands aside while an old one runs: it neither votes nor renews, keeps its log as it is, and is not ready. So a rollout halts at
// its first member, which can go back.
//
// Only candidates publish a version. Other members only renew sessions, which are the same in all versions.

// protocolVersion is what a candidate publishes, and requires of the others.
const protocolVersion = 3

var errOldMember = errors.New("the quorum refuses candidates of a release before 0.6")

// isOld reports whether an advert is of an old member. Its fields arrive together, so Version cannot be late.
func (a *advertIndex) isOld(p *advert) bool { return p.Expect > 0 && p.Version < a.version }

func (a *advertIndex) hasOldMembers() bool { return len(a.oldMembers) > 0 }

// standsAside reports whether old members keep this one from taking part in the group.
func (g *Group) standsAside() bool {
	if !g.adverts.hasOldMembers() {
		return false
	}
	own := g.adverts.group(g.id())
	hasOldLeader := own != nil && own.leader != nil && g.adverts.isOld(own.leader.advert)
	return hasOldLeader || !g.session.wasLeased
}

// refuses reports whether this member must exchange no Raft message with another one, and accept no lease from it. A starting node
// can get calls before the adverts of their senders, so it also refuses those whose adverts may be on their way.
func (g *Group) refuses(member string) bool {
	if g.session.wasLeased {
		return g.standsAside() || slices.Contains(g.adverts.oldMembers, member)
	}
	view := g.node.View()
	g.adverts.update(view)
	mayBeOld := member != g.node.ID() && g.adverts.byMember[member] == nil && view.Freshness == hearsay.FreshnessPending
	return mayBeOld || g.standsAside()
}

// findingsWithOldMembers leaves out all findings about missing candidates, votes and leases, because their remedies would be wrong.
func (g *Group) findingsWithOldMembers() []*hearsay.Finding {
	found := []*hearsay.Finding{new(diagnosis.OfOldMembers(g.adverts.oldMembers)), g.diskProblem(), g.halted()}
	if !g.standsAside() {
		found = append(found, g.conflict())
	}
	return found
}
