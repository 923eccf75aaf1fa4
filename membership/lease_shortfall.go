package membership

import (
	"slices"
	"time"
)

// This file explains to operators why the gossip lease (lease.go) has no majority. There are two lasting causes: too many
// members are dead, or the node has restarted and too few of the members that it saved before are back (lease_saved.go).
// lease.step keeps the explanation up to date.
//
// The electorate is the set of members of which a majority is needed, including the recently dead. A newcomer is a process
// that has not yet had a lasting majority. A majority must also exist without the newcomers, which the other side of a
// partition may not know.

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

// shortfall is the latest result of lease.findShortfall.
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
func (l *lease) findShortfall() (found *Shortfall, since Instant) {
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
func (l *lease) decisiveDeaths() (ids []string, last Instant) {
	const none = -Never // a verdict can be older than this process, and so before 0
	g, last := &l.majority, none
	if l.isNewcomerInMinority() {
		for _, e := range l.table.Gone() {
			if l.view.status(e.ID()) == StatusDead {
				ids = append(ids, e.ID())
				last = max(last, e.VerdictChangedAt())
			}
		}
		// The dead are the cause only if they are at least as many as the live members that are no newcomers.
		if len(ids) >= l.view.Len()-len(g.electorate.newcomers) {
			return ids, last
		}
		ids = nil
		last = none
	}
	g.count(l.view, l.cfg.ID)
	// quorumOutOfReach means that even the votes of all live members would be no majority.
	if g.quorum == quorumOutOfReach {
		for id, at := range g.electorate.deaths {
			if at[forLease] != Never { // the death has not expired for the lease
				ids = append(ids, id)
				last = max(last, at[forLease])
			}
		}
	}
	return ids, last
}

// isNewcomerInMinority reports whether this node is a newcomer that has heard from all live members, and one of them has
// just said that it has lost the majority. A newcomer ignores the votes of such members. They still count deaths that are
// too old for this node's electorate, so all dead members of the table are possible causes.
func (l *lease) isNewcomerInMinority() bool {
	return l.isNewcomer && l.minorityHeardAt > max(l.afterPeriods(-leasePeriods), 0) && len(l.table.Heard()) == len(l.table.Peers())
}

// IsNeededByNewcomers reports whether the other members would lose the majority if this node left now, because some of them are
// too new to outvote the dead ones. That ends when these have had the majority for Contact.Lag.
func (c *Coordinator) IsNeededByNewcomers() bool {
	v := &c.lease.majority.electorate
	dead, _ := v.deaths.count(forLease)
	if c.lease.isNewcomer || len(v.newcomers) == 0 || dead == 0 {
		return false
	}
	otherEstablished := c.view.Len() - len(v.newcomers) - 1
	return otherEstablished <= dead
}
