package quorum

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// A lone member has no seeds, expects no other candidate, and has never met another member (nodecore/lone.go). It founds its
// group without waiting for news of an older one, and grants locks without waiting for leases that its log does not show.
//
// The leases that the log does show are not affected. So after a crash, the locks of the previous process pass on only when
// its sessions expire, because a program under "hearsay lock" may outlive that process.

// hurriedTicksPerInterval is the rate of ticks until a lone member has its first lease. Several steps of a founding each
// wait for a tick.
const hurriedTicksPerInterval = 100

// tryLoneStart finds out in the background whether the member is lone. Without a lasting file, every start would look like
// the first.
func (g *Group) tryLoneStart() {
	if !g.isClusterOfOne() || !g.isPersistent() {
		return
	}
	g.mu.Lock()
	isFirstStart := !g.hasGroup()
	g.mu.Unlock()
	g.node.Go(func() {
		if g.runtime.Host.TryLoneStart(isFirstStart) {
			g.do(func() { g.hurriesUntil = g.in(g.interval) })
		}
	})
}

// isClusterOfOne reports whether the member's settings name no other member.
func (g *Group) isClusterOfOne() bool { return g.config.Expect == 1 && g.runtime.IsSeedless }

// isHurried reports whether the member ticks at the rate of hurriedTicksPerInterval.
func (g *Group) isHurried() bool { return !g.isDue(g.hurriesUntil) && !g.session.wasLeased }

// hasStableCandidates reports whether the candidates have stayed the same for a time, or no others are to be expected.
func (g *Group) hasStableCandidates(d time.Duration) bool {
	return g.runtime.Host.IsLone() || g.ago(g.founding.hashAt) >= d
}

// isLone reports whether the leader is a lone member, and its log shows no trace of another member either.
func (l *leader) isLone() bool {
	g := l.g
	if !g.runtime.Host.IsLone() || !g.hasFoundedAlone() || !l.isCurrent() {
		return false
	}
	isOfOther := func(s *locktable.Session) bool { return s.Member != g.node.ID() }
	return len(l.r.table.Voters) == 1 && !slices.ContainsFunc(l.r.table.Sessions(), isOfOther)
}

// hasFoundedAlone reports whether this member has founded its group with Expect 1. A recovery does not count.
func (g *Group) hasFoundedAlone() bool {
	c := g.log.Identity.Charter
	if c == nil || c.Expect != 1 || c.Epoch != 0 {
		return false
	}
	return slices.Equal(raftIDs(c.Founders), []uint64{g.log.Identity.Replica})
}

// watchForLoneStarts runs at each tick. A candidate that expects no other takes itself for lone after the loss of its disk, unless
// this node finds it quickly. An absent candidate's settings are unknown, so any sign of one counts until this process ends.
func (g *Group) watchForLoneStarts() {
	charter := g.log.Identity.Charter
	beganWithOne := charter != nil && charter.Expect == 1
	var ids []string
	for _, p := range g.adverts.candidates {
		if p.Expect == 1 {
			ids = append(ids, p.member)
		}
	}
	if beganWithOne || len(ids) > 0 {
		g.fearsLoneStart = true
	}
	if g.fearsLoneStart {
		g.runtime.Host.SeekSeedsOften(ids)
	}
}

// IsOriginOf implements locks.Group.
func (s adminAPI) IsOriginOf(member string) (isOrigin bool) {
	g := s.Group
	g.withFreshAdverts(func() {
		isOrigin = g.hasFoundedAlone() && g.adverts.byMember[member] != nil && !g.knowsOtherGroup()
	})
	return isOrigin
}

// knowsOtherGroup reports whether any member runs or stores a group other than this member's.
func (g *Group) knowsOtherGroup() bool {
	for _, id := range g.adverts.storedGroups {
		if id != g.id() {
			return true
		}
	}
	return slices.ContainsFunc(g.adverts.groups, func(other *knownGroup) bool { return other.charter.Group != g.id() })
}
