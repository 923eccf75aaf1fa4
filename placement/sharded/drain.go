package sharded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/errortext"
	"github.com/hearsay-gossip/hearsay/placement"
)

// drainInterval is the time between two looks of a member that waits for the end of its handovers.
const drainInterval = 25 * time.Millisecond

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

// waitDrained waits until this member has no shard and no data, or is the last one.
func (s *Service) waitDrained(ctx context.Context) error {
	for {
		mayWait, problem := s.undrained()
		if problem == nil {
			return nil
		}
		if mayWait {
			err := s.pause(ctx, drainInterval, nil)
			if err == nil {
				continue
			}
			problem = fmt.Errorf("%w: %w", problem, errortext.Cause(err))
		}
		return fmt.Errorf("sharded: some data is still on this member only: %w", problem)
	}
}

// undrained returns why this member cannot end without a loss, or nil.
func (s *Service) undrained() (mayWait bool, problem error) {
	view := s.node.View()
	s.shards.Update() // the member whose return has restored the contact may not be in the table yet
	table, self := s.shards.Table(), s.node.ID()
	if s.inside.IsClosed() {
		return false, hearsay.ErrClosed
	}
	if s.config.keepsSets() && (s.hasNothing() || s.disk != nil && s.staysInSets()) {
		return false, nil
	}
	if !slices.ContainsFunc(table.Members(), func(m placement.Member) bool { return m.ID != self && m.Weight > 0 }) {
		return s.undrainedAsLast(view, table)
	}
	for _, sh := range s.all {
		sh.mu.Lock()
		isLeft := sh.hasCopy || sh.term != nil || s.disk != nil && len(sh.garbage) > 0
		sh.mu.Unlock()
		if isLeft || slices.Contains(table.OwnersOf(sh.number), self) {
			why := s.reporter.firstProblem()
			if owners := table.OwnersOf(sh.number); why == "" && len(owners) > 0 && owners[0] != self {
				why = " (if its leaseholder " + owners[0] + " has a problem, hearsay doctor names it)"
			}
			return true, fmt.Errorf("shard %d has not moved%s", sh.number, why)
		}
	}
	if !s.disk.isWritten() {
		return true, errors.New("the Store has not recorded the handover")
	}
	return false, nil
}

// staysInSets reports whether a member with a disk has done what it can, because the in-sync sets cannot do without it, or cannot
// change. It loses nothing by stopping.
func (s *Service) staysInSets() bool {
	top, successors := s.topology.Load(), 0
	for _, m := range top.others {
		if top.eligible[m.ID] {
			successors++
		}
	}
	hasQuorum := top.now.Sub(top.leasedAt) < top.timing.failureDelay() // it may just be electing a leader
	if successors >= s.minReplicas() && hasQuorum && top.isStoreUsable {
		return false
	}
	if !s.usedShards().isEmpty() && !s.hasWarnedOfEnd.Swap(true) {
		s.log.Warn("this member cannot hand over all its replicas: keep its disk", "placement", s.config.Placement.Name)
	}
	return true
}

// undrainedAsLast is undrained if no other member can take a shard.
func (s *Service) undrainedAsLast(view *hearsay.View, table *placement.Table) (mayWait bool, problem error) {
	if view.Freshness == hearsay.FreshnessPending && s.stock().entries == 0 { // it has nothing to lose, and may never join
		return false, nil
	}
	hasSeenAllLeave := s.config.keepsSets() && view.Freshness == hearsay.FreshnessCurrent
	if !s.inside.InContact() && !hasSeenAllLeave { // there may be others on the other side of a cut
		return true, s.noContact()
	}
	left := s.stock()
	if left.entries == 0 {
		return false, nil
	}
	top := s.topology.Load()
	isArriving := func(m *member) bool { return m.Status == hearsay.StatusJoining }
	if top.view != view || view != s.node.View() || top.table != table || slices.ContainsFunc(top.others, isArriving) {
		s.wake()
		return true, errors.New("the members are changing")
	}
	away, latest := s.absences.awayMembers()
	away = slices.DeleteFunc(away, func(id string) bool { m, _ := top.view.Get(id); return m.Status == hearsay.StatusRemoved }) // the others are dead, or start again
	if len(away) > 0 {
		return top.now.Sub(latest) < s.timing.drainPatience(), fmt.Errorf("no member can take its %d keys, because %s does not answer", left.keys, strings.Join(away, ", "))
	}
	if left.keys > 0 && s.disk == nil && !s.hasWarnedOfEnd.Swap(true) {
		s.log.Warn("no other member can take this member's data, so it is lost when the process exits", "placement", s.config.Placement.Name, "keys", left.keys)
	}
	return false, nil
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
