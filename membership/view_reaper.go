package membership

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// reaper decides which dead members users no longer find in listings: see Config.ReapAfter.
//
// No timer can tell a lost host from a partition. So reaping sets Member.Reaped in this node's view, and does nothing else.
// The member stays dead in the table, in the view and in the state file. Majorities count it, libraries wait for its data,
// and reconnect attempts find it, all as before. Other nodes learn nothing, so their settings and releases do not matter.
//
// The one harm that remains is to hide a partition from the operator. A node that may be in one reaps no further members.
type reaper struct {
	*core
	assessor *assessor
	majority *majority

	// horizon is the time before which deaths are reaped. It never falls, so later trouble lists no member again.
	horizon Instant
}

// start sets the first horizon. Peers and the state file give the age of each death, so a new process never lists
// the old ones.
func (r *reaper) start() { r.horizon = r.now.Add(-r.cfg.ReapAfter) }

// isReaped reports whether a member is reaped, if the view shows it as dead. Those for which a restarted node waits are not.
func (r *reaper) isReaped(e *records.Entry) bool {
	return r.cfg.ReapAfter > 0 && !e.Live() && e.VerdictChangedAt() < r.horizon && !slices.Contains(r.assessor.expected, e.ID())
}

// step reaps the members that are due. Call it once per period, with the shortfall of the lease.
func (r *reaper) step(shortfall *Shortfall) {
	if r.cfg.ReapAfter == 0 || r.view.Freshness != FreshnessCurrent || shortfall != nil || r.isHalved() {
		return
	}
	r.horizon = max(r.horizon, min(r.now.Add(-r.cfg.ReapAfter), r.outageSince()))
	for _, e := range r.table.Gone() {
		if m, ok := r.view.gone.Find(e.ID()); ok && m.status == StatusDead && !m.isReaped && r.isReaped(e) {
			r.recompute(e)
		}
	}
}

// isHalved reports whether half of the members have fallen silent, and are neither replaced nor forgotten. Both of two equal
// halves have a current view.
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
