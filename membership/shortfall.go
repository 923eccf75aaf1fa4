package membership

import (
	"cmp"
	"slices"
	"time"
)

// Shortfall names the members for lack of which a node has no Contact.Majority. It is immutable.
type Shortfall struct {
	// Missing has the IDs of these members, sorted. Their return ends the shortfall, and so does Forget for each. Of
	// the members of a last run, the node may know only addresses, which Forget accepts too.
	Missing []string
	// Limit is the time from the node's start after which it stops waiting for its last run. It is 0 if the node does not
	// wait for that.
	Limit time.Duration
}

// Shortfall returns the members that the node lacks for a majority. It returns nil if there are none: the node has the
// majority, is about to get it, or has not noticed a death yet. It also does so without WatchContact. The pointer
// stays the same until the result changes.
func (c *Coordinator) Shortfall() *Shortfall { return c.lease.shortfall.found }

// shortfall is the latest result of lease.findShortfall.
type shortfall struct {
	found *Shortfall
	// since is the start of Contact.MissingFor, unless found is nil.
	since Instant
	// The result is valid for a view, until nextAt.
	view   *View
	nextAt Instant
}

// stepShortfall finds out whom a node without the majority lacks.
func (l *lease) stepShortfall() {
	s := &l.shortfall
	if l.majority.until > l.now || l.stage != stageUp || !l.view.status(l.cfg.ID).Live() {
		*s = shortfall{}
		return
	}
	if s.view == l.view && l.now < s.nextAt {
		return
	}
	found, since := l.findShortfall()
	if s.view, s.nextAt, s.since = l.view, l.now.Add(l.cfg.GossipInterval), since; since == Never {
		s.found = nil
	} else if s.found == nil || s.found.Limit != found.Limit || !slices.Equal(s.found.Missing, found.Missing) {
		s.found = &found
	}
}

// findShortfall returns the members that are missing, and since when. That is Never if there are none.
func (l *lease) findShortfall() (found Shortfall, since Instant) {
	since = Never
	if dead := l.decisiveDeaths(); len(dead) > 0 {
		// The live members outnumber the latest deaths. The first death beyond these has cost the majority.
		slices.SortFunc(dead, func(a, b death) int { return cmp.Compare(b.at, a.at) })
		established := l.view.Len() - len(l.majority.electorate.newcomers)
		since = dead[min(max(established, 1), len(dead))-1].at
		for _, d := range dead {
			found.Missing = append(found.Missing, d.id)
		}
	}
	if l.isMinorityOfLastRun() {
		if since == Never || since < l.lastRun.since {
			since = l.lastRun.since
		}
		found.Missing = append(found.Missing, l.lastRun.absent(l.view)...)
		found.Limit = l.lastRun.until.Sub(l.lastRun.since)
	}
	slices.Sort(found.Missing)
	found.Missing = slices.Compact(found.Missing)
	return found, since
}

// death is a dead member with the time of its verdict.
type death struct {
	id string
	at Instant
}

// decisiveDeaths returns the dead members if they keep this node from the majority, in any order.
func (l *lease) decisiveDeaths() (dead []death) {
	g := &l.majority
	g.count(l.view, l.cfg.ID)
	switch {
	case l.isNewcomer && l.minorityHeardAt > max(l.afterPeriods(-leasePeriods), 0):
		// A member in the minority has no vote here, and still counts deaths that have expired for this node.
		for _, e := range l.table.Gone() {
			if l.view.status(e.ID()) == StatusDead {
				dead = append(dead, death{e.ID(), e.VerdictChangedAt()})
			}
		}
	case !g.isPossible:
		for id, at := range g.electorate.deaths {
			if at[forLease] != Never {
				dead = append(dead, death{id, at[forLease]})
			}
		}
	}
	return dead
}
