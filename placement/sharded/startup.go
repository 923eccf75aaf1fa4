package sharded

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// startup is the time until a member first has the replicas of all its shards. The node is not ready meanwhile, holders
// postpone none of these replicas, and members that stop count this one as a successor.
type startup struct {
	isOver atomic.Bool
	// batches counts the parts of older data that have arrived. Fresh changes are no progress: a copy that is stuck gets them too.
	batches atomic.Uint64
}

// need returns what the member lacks before it is ready.
func (s *Service) need() nodecore.Need {
	refusal := s.binding.finding()
	if refusal != nil && refusal.Kind == kindMismatch && s.config.WaitForData { // a deployment would discard the only data
		return nodecore.Need{Text: s.library() + ": " + refusal.Problem + ": " + refusal.Remedy, IsEssential: true}
	}
	if !s.isStarting() || s.inside.IsClosed() {
		return nodecore.Need{}
	}
	if s.inside.IsEntering() {
		return nodecore.Need{Text: s.library() + ": the member does not know its shards yet"}
	}
	top := s.topology.Load()
	if s.config.keepsSets() && (!s.quorum.IsWorking() || 1+len(top.others) < s.minReplicas()) {
		return nodecore.Need{}
	}
	available := 0
	for _, shard := range s.lackingShards() {
		if top.copies.has(shard) {
			available++
		}
	}
	if available == 0 {
		return nodecore.Need{}
	}
	text := fmt.Sprintf("%s: the member is still getting the replicas of %d shards", s.library(), available)
	return nodecore.Need{Text: text, Progress: s.startup.batches.Load()}
}

// isStarting reports whether the startup lasts, and the Store can take replicas.
func (s *Service) isStarting() bool {
	if s.startup.isOver.Load() || s.node.Observer() {
		return false
	}
	err := s.storeProblem()
	return err == nil || err == errUnbound
}

// reviewStartup ends the startup if the member has all its replicas.
func (s *Service) reviewStartup() {
	if !s.isStarting() || s.node.View().Freshness == hearsay.FreshnessPending {
		return
	}
	if s.inside.HasEntered() && len(s.lackingShards()) == 0 {
		s.startup.isOver.Store(true)
	}
}

// lackingShards returns the shards that the member owns, and for which the table does not show it as ready.
func (s *Service) lackingShards() (lacking []int) {
	table, self := s.shards.Table(), s.node.ID()
	for _, m := range table.Members() {
		if m.ID != self || m.Ready == "" { // without a handover, an owner is always ready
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
