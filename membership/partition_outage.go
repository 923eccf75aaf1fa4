package membership

import (
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// outage has the members that have fallen silent together. If they are most of the cluster, this node is probably on the smaller
// side of a partition, and they still run. The assessor, which judges whether the view can be trusted, then marks the view as
// stale, and View.LastGood keeps these members.
//
// The deaths of these members come one after another, and the first look like crashes. So an outage lasts until a "calm":
// partition.CalmPeriods probe intervals in which nobody is suspect. No calm comes while the view shows members of another side as
// live, because probes of them keep failing. Deaths with a calm between them belong to different outages. A death that a closed
// port explains belongs to none.
type outage struct {
	*core
	// lost has the members that have died in the outage and are still shown as dead, by ID. It is empty if there is no outage.
	lost map[string]lostMember
	// peak is the greatest number of live members during the outage.
	peak int
	// troubledAt is the last time with a suspect or a death. The calm is measured from it.
	troubledAt Instant
	// nextExpiryAt is when expire next looks for old deaths.
	nextExpiryAt Instant
	// acceptedAt is the time of the last Coordinator.AcceptView, or 0. An operator has vouched for the verdicts up to then, so
	// they begin no outage. This is the only field that outlasts an outage.
	acceptedAt Instant

	// counted is the view for which the method count has computed the fields below.
	counted *View
	// absent is the number of lost members that have not refuted their death.
	absent int
	// hasSuspects is true if a live member is accused of silence.
	hasSuspects bool
	// isMajor is true if the outage leaves this node on the smaller side.
	isMajor bool
}

// lostMember is a member as the view had it when it was last live.
type lostMember struct {
	viewMember
	diedAt Instant
}

// outagePeriods is how long a death stays in the outage of a cluster that is never calm, in probe intervals. When 10 of
// 512 members are cut off, they need 110 intervals to notice all deaths.
const outagePeriods = 120

// noteChange notes that the next view has another version of a member.
func (o *outage) noteChange(before, after viewMember) {
	id := after.ID()
	e := o.table.LookupID(id)
	if e == nil {
		return // the table has dropped an old record, which says nothing about the member
	}
	if after.status != StatusDead {
		delete(o.lost, id)
		return
	}
	isUnannounced := before.status.Live() && before.status != StatusLeaving && id != o.cfg.ID
	isAccepted := !e.Live() && o.acceptedAt != 0 && e.VerdictChangedAt() <= o.acceptedAt
	// A closed port normally proves that the process has ended. But if this node is isolated (hears no member at all), its own
	// firewall may be rejecting the probes.
	mayRun := o.partition.IsIsolated() || !after.evidence.isProof()
	if isUnannounced && mayRun && !isAccepted {
		o.add(before)
	}
}

// add adds a member to the outage, which begins with the first.
func (o *outage) add(m viewMember) {
	if o.lost == nil {
		o.lost = make(map[string]lostMember)
		o.peak = o.view.Len()
	}
	o.lost[m.ID()] = lostMember{m, o.now}
	o.troubledAt = o.now
}

// isProof reports whether the evidence shows that a process has ended, which mere silence does not.
func (e Evidence) isProof() bool { return e == EvidenceClosedPort || e == EvidenceOtherNode }

// count brings absent, hasSuspects and isMajor up to date with the view.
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
	o.counted = o.view
	o.peak = max(o.peak, o.view.Len())

	dead, returning := o.countLost()
	suspects := o.countSuspects()
	count := partition.Count{Answering: o.view.Len() + returning - suspects, Suspect: suspects, Dead: dead, Expected: o.peak}
	if self, ok := o.view.find(o.cfg.ID); ok && !self.status.Live() {
		// view.Len counts only live members, but this node is on its own side even while it shows itself as dead.
		count.Answering++
	}
	o.absent = len(o.lost) - returning
	o.hasSuspects = suspects > 0
	o.isMajor = dead > 0 && count.Side() == partition.Smaller
}

// countLost counts the lost members that the view still lists. A returning member has refuted its death, and so answers,
// but is shown as dead until it has caught up.
func (o *outage) countLost() (dead, returning int) {
	for id := range o.lost {
		m, isListed := o.view.find(id)
		if !isListed {
			continue
		}
		if m.isReturning {
			returning++
		} else {
			dead++
		}
	}
	return dead, returning
}

// countSuspects returns the number of members that the view shows as live, and that are accused of silence.
// The detector tracks every suspect, which saves a pass over the whole view.
func (o *outage) countSuspects() (count int) {
	for i := range o.trackedMembers.Len() {
		e := o.table.Lookup(o.trackedMembers.At(i).Key)
		if e == nil {
			continue
		}
		if m, ok := o.view.live.Find(e.ID()); ok && m.evidence == EvidenceNoAnswer {
			count++
		}
	}
	return count
}

// expire ends the outage after a calm, and otherwise drops its old deaths. Call it only while the view is current: on the
// smaller side, the outage must last as long as the partition.
func (o *outage) expire() {
	if len(o.lost) == 0 {
		return
	}
	if o.troubledAt <= o.afterPeriods(-partition.CalmPeriods) {
		o.end()
		return
	}
	if o.now >= o.nextExpiryAt {
		o.nextExpiryAt = o.afterPeriods(partition.CalmPeriods)
		o.counted = nil
		maps.DeleteFunc(o.lost, func(_ string, m lostMember) bool { return m.diedAt <= o.afterPeriods(-outagePeriods) })
	}
}

func (o *outage) end() { *o = outage{core: o.core, acceptedAt: o.acceptedAt} }

func (o *outage) has(id string) bool {
	_, ok := o.lost[id]
	return ok
}

// members returns the lost members as they were when last live, sorted by ID.
func (o *outage) members() []viewMember {
	members := make([]viewMember, 0, len(o.lost))
	for _, id := range slices.Sorted(maps.Keys(o.lost)) {
		members = append(members, o.lost[id].viewMember)
	}
	return members
}
