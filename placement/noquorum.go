package placement

import (
	"fmt"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// A placement without Config.Quorum has no leaseholders. A program that waits for a lease all the same would never do its work,
// so the methods in holds.go report it here.

// noteLeaseIsWanted raises the finding "lease_without_quorum". An observer can have no quorum, and is not expected to hold
// anything. Only the first call allocates, and takes mu.
func (s *Shards) noteLeaseIsWanted() {
	if s.withoutQuorum.Load() != nil || s.node.Observer() {
		return
	}
	f := &hearsay.Finding{
		Kind: "lease_without_quorum", Nodes: []string{s.self},
		Problem: fmt.Sprintf("asks for leases of placement %q, which has no quorum, so it never holds a shard", s.config.Name),
		Remedy:  "set placement.Config.Quorum to the result of quorum.Start, on all members of the placement",
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	isFirst := s.withoutQuorum.CompareAndSwap(nil, f)
	if !isFirst || s.isClosed {
		return
	}
	s.warn(f.String(), "finding", f.Kind)
	s.report()
	stop, removeNeed := s.stop, s.host.AddPart(s.needWithoutQuorum)
	s.stop = func() {
		removeNeed()
		stop()
	}
}

// needWithoutQuorum keeps the member from becoming ready while members of release 0.6 hold shards with the gossip lease. That halts
// a rolling deployment which would replace all leaseholders by members that hold nothing.
func (s *Shards) needWithoutQuorum() nodeapi.Need {
	rivals := map[string]bool{}
	for m := range s.node.View().Members() {
		if s.isRival(s.entryOf(m)) {
			rivals[m.ID] = true
		}
	}
	if len(rivals) == 0 {
		return nodeapi.Need{}
	}
	return nodeapi.Need{IsEssential: true, Text: fmt.Sprintf("%s has no quorum, and %s: %s; %s",
		s.library(), stillGossip, strings.Join(firstNames(rivals), ", "), upgradeStep)}
}
