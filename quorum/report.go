package quorum

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// library is the name under which a group reports to its node.
const library = "quorum"

// reporter tells the operators about the group.
type reporter struct {
	reportAt time.Duration
	// logged has the findings that the log has, by kind.
	logged map[string]string
	// discarded is the reason why the member gave up a log at discardedAt, or "".
	discarded   string
	discardedAt time.Duration
	advertErr   error
	// completeAt is the last time at which no voter was missing.
	completeAt        time.Duration
	elections, lapses uint64
	// leaseEndsAt is the end of the latest lease, or 0.
	leaseEndsAt time.Duration
	// commit is the commit index. commitAt is the last time at which it has moved, or had no reason to.
	commit   uint64
	commitAt time.Duration
	// candidates has their names while they are fewer than expected, and candidatesAt is since when they have been the same.
	candidates   []string
	candidatesAt time.Duration
}

// report updates findings and metrics once in a period.
func (g *Group) report() {
	r := &g.reporter
	if !g.isDue(r.reportAt) {
		return
	}
	r.reportAt = g.in(g.period)
	present, missing := g.splitVoters()
	if len(missing) == 0 {
		r.completeAt = g.now.monotonic
	}
	g.watchCommit()
	g.watchCandidates()
	if g.hasFoundCluster() {
		g.runtime.Machine.NoteClusterFound()
	}
	findings, logged := g.findings(patiencePeriods*g.session.period), map[string]string{}
	for _, f := range findings {
		logged[f.Kind] = f.Problem
		if r.logged[f.Kind] != f.Problem {
			g.node.Logger().Warn(f.String(), "finding", f.Kind)
		}
	}
	r.logged = logged
	g.node.Report(library, hearsay.Report{
		Findings: findings,
		Gauges: map[string]float64{
			"has_lease":      gauge(g.holdings.hasLease),
			"is_voter":       gauge(g.replica != nil && slices.Contains(replicasOf(present), g.replica.id)),
			"is_leader":      gauge(g.replica != nil && g.replica.leader != nil),
			"voters":         float64(len(g.session.voters)),
			"voters_missing": float64(len(missing)),
			"candidates":     float64(len(g.directory.candidates)),
			"locks_held":     float64(g.heldLocks()),
		},
		Counters: map[string]float64{"elections_won": float64(r.elections), "leases_lost": float64(r.lapses), "file_writes": float64(g.disk.writes)},
	})
}

// heldLocks counts the locks whose lease lasts.
func (g *Group) heldLocks() (count int) {
	if g.holdings.hasLease {
		count = g.holdings.count
	}
	for _, s := range g.holdings.longSessions {
		if s.stage == stageHolding {
			count++
		}
	}
	return count
}

// awaitsCommit reports whether this member is the leader, and has entries that are not committed.
func (g *Group) awaitsCommit() bool {
	return g.replica != nil && g.replica.leader != nil && g.log.HardState().GetCommit() < g.log.Last()
}

func (g *Group) watchCommit() {
	r, commit := &g.reporter, g.log.HardState().GetCommit()
	if commit != r.commit || !g.awaitsCommit() {
		r.commit, r.commitAt = commit, g.now.monotonic
	}
}

// watchCandidates begins anew after each change, because a rolling restart lacks one candidate after another.
func (g *Group) watchCandidates() {
	r, d := &g.reporter, &g.directory
	var tooFew []string
	if len(d.candidates) < d.expect() {
		tooFew = membersOf(d.candidates)
	}
	if tooFew == nil || !slices.Equal(tooFew, r.candidates) {
		r.candidates, r.candidatesAt = tooFew, g.now.monotonic
	}
}

// hasFoundCluster reports whether the group works, with most of its candidates. A restarted node then need not wait for its other
// saved members, which may be workers that never return. A single candidate proves nothing: it also works when it is cut off.
func (g *Group) hasFoundCluster() bool {
	count := len(g.directory.candidates)
	return g.holdings.hasLease && count > 1 && 2*count > g.directory.expect()
}

// reportLease counts and logs the gaps in the lease, also those that the process has slept through.
func (g *Group) reportLease(remaining time.Duration) {
	r, hadLease := &g.reporter, g.holdings.hasLease
	if hadLease && (remaining == 0 || g.isDue(r.leaseEndsAt)) {
		r.lapses, hadLease = r.lapses+1, false
	}
	switch {
	case remaining == 0:
		return
	case r.leaseEndsAt == 0:
		g.node.Logger().Info("has a lease of the quorum")
	case !hadLease:
		g.node.Logger().Info("has a lease of the quorum again", "gap", max(g.ago(r.leaseEndsAt), 0).Round(time.Millisecond))
	}
	r.leaseEndsAt = g.in(remaining)
}

func gauge(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// splitVoters returns the last known voters, by whether they are running with their logs.
func (g *Group) splitVoters() (present, missing []quorumv1.Voter) {
	for _, v := range g.session.voters {
		if g.directory.byReplica[v.Replica] != nil {
			present = append(present, v)
		} else {
			missing = append(missing, v)
		}
	}
	return present, missing
}
