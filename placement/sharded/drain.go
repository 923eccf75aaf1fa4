package sharded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/placement"
)

// Stop hands all shards and their data to other members, after which this member only forwards requests. It returns
// immediately if no other member can take them, but waits on the minority side of a partition. If ctx is done first,
// Stop returns its cause, and some data may exist only on this member.
//
// Deprecated: Use hearsay.Node.Drain, which does the same for all services and placements of the node.
func (s *Service) Stop(ctx context.Context) error {
	if err := s.node.SetHealth(hearsay.HealthUnhealthy); err != nil {
		return fmt.Errorf("sharded: %w", errortext.Cause(err))
	}
	return s.waitDrained(ctx)
}

// waitDrained waits until this member has no shard and no data, or no other member can take them.
func (s *Service) waitDrained(ctx context.Context) error {
	began := s.node.Now()
	look := func() (nodecore.Succession, error) { return s.succession(began) }
	state, err := private.Of(&s.runtime).HandOver(ctx, s.node, nodecore.StoppingPart{Look: look, RunsOn: s.inside.RunsOn})
	if err != nil {
		return fmt.Errorf("sharded: some data is still on this member only: %w", err)
	}
	if state != nodecore.HandedOver {
		s.warnOfKeptData()
	}
	return nil
}

// succession returns what has become of the data of a member that began to stop at a time.
func (s *Service) succession(began time.Time) (nodecore.Succession, error) {
	view, top := s.node.View(), s.topology.Load()
	s.shards.Update() // the member whose return has restored the contact may not be in the table yet
	table := s.shards.Table()
	keepsReplicas := s.config.keepsSets() && s.disk != nil // so it loses nothing by stopping
	knowsWhoStays := s.node.Now().Sub(began) > s.timing.stopLag()
	needed := 1
	if keepsReplicas {
		needed = s.minSuccessors()
	}
	switch {
	case s.inside.IsClosed():
		return nodecore.Failed, hearsay.ErrClosed
	case s.config.keepsSets() && s.hasNothing():
		return nodecore.HandedOver, nil
	case keepsReplicas && (!top.isStoreUsable || !s.quorum.IsWorking()): // the in-sync sets cannot change
		return nodecore.Kept, nil
	case knowsWhoStays && s.isQuorumShutDown() && s.areCopiesElsewhere(top): // no shard can move, and none has to
		return nodecore.HandedOver, nil
	case len(s.successors(table)) >= needed:
		return s.progressOfMove(table)
	}
	switch starting := s.startingSuccessors(top, table); {
	case len(starting) > 0:
		return nodecore.Unfinished, fmt.Errorf("%s has not finished its start", membersOr(starting, ""))
	case keepsReplicas:
		return nodecore.NoSuccessor, nil
	}
	return s.successionOfLast(view, table)
}

// isQuorumShutDown reports whether the quorum does not work because most voters have stopped cleanly.
func (s *Service) isQuorumShutDown() bool {
	if !s.config.keepsSets() || s.quorum.IsWorking() {
		return false
	}
	shutdown, _ := s.inside.Locks().LastShutdown()
	return shutdown != 0 && s.lastToken() <= shutdown
}

// areCopiesElsewhere reports whether each shard of which this member has entries is also on a ready member that stays.
func (s *Service) areCopiesElsewhere(top *topology) bool {
	used := s.usedShards()
	for shard := range s.all {
		keepsCopy := func(m *member) bool {
			state, _ := top.view.Get(m.ID)
			return m.copies.has(shard) && !m.advert.IsStarting && nodecore.IsStaying(state)
		}
		if used.has(shard) && !slices.ContainsFunc(top.others, keepsCopy) {
			return false
		}
	}
	return true
}

