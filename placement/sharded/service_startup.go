package sharded

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyhttp"
)

// startup tracks the time until a member first has the replicas of all shards that it owns. The node is not ready
// meanwhile, so that a rolling deployment does not stop the next member too early. Leaseholders send these replicas without
// delay, and draining members wait for this member.
type startup struct {
	// isOver becomes true once, in reviewStartup.
	isOver atomic.Bool
	// wasEmpty is true if the member has started without replicas. It is set before the first check.
	wasEmpty bool
	// wasWithdrawn is true once the member may have left the placement, for want of its Store or its lease.
	wasWithdrawn atomic.Bool
	// batches counts the messages with existing data that have arrived, as a sign of progress. New writes do not count,
	// because a replica whose transfer is stuck gets them too.
	batches atomic.Uint64
	// advertWait delays readiness while too few members are known to run the service.
	advertWait nodeapi.AdvertWait
}

// need tells the node's readiness check what the member still lacks. The zero Need means nothing. The member does not wait
// for shards that cannot serve.
func (s *Service) need() nodeapi.Need {
	if refusal := s.haltingFinding(); refusal != nil {
		// The member stores no shards. If it were ready, a deployment would replace the members that have the data.
		return nodeapi.Need{Text: s.reportName() + ": " + refusal.Problem + ": " + refusal.Remedy, IsEssential: true}
	}
	if s.placement.IsClosed() {
		return nodeapi.Need{}
	}
	if _, isLacking := s.web.LacksRoutes(); isLacking {
		// Likewise, because no request for its keys can succeed.
		return nodeapi.Need{Text: s.reportName() + ": " + keyhttp.ErrNoRoutes.Error(), IsEssential: true}
	}
	if old := s.topology.Load().oldMembers(); old != nil {
		// Likewise, because they can pass no data to this member.
		return nodeapi.Need{Text: s.reportName() + ": " + old.String(), IsEssential: true}
	}
	if err := s.fillProblem(); err != nil && s.startup.wasEmpty && !s.startup.isOver.Load() {
		// Likewise. A member that has started with replicas is not held up, because the others may need those.
		return nodeapi.Need{Text: fmt.Sprintf("%s: the member is new, and cannot store its replicas: %v", s.reportName(), err), IsEssential: true}
	}
	return cmp.Or(s.needToGet(), s.needToServe(), s.needToGive())
}

// fillProblem returns why the member's disk takes no replicas, or nil.
func (s *Service) fillProblem() error { return cmp.Or(s.disk.problem(), s.space.problem()) }

// haltingFinding returns a reason why the member stores no shards, if that also keeps it from becoming ready. Otherwise it returns nil.
func (s *Service) haltingFinding() *hearsay.Finding {
	if f := s.binding.finding(); f != nil && f.Kind == kindMismatch && !s.config.Cache {
		return f
	}
	return s.abandonedFinding()
}

// needToGet names the replicas that other members have yet to send to this one. It also waits while the quorum is down: the member
// owns shards only if it has seen the quorum work, so the outage may be short.
func (s *Service) needToGet() nodeapi.Need {
	if !s.isStarting() {
		return nodeapi.Need{}
	}
	if s.placement.IsEntering() || s.isReentering() {
		return nodeapi.Need{Text: s.reportName() + ": the member does not know its shards yet"}
	}
	top := s.topology.Load()
	if !s.hasEnoughMembers(top) {
		return nodeapi.Need{}
	}
	available := 0
	for _, shard := range s.lackingShards() {
		if top.replicas.Has(shard) {
			available++
		}
	}
	if available == 0 {
		return nodeapi.Need{}
	}
	text := fmt.Sprintf("%s: the member is still getting the replicas of %d shards", s.reportName(), available)
	return nodeapi.Need{Text: text, Progress: s.startup.batches.Load()}
}

// hasEnoughMembers reports whether the running members can form an in-sync set.
func (s *Service) hasEnoughMembers(top *topology) bool { return 1+len(top.others) >= s.minReplicas() }

