package membership

import (
	"maps"
	"slices"
)

// outage has the members that have fallen silent together. If they are most of the cluster, this node is probably on the
// small side of a partition, and they run.
//
// Their deaths come one after another, and the first ones look like crashes. So an outage lasts until nobody has been
// accused for outageGapPeriods. That does not happen while unreachable members are shown as live: one of them is the successor
// of a member on this side. Deaths with a calm between them never add up, and neither do those with a closed port.
type outage struct {
	*core
	lost map[string]lostMember
	// peak is the greatest number of live members during the outage, and troubledAt the last time with a suspect or a loss.
	peak       int
	troubledAt Instant
	// acceptedAt is the time of the last Coordinator.AcceptView. Verdicts up to then are no losses.
	acceptedAt Instant

	// The results of count, for the view counted. absent is the number of lost members that have not answered again.
	// isMajor: fewer members answer than are silent, and new ones have not replaced these.
	counted      *View
	absent       int
	hasSuspects  bool
	isMajor      bool
	nextExpiryAt Instant
}

// lostMember is a member as the view had it when it was last live, and the end of that time.
type lostMember struct {
	viewMember
	at Instant
}

const (
	// outageGapPeriods: a member probes its successor within two periods, and accuses it within two more.
	outageGapPeriods = 4
	// outagePeriods is how long a loss counts in a cluster that is never calm. After a partition, 10 of 512 members need
	// 110 periods to notice all deaths.
	outagePeriods = 120
)

// noteChange notes that the next view has another version of a member.
func (o *outage) noteChange(before, after viewMember) {
	id := after.ID()
	e := o.table.LookupID(id)
	switch {
	case e == nil: // forgotten by the table, which says nothing about the member
	case after.status != StatusDead:
		delete(o.lost, id)
	case !before.status.Live(), before.status == StatusLeaving, id == o.cfg.ID:
	case !e.Live() && o.acceptedAt != 0 && e.VerdictChangedAt() <= o.acceptedAt:
	case o.isolation.isOn || !after.evidence.isProof():
		if o.lost == nil {
			o.lost, o.peak = make(map[string]lostMember), o.view.Len()
		}
		o.lost[id], o.troubledAt = lostMember{before, o.now}, o.now
	}
}

// isProof reports whether the evidence is more than silence.
func (e Evidence) isProof() bool { return e == EvidenceClosedPort || e == EvidenceOtherNode }

// count counts the members if the view has changed. Suspects count as silent, so that the first death can already tell.
func (o *outage) count() {
	if len(o.lost) == 0 {
		o.end()
		return
	}
	if o.hasSuspects {
		o.troubledAt = o.now
	}
	if o.counted == o.view {
		return
	}
	o.counted, o.peak, o.absent = o.view, max(o.peak, o.view.Len()), 0
	dead, returning := 0, 0
	for id := range o.lost {
		switch m, isKnown := o.view.find(id); {
		case !isKnown:
			o.absent++
		case m.isReturning:
			returning++
		default:
			o.absent++
			dead++
		}
	}
	suspects := o.countSuspects()
	answering := o.view.Len() + returning - suspects
	if self, ok := o.view.find(o.cfg.ID); ok && !self.status.Live() {
		answering++
	}
	o.hasSuspects = suspects > 0
	o.isMajor = dead > 0 && answering < dead+suspects && 2*answering < o.peak
}

// countSuspects returns the number of members that the view shows as live, and that are accused of silence.
func (o *outage) countSuspects() (count int) {
	for i := range o.trackedMembers.Len() {
		if e := o.table.Lookup(o.trackedMembers.At(i).Key); e != nil {
			if m, ok := o.view.live.Find(e.ID()); ok && m.evidence == EvidenceNoAnswer {
				count++
			}
		}
	}
	return count
}

// expire ends the outage after a calm, and else drops its old losses. Call it only while the view is current.
func (o *outage) expire() {
	switch {
	case len(o.lost) == 0:
	case o.troubledAt <= o.afterPeriods(-outageGapPeriods):
		o.end()
	case o.now >= o.nextExpiryAt:
		o.nextExpiryAt, o.counted = o.afterPeriods(outageGapPeriods), nil
		maps.DeleteFunc(o.lost, func(_ string, m lostMember) bool { return m.at <= o.afterPeriods(-outagePeriods) })
	}
}

func (o *outage) end() { *o = outage{core: o.core, acceptedAt: o.acceptedAt} }

func (o *outage) has(id string) bool {
	_, ok := o.lost[id]
	return ok
}

// members returns the lost members, sorted by ID.
func (o *outage) members() []viewMember {
	members := make([]viewMember, 0, len(o.lost))
	for _, id := range slices.Sorted(maps.Keys(o.lost)) {
		members = append(members, o.lost[id].viewMember)
	}
	return members
}
