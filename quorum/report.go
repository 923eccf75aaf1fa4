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
	findings, logged := g.findings(patiencePeriods*g.session.period), map[string]string{}
	for _, f := range findings {
		if logged[f.Kind] = f.Problem; r.logged[f.Kind] != f.Problem {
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
			"locks_held":     float64(g.holdings.count) * gauge(g.holdings.hasLease),
		},
		Counters: map[string]float64{"elections_won": float64(r.elections), "leases_lost": float64(r.lapses), "file_writes": float64(g.disk.writes)},
	})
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
