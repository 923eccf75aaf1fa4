package placement

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// This file ties a placement to the start and stop of its node, so that a rolling restart loses no data. The node is not
// ready until the member has loaded its shards, and Drain and Leave wait until other members have taken them over.

// joinLifecycle adds the placement to the readiness, the drain and the leave of its node, until remove is called.
func (s *Shards) joinLifecycle() (remove func()) {
	removals := []func(){s.node.OnDrain(s.waitHandedOver), s.runtime.OnLeave(s.leave)}
	if s.movesData() {
		removals = append(removals, s.host.AddPart(s.need))
	}
	if s.lease != nil {
		removals = append(removals, s.host.AddPart(s.needWithRivals))
	}
	return func() {
		for _, remove := range removals {
			remove()
		}
	}
}

// movesData reports whether the application moves the shards' data itself, with Config.Handover and SetReady. It is false
// under package sharded, which registers its own steps with the node.
func (s *Shards) movesData() bool { return s.handover != nil && !s.isSharded }

// needWithRivals keeps a member from becoming ready while its guard has a finding, which halts a rolling deployment.
func (s *Shards) needWithRivals() nodeapi.Need {
	s.update(ifChanged)
	if f := s.lease.guard.finding.Load(); f != nil {
		return nodeapi.Need{Text: f.String(), IsEssential: true}
	}
	return nodeapi.Need{}
}

// need is the readiness check of a placement that moves data. It names what the member still waits for, or returns the zero value
// if it is ready. Shards whose data no member has do not count.
func (s *Shards) need() nodeapi.Need {
	s.update(ifChanged)
	if s.isEntering() {
		return nodeapi.Need{Text: s.library() + ": the member does not know its shards yet"}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// sources has, for each shard, the index of a member with its data, or -1.
	sources := firstReady(s.Table().members, s.config.Shards)
	lacking := 0
	for shard := range s.handover.loading { // the order does not matter
		if sources[shard] >= 0 {
			lacking++
		}
	}
	if lacking == 0 {
		return nodeapi.Need{}
	}
	return nodeapi.Need{Text: fmt.Sprintf("%s: the member is still loading %d shards", s.library(), lacking)}
}

// isEntering reports whether the table still lacks this member, but will soon include it. Without a working quorum, no
// session is to be expected, so readiness does not wait for one.
func (s *Shards) isEntering() bool {
	if s.awaitsSession.Load() {
		return s.lease.service.IsWorking()
	}
	return !s.hasEntered.Load()
}

// runsOn reports whether m has started the placement far enough to be given shards: it has joined, and offers to own
// them.
func (s *Shards) runsOn(m hearsay.Member) bool {
	p := s.entryOf(m)
	return p != nil && p.Session != sessionNone && m.Status != hearsay.StatusJoining
}

// waitHandedOver is the step of the placement in hearsay.Node.Drain.
func (s *Shards) waitHandedOver(ctx context.Context) error {
	if s.host == nodeapi.NoHost || !s.movesData() {
		return s.WaitDrained(ctx)
	}
	_, err := nodeapi.HandOver(ctx, s.host, s.node, nodeapi.StoppingPart{Look: s.succession, RunsOn: s.runsOn})
	if err != nil {
		return fmt.Errorf("placement: %w", err)
	}
	return nil
}

// succession tells the node, during a Drain or Leave, how far the handover of this member's shards has come.
func (s *Shards) succession() (nodeapi.Succession, error) {
	s.update(ifChanged)
	switch current := s.current.Load(); {
	case current.isLast:
		return nodeapi.Failed, errortext.Cause(hearsay.ErrClosed)
	case !s.isOwner(current.Table):
		return nodeapi.HandedOver, nil
	case s.hasSuccessor(current.Table):
		return nodeapi.Unfinished, errors.New("the node still owns shards")
	}
	return nodeapi.NoSuccessor, nil
}

// isOwner reports whether this member is among the owners of any shard in t.
func (s *Shards) isOwner(t *Table) bool {
	return slices.ContainsFunc(t.owners, func(owners []string) bool { return slices.Contains(owners, s.self) })
}

// leave is the step of the placement in hearsay.Node.Leave. If the member still has data, because Drain was not called,
// it reports itself as unhealthy, which moves its shards to others, and waits for the handover.
func (s *Shards) leave(ctx context.Context) error {
	defer s.resign()
	if !s.movesData() || !s.isOwner(s.Table()) {
		return nil
	}
	err := s.node.SetHealth(hearsay.HealthUnhealthy)
	if err != nil {
		return nil // Leave reports the end of the node
	}
	err = s.waitHandedOver(ctx)
	if err != nil && !errors.Is(err, hearsay.ErrClosed) {
		return fmt.Errorf("%w; give the stop more time, and keep a member running that can take over", err)
	}
	return nil
}

// resign waits for the end of the times for which Shards.Promise has let other processes rely on this leaseholder. Then it
// makes this member own no shards, so that the next owners ask for the locks now. In a Leave, the quorum frees the locks well
// before the other members hear of the leave.
func (s *Shards) resign() {
	if s.lease == nil {
		return
	}
	s.endPromises()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lease.session.hasResigned = true
	s.lease.review()
}
