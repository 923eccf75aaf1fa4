package membership

import "github.com/hearsay-gossip/hearsay/internal/protocol/records"

// A node counts two majorities. Both compare the live members with those that died in the last recentPeriods, and
// neither forgets a death while the node is in the minority. They differ in the error that they must avoid:
//
//	                                majority, for MajorityLost      electorate, for the lease
//	must not                        raise a false alarm             let both sides of a split win
//	counts for the node             the members that it shows       the members that answer it
//	two equal halves                neither is lost                 the one without the smallest ID loses
//	dead before the node knew them  do not count                    count: they may run behind a split
//	replaced by new members         do not count                    count
//
// So after a split into equal halves, one side has no Contact.Majority, and no node emits MajorityLost.
const (
	forEvent = iota
	forLease
)

// recentPeriods is how long a dead member counts, in periods. After a split, 10 of 512 members
// need 110 periods to notice all deaths. Later deaths have another cause, such as a cluster that
// replaces its members.
const recentPeriods = 600

// deathList has the members that the view shows as dead, with the time of the death forEvent and forLease. A time is
// Never if the death does not count for that majority. Members that left are missing: their absence has a known reason.
type deathList map[string][2]Instant

// note records a change of the view at now. The verdict against a dead member is from declaredAt.
func (l deathList) note(id string, from, to Status, now, declaredAt Instant) {
	switch {
	case to != StatusDead || from == StatusLeaving:
		delete(l, id)
	case from.Live():
		l[id] = [2]Instant{forEvent: now, forLease: declaredAt}
	case from != StatusDead:
		l[id] = [2]Instant{forEvent: Never, forLease: declaredAt}
	}
}

// renew lets a death count from now on, for the majorities that count it.
func (l deathList) renew(id string, now Instant) {
	at, isListed := l[id]
	if !isListed {
		return
	}
	for purpose := range at {
		at[purpose] = max(at[purpose], now)
	}
	l[id] = at
}

// expire makes one majority forget the deaths before a time, and reports whether there were any.
func (l deathList) expire(purpose int, before Instant) (hasChanged bool) {
	for id, at := range l {
		if at[purpose] < before {
			at[purpose], hasChanged = Never, true
			l[id] = at
			if at[1-purpose] == Never {
				delete(l, id)
			}
		}
	}
	return hasChanged
}

// count returns the number of deaths that count for one majority, and the smallest of their IDs.
func (l deathList) count(purpose int) (count int, smallest string) {
	for id, at := range l {
		if at[purpose] == Never {
			continue
		}
		count++
		if count == 1 || id < smallest {
			smallest = id
		}
	}
	return count, smallest
}

// countUnseen returns the number of members in a view that were dead before the node knew them, or have died long ago.
func (l deathList) countUnseen(v *View) (count int) {
	for m := range v.gone.All() {
		if at, isListed := l[m.ID()]; m.status == StatusDead && (!isListed || at[forEvent] == Never) {
			count++
		}
	}
	return count
}

// majority detects that this node sees fewer than half of the members that it knew recently.
// It depends only on the changes of the view.
type majority struct {
	deaths deathList
	// peak is the greatest number of live members since the first death that counts. lost is the number of
	// dead members that no new member has replaced.
	peak, lost int
	isLost     bool
	// halvedBy is the number of lost members, as long as no more than that are live. Otherwise it is 0.
	halvedBy int
}

// statusChanged records a change of the view.
func (m *majority) statusChanged(id string, from, to Status, now, declaredAt Instant) {
	m.deaths.note(id, from, to, now, declaredAt)
	if from.Live() && (to == StatusRemoved || to == StatusUnknown) {
		m.peak--
	}
}

// step compares the number of live members with the deaths since a time, and reports whether
// the majority was lost or is back.
func (m *majority) step(since Instant, live int) (hasChanged bool) {
	wasLost := m.isLost
	if !wasLost {
		m.deaths.expire(forEvent, since)
	}
	dead, _ := m.deaths.count(forEvent)
	m.peak = max(m.peak, live)
	if dead == 0 {
		m.peak = live
	}
	m.lost = min(dead, m.peak-live)
	m.halvedBy = max(m.halvedBy, m.lost)
	if live > m.halvedBy {
		m.halvedBy = 0
	}
	m.isLost = live < m.lost
	return m.isLost != wasLost
}

// isSmallerSide reports whether fewer than half of the members are live in a view, or half of them without the
// one with the smallest ID.
func (m *majority) isSmallerSide(v *View) bool {
	return m.isOutnumbered(v, 0, func(string) bool { return false })
}

// isOutnumbered returns what isSmallerSide would after the death of some suspects.
func (m *majority) isOutnumbered(v *View, suspects int, isSuspect func(id string) bool) bool {
	dead, smallest := m.deaths.count(forEvent)
	if live, lost := v.Len()-suspects, min(dead, max(m.peak-v.Len(), 0))+suspects; live != lost {
		return live < lost
	}
	for first := range v.live.All() { // in the order of their IDs
		return dead > 0 && smallest < first.ID() || isSuspect(first.ID())
	}
	return false
}

// event returns the event for the present state.
func (m *majority) event(live int) MajorityLost {
	return MajorityLost{Live: live, Known: live + m.lost, Recovered: !m.isLost}
}

// electorate is the set of members of which a lease needs a majority. The zero value has only the live ones.
type electorate struct {
	table  *records.Table
	deaths deathList
	// newcomers are live members that say so in their envelopes. The other side of a split may not know them.
	newcomers map[string]bool
	// changes counts the changes of the two, apart from those of the view.
	changes int
}

// noteNewcomer records whether a member is a newcomer.
func (v *electorate) noteNewcomer(id string, isNewcomer bool) {
	if v.newcomers[id] == isNewcomer {
		return
	}
	v.changes++
	v.newcomers[id] = true
	if !isNewcomer {
		delete(v.newcomers, id)
	}
}

// isWon reports whether the members that vote are a majority of all members, and also without the newcomers among
// them, or lack only workers. At most count members vote.
func (v *electorate) isWon(view *View, count int, votes func(id string) bool) bool {
	if 2*count < view.Len() {
		return false
	}
	isMajority := v.isMajority(view, votes, nil) && (len(v.newcomers) == 0 || v.isMajority(view, votes, v.newcomers))
	return isMajority || v.isWonByContenders(view, votes)
}

// isMajority reports whether the members that vote are more than half, or half with the smallest ID. Newcomers that
// vote do not count. Silent ones do, because they may have ceased to be newcomers behind a split. If there are only
// newcomers, the result is true.
func (v *electorate) isMajority(view *View, votes func(id string) bool, newcomers map[string]bool) bool {
	all, smallest := v.deaths.count(forLease)
	count, hasSmallest, hasOlder := 0, false, all > 0
	for m := range view.live.All() {
		isVote := votes(m.ID())
		hasOlder = hasOlder || !newcomers[m.ID()]
		if isVote && newcomers[m.ID()] {
			continue
		}
		all++
		if isVote {
			count++
		}
		if smallest == "" || m.ID() < smallest {
			smallest, hasSmallest = m.ID(), isVote
		}
	}
	return 2*count > all || 2*count == all && hasSmallest || !hasOlder
}
