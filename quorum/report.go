package quorum

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// library is the name under which a group reports to its node.
const library = "quorum"

// reporter has the state behind the group's metrics, log messages and findings (findings.go). Much of it records how long
// a problem has lasted. All times are monotonic.
type reporter struct {
	// reportAt is the time of the next report to the node.
	reportAt time.Duration
	// logged has the text of each finding in the last report, so that only changes are logged.
	logged map[string]bool
	// discarded is the reason why the member last gave up its Raft log, or "".
	discarded string
	// discardedAt is when that happened.
	discardedAt time.Duration
	// publishErr is the error of the last attempt to publish this member's state, or nil.
	publishErr         error
	allVotersPresentAt time.Duration
	// elections counts the Raft elections that this process has won.
	elections  uint64
	leasesLost uint64
	// leaseEndsAt is the end of the latest lease, or 0.
	leaseEndsAt time.Duration
	// commit is Raft's commit index at the last report.
	commit uint64
	// commitAt is the last time at which commit had advanced, or this member was not a leader waiting for a commit.
	commitAt time.Duration
	// candidates has the node IDs of the candidates while there are fewer than expected, and is nil otherwise.
	candidates []string
	// candidatesAt is since when these same candidates have been too few.
	candidatesAt time.Duration
}

// report passes the findings and metrics to the node, at most once per probe interval. It is called at each tick.
func (g *Group) report() {
	r := &g.reporter
	if !g.isDue(r.reportAt) {
		return
	}
	r.reportAt = g.in(g.interval)
	present, missing := g.presentAndMissingVoters()
	if len(missing) == 0 {
		r.allVotersPresentAt = g.now.monotonic
	}
	g.watchCommit()
	g.watchCandidates()
	if g.hasFoundCluster() {
		g.runtime.Host.NoteClusterFound()
	}
	findings := g.findings(patienceIntervals * g.session.interval)
	findings = append(findings, g.stranded()...) // Status omits these, because scripts take its findings for faults of the quorum
	logged := map[string]bool{}
	for _, f := range findings {
		logged[f.Problem] = true
		if !r.logged[f.Problem] {
			g.node.Logger().Warn(f.String(), "finding", f.Kind)
		}
	}
	r.logged = logged
	g.node.Report(library, hearsay.Report{
		Findings: findings,
		Gauges: map[string]float64{
			"has_lease":      gauge(g.holdings.hasLease),
			"is_voter":       gauge(g.replica != nil && slices.Contains(raftIDs(present), g.replica.id)),
			"is_leader":      gauge(g.replica != nil && g.replica.leader != nil),
			"voters":         float64(len(g.session.voters)),
			"voters_missing": float64(len(missing)),
			"candidates":     float64(len(g.adverts.candidates)),
			"locks_held":     float64(g.heldLocks()),
		},
		Counters: map[string]float64{
			"elections_won": float64(r.elections),
			"leases_lost":   float64(r.leasesLost),
			"file_writes":   float64(g.disk.writes),
		},
	})
}

// heldLocks counts the locks whose lease lasts.
func (g *Group) heldLocks() (count int) {
	if g.holdings.hasLease {
		count = g.holdings.count
	}
	// Each lock with a TTL has a long session, with a lease of its own.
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

// watchCommit tracks how long the commit index has stood still, for the finding quorum_stalled.
func (g *Group) watchCommit() {
	r := &g.reporter
	commit := g.log.HardState().GetCommit()
	if commit != r.commit || !g.awaitsCommit() {
		r.commit = commit
		r.commitAt = g.now.monotonic
	}
}

// watchCandidates tracks how long there have been too few candidates, for the finding quorum_few_candidates. The time
// starts again whenever the candidates change, because a rolling restart lacks one candidate after another.
func (g *Group) watchCandidates() {
	r, adverts := &g.reporter, &g.adverts
	var tooFew []string
	if len(adverts.candidates) < adverts.expect() {
		tooFew = membersOf(adverts.candidates)
	}
	if tooFew == nil || !slices.Equal(tooFew, r.candidates) {
		r.candidates = tooFew
		r.candidatesAt = g.now.monotonic
	}
}

// hasFoundCluster reports whether the group works, with most of its candidates. A restarted node normally waits for the
// members that it remembers before it trusts its view. A working quorum ends that wait, since the rest may be short-lived
// clients that never return. A single candidate proves nothing: it also works when it is cut off.
func (g *Group) hasFoundCluster() bool {
	count := len(g.adverts.candidates)
	return g.holdings.hasLease && count > 1 && 2*count > g.adverts.expect()
}

// reportLease counts and logs the gaps in the lease, including a gap that passed while the process was paused. remaining
// is the rest of the present lease.
func (g *Group) reportLease(remaining time.Duration) {
	r, hadLease := &g.reporter, g.holdings.hasLease
	hasRunOut := remaining == 0 || g.isDue(r.leaseEndsAt)
	if hadLease && hasRunOut {
		r.leasesLost = r.leasesLost + 1
		hadLease = false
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