// needToGive names the shards that only this member has, while others wait for them. Those members may have become ready
// before this one started, when nobody could send them anything, as when a cluster of one grows.
func (s *Service) needToGive() nodeapi.Need {
	top := s.topology.Load()
	if s.disk == nil || s.config.Placement.Copies == 1 || top == nil {
		return nodeapi.Need{}
	}
	isWaiting := func(m *member) bool {
		state, _ := top.view.Get(m.ID)
		return m.advert.IsStarting && nodeapi.IsStaying(state)
	}
	canRecordSets := s.group.IsWorking() && s.hasEnoughMembers(top)
	if !slices.ContainsFunc(top.others, isWaiting) || s.binding.finding() != nil || !canRecordSets {
		return nodeapi.Need{}
	}
	members, unshared := s.shards.Table().Members(), 0
	for _, sh := range s.all {
		isShared := slices.ContainsFunc(members, func(m placement.Member) bool {
			return m.ID != top.self && m.Ready.Has(sh.number)
		})
		sh.mu.Lock()
		if sh.hasReplica && !isShared {
			unshared++
		}
		sh.mu.Unlock()
	}
	if unshared == 0 {
		return nodeapi.Need{}
	}
	return nodeapi.Need{Text: fmt.Sprintf("%s: the member is still passing on the only replicas of %d shards", s.reportName(), unshared)}
}

// isStarting reports whether the startup lasts, and the Store can take replicas.
func (s *Service) isStarting() bool {
	if s.startup.isOver.Load() || s.hasAbandoned() {
		return false
	}
	err := s.storeProblem()
	return err == nil || err == errUnbound // the Store only waits for the member to join the quorum
}

// isReentering reports whether a starting member has withdrawn, and the table does not give it shards yet.
func (s *Service) isReentering() bool {
	isSelf := func(m placement.Member) bool { return m.ID == s.node.ID() && m.Weight > 0 }
	return s.startup.wasWithdrawn.Load() && !slices.ContainsFunc(s.shards.Table().Members(), isSelf)
}

// reviewStartup ends the startup if the member has all its replicas.
func (s *Service) reviewStartup() {
	cannotFill := s.startup.wasEmpty && s.fillProblem() != nil
	hasLostLease := s.placement.HasEntered() && !s.placement.InContact()
	if cannotFill || hasLostLease || s.hasAbandoned() {
		s.startup.wasWithdrawn.Store(true)
	}
	if !s.isStarting() || s.node.View().Freshness == hearsay.FreshnessPending {
		return
	}
	if s.placement.HasEntered() && !s.isReentering() && len(s.lackingShards()) == 0 {
		s.startup.isOver.Store(true)
	}
}

// needToServe names the member's shards that do not serve yet, as those of a new map. It does not wait for shards that cannot
// serve, so the first member of a release that adds a map on disk becomes ready.
func (s *Service) needToServe() nodeapi.Need {
	top := s.topology.Load()
	hasTooFew := s.countStoring(top) < s.minReplicas()
	switch {
	case !s.group.IsWorking(), top.isBarred:
		return nodeapi.Need{}
	case hasTooFew && len(top.notDeployed) > 0:
		return s.startup.advertWait.Need(s.host, s.node, s.reportName()+": the member has not heard yet whether the others run it")
	case hasTooFew:
		return nodeapi.Need{}
	}
	var lacking []int
	if s.isStarting() {
		lacking = s.lackingShards()
	}
	isAwaited := func(sh *shard) bool {
		_, isLacking := slices.BinarySearch(lacking, sh.number)
		sh.mu.Lock()
		defer sh.mu.Unlock()
		if t := sh.tenure; t != nil { // replicas are ready before the quorum has recorded them, so only the leaseholder can tell
			return !t.isServing() && t.phase != phaseWaiting
		}
		return isLacking
	}
	if !slices.ContainsFunc(s.all, isAwaited) {
		return nodeapi.Need{}
	}
	// The need shows no progress, so that shards which keep moving cannot prolong the wait.
	return nodeapi.Need{Text: s.reportName() + ": some shards of the member do not serve yet"}
}

// countStoring returns the number of members that can have replicas, including this one. It includes those that the table lacks so
// far, because they await their first lease or are opening their Store.
func (s *Service) countStoring(top *topology) int {
	count := 1 + len(top.loading)
	for _, m := range top.others {
		state, _ := top.view.Get(m.ID)
		if m.mayShareData() && !m.advert.CannotStore && s.placement.MayOwn(state) {
			count++
		}
	}
	return count
}

// lackingShards returns the shards that the member owns, and for which the table does not show it as ready.
func (s *Service) lackingShards() (lacking []int) {
	table, self := s.shards.Table(), s.node.ID()
	for _, m := range table.Members() {
		if m.ID != self {
			continue
		}
		for shard := range s.all {
			if !m.Ready.Has(shard) && slices.Contains(table.OwnersOf(shard), self) {
				lacking = append(lacking, shard)
			}
		}
	}
	return lacking
}
