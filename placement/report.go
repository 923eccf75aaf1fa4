package placement

import (
	"fmt"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// reported has the inputs of a report to the node. Shards.report runs after every change, and compares them to skip equal
// reports.
type reported struct {
	table *Table
	// held is the number of shards whose lease this member holds.
	held int
	// isOwnerless is true if the finding "no_owner" applies.
	isOwnerless bool
	// noLeases is the finding "gossip_lease" or "lease_without_quorum", or nil.
	noLeases *hearsay.Finding
	// overload is the finding "uneven_zones", or nil.
	overload *hearsay.Finding
}

// lasting times a problem that becomes a finding only if it lasts without interruption.
type lasting struct {
	// timers counts the times at which the problem has begun. Only the latest timer counts.
	timers            int
	isPresent, isLong bool
}

// hasLasted notes whether a problem is present, and reports whether it has been for patience. When the problem begins, it starts a
// timer that logs and reports the finding. The caller holds mu.
func (s *Shards) hasLasted(l *lasting, isPresent bool, patience time.Duration, finding func() hearsay.Finding) bool {
	if isPresent && !l.isPresent {
		l.timers++
		timer := l.timers
		s.node.After(patience, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if l.isPresent && l.timers == timer && !s.isClosed {
				l.isLong = true
				f := finding()
				s.warn(f.String(), "finding", f.Kind)
				s.report()
			}
		})
	}
	l.isPresent = isPresent
	l.isLong = l.isLong && isPresent
	return l.isLong
}

// library is the name under which the placement reports to its node.
func (s *Shards) library() string { return strings.TrimSuffix("placement/"+s.config.Name, "/") }

// report passes the placement's findings, metrics and settings to the node, if they may have changed. The command
// "hearsay doctor" compares the settings between members. The caller holds mu.
func (s *Shards) report() {
	now := reported{
		table:       s.Table(),
		isOwnerless: s.checkOwnerless(),
		noLeases:    s.withoutQuorum.Load(),
		overload:    s.longOverload(),
	}
	if s.lease != nil {
		now.held, now.noLeases = s.lease.held.Count(), s.lease.guard.finding.Load()
	}
	if s.isClosed || now == s.reported {
		return
	}
	s.reported = now
	owned := 0
	for _, owners := range now.table.owners {
		if isFirstOwner(s.self, owners) {
			owned++
		}
	}
	settings := fmt.Sprintf("{Shards: %d, Copies: %d, Filter: %q, rule %d}", s.own.shards, s.own.copies, s.own.filter, s.own.rule)
	var findings []hearsay.Finding
	if now.isOwnerless {
		findings = append(findings, s.noOwner())
	}
	for _, f := range []*hearsay.Finding{now.noLeases, now.overload} {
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
