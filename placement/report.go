package placement

import (
	"fmt"
	"strings"

	"github.com/hearsay-gossip/hearsay"
)

// reported is what the latest report to the node was made of.
type reported struct {
	table    *Table
	held     int
	isVacant bool
	overlap  *hearsay.Finding
	skipped  *hearsay.Finding
	overload *hearsay.Finding
}

// library is the name under which the placement reports to its node.
func (s *Shards) library() string { return strings.TrimSuffix("placement/"+s.config.Name, "/") }

// report gives the node the settings, which hearsay doctor compares, the findings and the metrics if they may have
// changed. The caller holds mu.
func (s *Shards) report() {
	now := reported{
		table: s.Table(), held: s.lease.heldCount(), isVacant: s.isLongVacant(),
		overlap: s.overlaps.found, skipped: s.guard.finding.Load(), overload: s.longOverload(),
	}
	if s.isClosed || now == s.reported {
		return
	}
	s.reported = now
	owned := 0
	for _, owners := range now.table.owners {
		if len(owners) > 0 && owners[0] == s.self {
			owned++
		}
	}
	settings := fmt.Sprintf("{Shards: %d, Copies: %d, Filter: %q, rule %d}", s.own.shards, s.own.copies, s.own.filter, s.own.rule)
	var findings []hearsay.Finding
	if now.isVacant {
		findings = append(findings, s.noOwner())
	}
	for _, f := range []*hearsay.Finding{now.overlap, now.skipped, now.overload} {
		if f != nil {
			findings = append(findings, *f)
		}
	}
	s.node.Report(s.library(), hearsay.Report{
		Findings: findings,
		Settings: map[string]string{fmt.Sprintf("placement %q", s.config.Name): settings},
		Gauges:   map[string]float64{"shards_owned": float64(owned), "shards_held": float64(now.held)},
	})
}
