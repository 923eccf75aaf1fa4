package clusterstate

import (
	"context"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// joinLifecycle makes the node's readiness wait for the store, and its Leave close it.
func (s *Store) joinLifecycle() {
	runtime := hearsay.RuntimeOf(s.node)
	machine := private.Of(&runtime)
	leave := func(ctx context.Context) error {
		_, _ = machine.HandOver(ctx, s.node, nodecore.StoppingPart{Look: s.succession, RunsOn: s.runsOn}) // stop reports a loss
		return s.stop(ctx)
	}
	s.mu.Lock() // Leave can begin at any time
	defer s.mu.Unlock()
	s.detach = append(s.detach, machine.AddPart(s.need), runtime.OnLeave(leave))
}

func (s *Store) need() nodecore.Need {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ledger.IsLoaded {
		return nodecore.Need{}
	}
	return nodecore.Need{Text: "the node has not loaded the cluster state yet", IsEssential: true}
}

// succession only looks for a participant that stays. stop does the handover.
func (s *Store) succession() (nodecore.Succession, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal != nil || !s.ledger.IsLoaded || s.ledger.Writers() == 0 {
		return nodecore.HandedOver, nil
	}
	for id := range s.participants { // the order does not matter
		m, _ := s.node.View().Get(id)
		if nodecore.IsStaying(m) {
			return nodecore.HandedOver, nil
		}
	}
	return nodecore.NoSuccessor, nil
}

func (s *Store) runsOn(m hearsay.Member) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, isParticipant := s.participants[m.ID]
	return isParticipant
}
