package placement

import (
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// explain returns one sentence on why this node can serve no shard, with the remedy. It returns "" if the placement has
// owners, and the node is in contact or an observer. It does not take mu.
func (s *Shards) explain() string {
	current := s.current.Load()
	if current.isLast {
		return s.self + ": has closed the placement or stopped; ask another member"
	}
	if f := s.guard.finding.Load(); f != nil {
		return f.String()
	}
	if !s.node.Observer() {
		if problem := s.lease.problem(); problem != "" {
			return problem
		}
	}
	if !current.hasOwners() {
		return s.noOwner().String()
	}
	return ""
}

// hasTimedOut reports whether the wait for a majority has exceeded Config.MajorityTimeout.
func (s *Shards) hasTimedOut(c hearsay.Contact) bool {
	return s.config.MajorityTimeout > 0 && c.MissingFor >= s.config.MajorityTimeout
}

// hasOwners reports whether a member may own shards.
func (t *Table) hasOwners() bool { return len(t.members) > 0 && t.members[0].Weight > 0 }

// noOwner returns the finding for a table without owners.
func (s *Shards) noOwner() hearsay.Finding {
	f := hearsay.Finding{
		Kind: "no_owner", Nodes: []string{s.self},
		Problem: fmt.Sprintf("placement %q has no owner: no available member has opened it", s.config.Name),
		Remedy:  "start such a member, or make one healthy; to list the members, run: hearsay members",
	}
	if name := s.config.Filter.Name; name != "" {
		f.Problem += fmt.Sprintf(" and passes the filter %q", name)
	}
	if s.config.Quorum != nil {
		f.Problem += " and can hold shards through the quorum"
		f.Remedy += "; to check the quorum, run: hearsay quorum status"
	}
	if !s.node.Joined() {
		f.Remedy = "this node has not joined the cluster yet: start a seed, or correct the seeds"
	}
	if len(s.Table().members) > 0 {
		f.Problem += ", so its shards stay with the members that have their data"
	}
	return f
}

// vacancyLimit is for how long a placement has no owner before that is a finding, unless five probe intervals are longer.
// After a start, the state of the members is still on its way.
const vacancyLimit = 5 * time.Second

// vacancy is a time in which a placement has no owner.
type vacancy struct {
	// isLong: it has lasted for vacancyLimit.
	isLong bool
}

// isLongVacant reports whether the placement has had no owner for vacancyLimit. When that time is over, it warns and
// calls report. A node that sees no member has another finding. The caller holds mu.
func (s *Shards) isLongVacant() bool {
	if s.isClosed || s.Table().hasOwners() || s.node.View().Len() == 0 {
		s.vacancy = nil
		return false
	}
	if s.vacancy == nil {
		begun := &vacancy{}
		s.vacancy = begun
		s.node.After(max(vacancyLimit, 5*s.runtime.ProbeInterval()), func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.vacancy == begun && !s.isClosed {
				begun.isLong = true
				f := s.noOwner()
				s.warn(f.String(), "finding", f.Kind)
				s.report()
			}
		})
	}
	return s.vacancy.isLong
}
