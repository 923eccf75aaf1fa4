package membership

import (
	"maps"

	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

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
		m.deaths.expire(since)
	}
	dead, _ := m.deaths.count()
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
	dead, smallestDead := m.deaths.count()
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
type deathList map[string]death

type death struct {
	// at is when the view showed the death, or the time of the verdict if isInherited is true.
	at Instant
	// isInherited is true if the member was dead before the node knew it. That is no loss for this node.
	isInherited bool
}

// recentPeriods is how long a death counts, in probe intervals. When 10 of 512 members are cut off, they need 110 intervals to
// notice all deaths. Deaths that are much further apart have another cause, such as a cluster that replaces its members.
const recentPeriods = 600

// note records a change of the view at now. declaredAt is the time of the verdict, if the member is dead.
func (l deathList) note(id string, from, to Status, now, declaredAt Instant) {
	switch {
	case to != StatusDead || from == StatusLeaving:
		delete(l, id)
	case from.Live():
		l[id] = death{at: now}
	case from != StatusDead:
		l[id] = death{at: declaredAt, isInherited: true}
	}
}

// renew dates a listed death to now.
func (l deathList) renew(id string, now Instant) {
	if d, isListed := l[id]; isListed {
		d.at = now
		l[id] = d
	}
}

// expire forgets the deaths before a time.
func (l deathList) expire(before Instant) {
	maps.DeleteFunc(l, func(_ string, d death) bool { return d.at < before })
}

// count returns the number of deaths that the node has seen happen, and the smallest of their IDs.
func (l deathList) count() (count int, smallestID string) {
	for id, d := range l {
		if d.isInherited {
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
		if d, isListed := l[m.ID()]; m.status == StatusDead && (!isListed || d.isInherited) {
			count++
		}
	}
	return count
}

// countInherited returns the number of members that were declared dead since a time, but before the node knew them.
func (l deathList) countInherited(since Instant) (count int) {
	for _, d := range l {
		if d.isInherited && d.at >= since {
			count++
		}
	}
	return count
}