// successors returns the other members that may own shards.
func (s *Service) successors(table *placement.Table) (ids []string) {
	for _, m := range table.Members() {
		if m.ID != s.node.ID() && m.Weight > 0 {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// startingSuccessors returns the members that are about to: they read their Store, or await their first lease.
func (s *Service) startingSuccessors(top *topology, table *placement.Table) []string {
	if s.quorum != nil && !s.quorum.IsWorking() {
		return nil
	}
	ids, owners := slices.Clone(top.loading), s.successors(table)
	for _, m := range top.others {
		if m.advert.IsStarting && !slices.Contains(owners, m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return slices.DeleteFunc(ids, func(id string) bool {
		m, _ := top.view.Get(id)
		return !nodecore.IsStaying(m)
	})
}

// progressOfMove is succession if enough other members can take the shards.
func (s *Service) progressOfMove(table *placement.Table) (nodecore.Succession, error) {
	self := s.node.ID()
	for _, sh := range s.all {
		sh.mu.Lock()
		isLeft := sh.hasCopy || sh.term != nil || s.disk != nil && len(sh.garbage) > 0
		sh.mu.Unlock()
		if isLeft || slices.Contains(table.OwnersOf(sh.number), self) {
			why := s.reporter.firstProblem()
			if owners := table.OwnersOf(sh.number); why == "" && len(owners) > 0 && owners[0] != self {
				why = " (if its leaseholder " + owners[0] + " has a problem, hearsay doctor names it)"
			}
			return nodecore.Unfinished, fmt.Errorf("shard %d has not moved%s", sh.number, why)
		}
	}
	if !s.disk.isWritten() {
		return nodecore.Unfinished, errors.New("the Store has not recorded the handover")
	}
	return nodecore.HandedOver, nil
}

// successionOfLast is succession if none can.
func (s *Service) successionOfLast(view *hearsay.View, table *placement.Table) (nodecore.Succession, error) {
	if view.Freshness == hearsay.FreshnessPending && s.stock().entries == 0 { // it has nothing to lose, and may never join
		return nodecore.HandedOver, nil
	}
	hasSeenAllLeave := s.config.keepsSets() && view.Freshness == hearsay.FreshnessCurrent
	if !s.inside.InContact() && !hasSeenAllLeave { // there may be others on the other side of a cut
		return nodecore.Unfinished, s.noContact()
	}
	left := s.stock()
	if left.entries == 0 {
		return nodecore.HandedOver, nil
	}
	top := s.topology.Load()
	if top.view != view || view != s.node.View() || top.table != table {
		s.wake()
		return nodecore.Unfinished, errors.New("the members are changing")
	}
	away, latest := s.possibleReturners(view)
	if len(away) == 0 {
		return nodecore.NoSuccessor, nil
	}
	problem := fmt.Errorf("no member can take its %d keys, because %s does not answer", left.keys, strings.Join(away, ", "))
	if top.now.Sub(latest) < s.timing.drainPatience() {
		return nodecore.Unfinished, problem
	}
	return nodecore.Failed, problem
}

// possibleReturners returns the members that have gone with data and are dead or start again, and when the last one has gone.
func (s *Service) possibleReturners(view *hearsay.View) (ids []string, latest time.Time) {
	ids, latest = s.absences.awayMembers()
	hasLeft := func(id string) bool {
		m, _ := view.Get(id)
		return m.Status == hearsay.StatusRemoved
	}
	return slices.DeleteFunc(ids, hasLeft), latest
}

// warnOfKeptData logs, once, that a drain has ended with data that no other member has taken.
func (s *Service) warnOfKeptData() {
	left := s.stock()
	if left.keys == 0 || s.disk != nil && !s.config.keepsSets() {
		return
	}
	hasWarned := s.hasWarnedOfEnd.Swap(true)
	switch {
	case hasWarned:
	case s.disk == nil:
		s.log.Warn("no other member can take this member's data, so it is lost when the process exits", "placement", s.config.Placement.Name, "keys", left.keys)
	default:
		s.log.Warn("this member cannot hand over all its replicas: keep its disk", "placement", s.config.Placement.Name)
	}
}

// stock is the data of a member. Its entries are the keys, and the deletions that it remembers.
type stock struct{ entries, keys int }

func (s *Service) stock() (all stock) {
	for _, sh := range s.all {
		sh.mu.Lock()
		all.entries += len(sh.byKey)
		for _, e := range sh.byKey {
			if !e.isDeleted() {
				all.keys++
			}
		}
		sh.mu.Unlock()
	}
	return all
}
