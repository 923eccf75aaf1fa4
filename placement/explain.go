package placement

import (
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

// This file tells users why a placement serves nothing: in the errors of package sharded (explain), and in the finding
// "no_owner", which report.go passes to the node.

// explain returns one sentence on why this node can serve no shard, with the remedy. It returns "" if the placement has
// owners, and the node can hold shards or has no quorum. It does not take mu.
func (s *Shards) explain() string {
	current := s.current.Load()
	// isLast marks the snapshot that Close stores.
	if current.isLast {
		return s.self + ": has closed the placement or stopped; ask another member"
	}
	if s.lease != nil {
		if f := s.lease.guard.finding.Load(); f != nil {
			return f.String()
		}
		if problem := s.lease.service.Problem(); problem != "" {
			return problem
		}
	}
	if !current.hasOwners() {
		return s.noOwner().String()
	}
	return ""
}

// hasOwners reports whether any member has a weight above 0. Such members are sorted first.
func (t *Table) hasOwners() bool { return len(t.members) > 0 && t.members[0].Weight > 0 }

// noOwner returns the finding for a table without owners.
func (s *Shards) noOwner() hearsay.Finding {
	f := hearsay.Finding{
		Kind: diagnosis.NoOwner, Nodes: []string{s.self}, Subject: diagnosis.Named(diagnosis.OfMap, s.config.Name),
		Problem: fmt.Sprintf("placement %q has no owner: no available member has opened it", s.config.Name),
		Remedy:  "start such a member, or make one healthy; to list the members, run: hearsay members",
	}
	if name := s.config.Filter.Name; name != "" {
		f.Problem += fmt.Sprintf(" and passes the filter %q", name)
	}
	if s.lease != nil {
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

// ownerlessLimit is how long a placement must have no owner before that is a finding, unless five probe intervals are
// longer. A short time without owners is normal after a start, while the state of the members is on its way.
const ownerlessLimit = 5 * time.Second

// checkOwnerless reports whether the placement has had no owner for ownerlessLimit. An empty view and the wait for a lease from
// the quorum do not count, because the node and the quorum have their own findings for them. Nor does the stop of the last
// member, which serves its shards to the end. The caller holds mu.
func (s *Shards) checkOwnerless() bool {
	hasOtherFinding := s.node.View().Len() == 0 || s.lease != nil && !s.lease.isValid()
	isEnding := s.isClosed || s.host.IsStopping()
	isOwnerless := !isEnding && !s.Table().hasOwners() && !hasOtherFinding
	return s.hasLasted(&s.ownerless, isOwnerless, max(ownerlessLimit, 5*s.runtime.ProbeInterval()), s.noOwner)
}
