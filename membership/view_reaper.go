package membership

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// reaper keeps member listings from filling up with hosts that are gone for good. To reap a member is to leave it out of
// listings once it has been dead for Config.ReapAfter. viewPublisher asks isReaped when it builds a view.
//
// No timer can tell a lost host from a partition. So reaping sets Member.Reaped in this node's view, and does nothing else.
// The member stays dead in the table, in the view and in the state file. Majorities count it, libraries wait for its data,
// and reconnect attempts find it, all as before. Other nodes learn nothing, so their settings and releases do not matter.
//
// The one harm that remains is to hide a partition from the operator. A node that may be partitioned reaps no further members.
type reaper struct {
	*core
	// assessor tells which absent members the node still waits for.
	assessor *assessor
	// majority tells whether the node has lost half of its members.
	majority *majority

	// horizon is the time before which a member must have died to be reaped. It never falls, so a later partition does not
	// bring reaped members back into the listings.
	horizon Instant
}

// start sets the first horizon. Peers and the state file give the age of each death, so a new process does not list
// members that died long before it started.
func (r *reaper) start() { r.horizon = r.now.Add(-r.cfg.ReapAfter) }

// isReaped reports whether a member counts as reaped, provided that the view shows it as dead. A member that this node
// still waits for after a restart is never reaped.
func (r *reaper) isReaped(e *records.Entry) bool {
	isDue := r.cfg.ReapAfter > 0 && !e.Live() && e.VerdictChangedAt() < r.horizon
	return isDue && !slices.Contains(r.assessor.expected, e.ID())
}

// step advances the horizon, and has the next view mark the members that died before it. The coordinator calls step once
// per probe interval.
func (r *reaper) step() {
	if r.cfg.ReapAfter == 0 {
		return
	}
	mayBePartitioned := r.view.Freshness != FreshnessCurrent || r.isHalved()
	if mayBePartitioned {
		return
	}
	r.horizon = max(r.horizon, min(r.now.Add(-r.cfg.ReapAfter), r.outageSince()))
	for _, e := range r.table.Gone() {
		m, ok := r.view.gone.Find(e.ID())
		isListedAsDead := ok && m.status == StatusDead && !m.isReaped
		if isListedAsDead && r.isReaped(e) {
			r.markForNextView(e)
		}
	}
}

// isHalved reports whether at least half of the members have died without proof (such as a closed port), and are neither
// replaced nor forgotten. Freshness does not reveal such a partition, because both of two equal halves have a current
// view.
func (r *reaper) isHalved() bool {
	if r.majority.halvedBy == 0 {
		return false
	}
	silent := 0
	for m := range r.view.Dead() {
		if !m.Reaped && !m.Evidence.isProof() {
			silent++
		}
	}
	count := partition.Count{Answering: r.view.Len(), Dead: silent, Expected: r.view.Len() + silent}
	return count.Side() != partition.Larger
}

// outageSince returns the time of the first death that may still turn out to be part of a partition, or Never.
func (r *reaper) outageSince() Instant {
	since := Never
	for _, e := range r.table.Gone() {
		if r.assessor.outage.has(e.ID()) || r.view.status(e.ID()).Live() {
			since = min(since, e.VerdictChangedAt())
		}
	}
	return since
}
