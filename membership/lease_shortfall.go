package membership

import (
	"slices"
	"time"
)

// Shortfall names the members for lack of which a node has no Contact.Majority. It is immutable.
type Shortfall struct {
	// Missing has the IDs of these members, sorted. Their return ends the shortfall, and so does Forget for each. Of
	// the members of a saved membership, the node may know only addresses, which Forget accepts too.
	Missing []string
	// Waiting has live members that miss members of their own saved membership, sorted, if they alone are
	// the cause.
	Waiting []string
	// Limit is the time from the node's start after which it stops waiting for its saved membership. It is 0 if the
	// node does not wait for that.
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
	s.view, s.nextAt, s.since = l.view, l.now.Add(l.cfg.GossipInterval), since
	if !found.equal(s.found) {
		s.found = found
	}
}

func (s *Shortfall) equal(o *Shortfall) bool {
	return s == o || s != nil && o != nil && s.Limit == o.Limit && slices.Equal(s.Missing, o.Missing) && slices.Equal(s.Waiting, o.Waiting)
}

// findShortfall returns the members that are missing, if any, and since when the last of them is.
func (l *lease) findShortfall() (found *Shortfall, since Instant) {
	var s Shortfall
	s.Missing, since = l.decisiveDeaths()
	if l.isMinorityOfSaved() {
		s.Missing, since = append(s.Missing, l.saved.absent(l.view)...), max(since, l.saved.since)
		s.Limit = l.saved.until.Sub(l.saved.since)
		if len(s.Missing) == 0 {
			s.Waiting = sortedSet(l.liveWaitingMembers(), nil)
		}
	}
	s.Missing = sortedSet(s.Missing, nil)
	if len(s.Missing)+len(s.Waiting) == 0 {
		return nil, 0
	}
	return &s, since
}

// decisiveDeaths returns the dead members if they keep this node from the majority, and the time of the last verdict.
func (l *lease) decisiveDeaths() (ids []string, last Instant) {
	const none = -Never // a verdict can be older than this process, and so before 0
	g, last := &l.majority, none
	if l.isNewcomerInMinority() {
		for _, e := range l.table.Gone() {
			if l.view.status(e.ID()) == StatusDead {
				ids, last = append(ids, e.ID()), max(last, e.VerdictChangedAt())
			}
		}
		if len(ids) >= l.view.Len()-len(g.electorate.newcomers) { // else the older members have another reason
			return ids, last
		}
		ids, last = nil, none
	}
	g.count(l.view, l.cfg.ID)
	if g.quorum == quorumOutOfReach {
		for id, at := range g.electorate.deaths {
			if at[forLease] != Never {
				ids, last = append(ids, id), max(last, at[forLease])
			}
		}
	}
	return ids, last
}

// isNewcomerInMinority reports whether this node has reached all live members, and some say that they have lost the
// majority. They have no vote here, and still count deaths that have expired for this node.
func (l *lease) isNewcomerInMinority() bool {
	return l.isNewcomer && l.minorityHeardAt > max(l.afterPeriods(-leasePeriods), 0) && len(l.table.Heard()) == len(l.table.Peers())
}

// IsNeededByNewcomers reports whether the other members would lose the majority if this node left now, because some of them are
// too new to outvote the dead ones. That ends when these have had the majority for Contact.Lag.
func (c *Coordinator) IsNeededByNewcomers() bool {
	v := &c.lease.majority.electorate
	dead, _ := v.deaths.count(forLease)
	return !c.lease.isNewcomer && len(v.newcomers) > 0 && dead > 0 && c.view.Len()-len(v.newcomers)-1 <= dead
}
