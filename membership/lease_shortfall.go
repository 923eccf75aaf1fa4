package membership

import (
	"slices"
	"time"
)

// This file explains to operators why the gossip lease (lease.go) has no majority. There are two lasting causes: too many
// members are dead, or the node has restarted and too few of the members that it saved before are back (lease_saved.go).
// gossipLease.step keeps the explanation up to date.

// Shortfall names the members for lack of which a node has no Contact.Majority. It is immutable.
type Shortfall struct {
	// Missing has the IDs of these members, sorted. Their return ends the shortfall, and so does Forget for each. Of
	// the members of a saved membership, the node may know only addresses, which Forget accepts too.
	Missing []string
	// Waiting is set if Missing is empty. It has the sorted IDs of the live members whose votes do not count yet, because
	// they are waiting for members of their own saved membership.
	Waiting []string
	// Limit is the time from the node's start after which it stops waiting for its saved membership. It is 0 if the
	// node does not wait for that.
	Limit time.Duration
}

// Shortfall returns the members that the node lacks for a majority. It returns nil if there are none: the node has the
// majority, is about to get it, or has not noticed a death yet. It also does so without WatchContact. The pointer
// stays the same until the result changes.
func (c *Coordinator) Shortfall() *Shortfall { return c.lease.shortfall.found }

// shortfall is the latest result of gossipLease.findShortfall.
type shortfall struct {
	// found is nil if no members are missing.
	found *Shortfall
	// since is the start of Contact.MissingFor, unless found is nil.
	since Instant
	// view is the view from which found was computed.
	view *View
	// nextAt is when found must be computed again even if the view is the same.
	nextAt Instant
}

// stepShortfall finds out whom a node without the majority lacks.
func (l *gossipLease) stepShortfall() {
	s := &l.shortfall
	if l.majority.until > l.now || l.stage != stageUp || !l.view.status(l.cfg.ID).Live() {
		*s = shortfall{}
		return
	}
	if s.view == l.view && l.now < s.nextAt {
		return
	}
	found, since := l.findShortfall()
	s.view = l.view
	s.nextAt = l.now.Add(l.cfg.GossipInterval)
	s.since = since
	if !found.equal(s.found) {
		s.found = found
	}
}

// equal reports whether two shortfalls have the same content. Either may be nil.
func (s *Shortfall) equal(o *Shortfall) bool {
	if s == nil || o == nil {
		return s == o
	}
	return s.Limit == o.Limit && slices.Equal(s.Missing, o.Missing) && slices.Equal(s.Waiting, o.Waiting)
}

// findShortfall returns the missing members, or nil, and the time at which the latest of them went missing.
func (l *gossipLease) findShortfall() (found *Shortfall, since Instant) {
	var s Shortfall
	s.Missing, since = l.decisiveDeaths()
	if l.isMinorityOfSaved() {
		s.Missing = append(s.Missing, l.saved.absent(l.view)...)
		since = max(since, l.saved.since)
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

// decisiveDeaths returns the IDs of the dead members if they keep this node from a majority, and when the last was declared dead.
func (l *gossipLease) decisiveDeaths() (ids []string, last Instant) {
	const none = -Never // a verdict can be older than this process, and so before 0
	g, last := &l.majority, none
	if l.isProvisionalInMinority() {
		for _, e := range l.table.Gone() {
			if l.view.status(e.ID()) == StatusDead {
				ids = append(ids, e.ID())
				last = max(last, e.VerdictChangedAt())
			}
		}
		// The dead are the cause only if they are at least as many as the live members that are not provisional.
		if len(ids) >= l.view.Len()-len(g.voters.provisional) {
			return ids, last
		}
		ids = nil
		last = none
	}
	g.count(l.view, l.cfg.ID)
	if g.needs == moreThanAllLive {
		for id, at := range g.voters.deaths {
			if at[forLease] != Never { // the death has not expired for the lease
				ids = append(ids, id)
				last = max(last, at[forLease])
			}
		}
	}
	return ids, last
}

// isProvisionalInMinority reports whether this node is provisional and has heard from all live members, and one of them
// has just said that it has lost the majority. A provisional member ignores the votes of such members. They still count deaths
// that are too old for this node's voters, so all dead members of the table are possible causes.
func (l *gossipLease) isProvisionalInMinority() bool {
	return l.isProvisional && l.minorityHeardAt > max(l.afterPeriods(-leasePeriods), 0) && len(l.table.Heard()) == len(l.table.Peers())
}

// IsNeededByNewcomers reports whether the other members would lose the majority if this node left now, because some of them are
// too new to outvote the dead ones. That ends when these have had the majority for Contact.Lag.
func (c *Coordinator) IsNeededByNewcomers() bool {
	v := &c.lease.majority.voters
	dead, _ := v.deaths.count(forLease)
	if c.lease.isProvisional || len(v.provisional) == 0 || dead == 0 {
		return false
	}
	otherNonProvisional := c.view.Len() - len(v.provisional) - 1
	return otherNonProvisional <= dead
}
