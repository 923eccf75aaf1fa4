package membership

import "github.com/hearsay-gossip/hearsay/membership/internal/partition"

// majority notices when the view has fewer live members than have died recently, for the event MajorityLost. The same count
// tells whether the node may speak for the cluster (partition_side.go). It depends only on the changes of the view, which
// viewPublisher reports.
type majority struct {
	deaths deathList
	// peak is the greatest number of live members since the oldest death that counts, less those that have left since.
	peak int
	// missing is the number of recently dead members that no new member has replaced.
	missing int
	// isLost is true while more members are missing than live. No death expires then, however long the partition lasts.
	isLost bool
	// halvedBy is the greatest value of missing, for as long as no more than that many members are live. Otherwise it is 0.
	// It lets each of two equal halves remember the other, after the deaths have expired.
	halvedBy int
	// lostOf is the value that peak had when the majority was lost. It is 0 once no more than half of that many members are
	// recently dead. New members end isLost, but not this: the other side of a partition knows nothing of them, and still
	// speaks for the majority.
	lostOf int
}

// statusChanged records a change of the view at now. declaredAt is the time of the verdict, if the member is dead.
func (m *majority) statusChanged(id string, from, to Status, now, declaredAt Instant) {
	m.deaths.note(id, from, to, now, declaredAt)
	isGoneForGood := to == StatusRemoved || to == StatusUnknown
	if from.Live() && isGoneForGood {
		m.peak--
	}
}

// step compares the number of live members with the deaths since a time, and reports whether the majority was lost or is back.
func (m *majority) step(since Instant, live int) (hasChanged bool) {
	wasLost := m.isLost
	if !wasLost {
		m.deaths.expire(forEvent, since)
	}
	dead, _ := m.deaths.count(forEvent)
	if live > m.peak || dead == 0 {
		m.peak = live
	}
	count := partition.Count{Answering: live, Dead: dead, Expected: m.peak}
	m.missing = count.Missing()
	m.isLost = count.Side() == partition.Smaller
	m.halvedBy = max(m.halvedBy, m.missing)
	if live > m.halvedBy {
		m.halvedBy = 0
	}
	if m.isLost && !wasLost {
		m.lostOf = m.peak
	}
	if 2*dead <= m.lostOf {
		m.lostOf = 0
	}
	return m.isLost != wasLost
}

// isOutnumbered reports whether the node is on the smaller side of a partition. suspects is the number of members that v shows as
// live but that do not answer, and isSuspect identifies them. Of two equal halves, exactly one must give way, and that is the half
// without the smallest ID.
func (m *majority) isOutnumbered(v *View, suspects int, isSuspect func(id string) bool) bool {
	if m.lostOf > 0 {
		return true
	}
	dead, smallestDead := m.deaths.count(forEvent)
	side := partition.Count{Answering: v.Len() - suspects, Suspect: suspects, Dead: dead, Expected: m.peak}.Side()
	if side != partition.Half {
		return side == partition.Smaller
	}
	for smallestLive := range v.live.All() { // the list is sorted by ID
		isSmallestDead := dead > 0 && smallestDead < smallestLive.ID()
		return isSmallestDead || isSuspect(smallestLive.ID())
	}
	return false
}

// event returns the event for the present state.
func (m *majority) event(live int) MajorityLost {
	return MajorityLost{Live: live, Known: live + m.missing, Recovered: !m.isLost}
}

// deathList has the members that the view shows as dead, by ID. Members that have left are not listed, because they cannot
// run behind a partition.
//
// Two readers count these deaths: majority, and the voterSet, which has the members of which the gossip lease (lease.go)
// needs a majority. Each death has one time per reader, at the indexes forEvent and forLease. A time is Never if the death does not
// count for that reader. The readers differ in the error that they must avoid:
//
//	                                majority, for MajorityLost      voterSet, for the gossip lease
//	must not                        raise a false alarm             let both sides of a partition win
//	counts for the node             the members that it shows       the members that answer it
//	two equal halves                neither is lost                 the one without the smallest ID loses
//	dead before the node knew them  do not count                    count: they may run behind a partition
//	replaced by new members         do not count                    count
type deathList map[string][2]Instant

// The readers of a deathList.
const (
	forEvent = iota
	forLease
)

// recentPeriods is how long a death counts, in probe intervals. When 10 of 512 members are cut off, they need 110 intervals to
// notice all deaths. Deaths that are much further apart have another cause, such as a cluster that replaces its members.
const recentPeriods = 600

// note records a change of the view at now. declaredAt is the time of the verdict, if the member is dead.
func (l deathList) note(id string, from, to Status, now, declaredAt Instant) {
	switch {
	case to != StatusDead || from == StatusLeaving:
		delete(l, id)
	case from.Live():
		l[id] = [2]Instant{forEvent: now, forLease: declaredAt}
	case from != StatusDead: // the member was dead before the node knew it
		l[id] = [2]Instant{forEvent: Never, forLease: declaredAt}
	}
}

// renew dates a death to now, for the readers that count it.
func (l deathList) renew(id string, now Instant) {
	at, isListed := l[id]
	if !isListed {
		return
	}
	for reader := range at {
		at[reader] = max(at[reader], now)
	}
	l[id] = at
}

// expire makes one reader forget the deaths before a time, and reports whether there were any.
func (l deathList) expire(reader int, before Instant) (hasChanged bool) {
	for id, at := range l {
		if at[reader] >= before {
			continue
		}
		hasChanged = true
		at[reader] = Never
		if at[forEvent] == Never && at[forLease] == Never {
			delete(l, id)
		} else {
			l[id] = at
		}
	}
	return hasChanged
}

// count returns the number of deaths that count for one reader, and the smallest of their IDs.
func (l deathList) count(reader int) (count int, smallestID string) {
	for id, at := range l {
		if at[reader] == Never {
			continue
		}
		count++
		if count == 1 || id < smallestID {
			smallestID = id
		}
	}
	return count, smallestID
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

// countInherited returns the number of members that were declared dead since a time, but before the node knew them.
func (l deathList) countInherited(since Instant) (count int) {
	for _, at := range l {
		if at[forEvent] == Never && at[forLease] >= since {
			count++
		}
	}
	return count
}
