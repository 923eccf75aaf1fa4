package sharded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// This file has the service's part in hearsay.Node.Drain and Leave. A draining member is unhealthy, so the placement gives
// its shards to other members, its successors, and the usual replication moves the data. The code here only waits for that,
// and tells the caller whether stopping would lose data. The result is a nodeapi.Succession.

// waitDrained waits until this member has no shard and no data, or no other member can take them.
func (s *Service) waitDrained(ctx context.Context) error {
	began := s.node.Now()
	look := func() (nodeapi.Succession, error) { return s.succession(began) }
	part := nodeapi.StoppingPart{Look: look, RunsOn: s.placement.RunsOn, Successors: s.expected}
	state, err := nodeapi.HandOver(ctx, s.host, s.node, part)
	if err != nil {
		return fmt.Errorf("sharded: some data is still on this member only: %w", err)
	}
	if state != nodeapi.HandedOver {
		s.warnOfKeptData()
	}
	return nil
}

// drainState is the cluster as a draining member sees it at one moment.
type drainState struct {
	view  *hearsay.View
	table *placement.Table
	// top is the topology of the last check, which may be older than view and table.
	top     *topology
	elapsed time.Duration
}

func (s *Service) readDrainState(began time.Time) drainState {
	d := drainState{view: s.node.View(), top: s.topology.Load()}
	s.placement.Update() // a member whose return has just restored the lease may not be in the table yet
	d.table = s.shards.Table()
	d.elapsed = s.node.Now().Sub(began)
	return d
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

// startingSuccessors returns the members that will soon be able to own shards: they read their Store, await their first
// lease, or are on standby.
func (s *Service) startingSuccessors(top *topology, table *placement.Table) []string {
	if !s.group.IsWorking() {
		return nil
	}
	ids, owners := slices.Clone(top.loading), s.successors(table)
	for _, m := range top.others {
		isComing := m.advert.IsStarting || m.advert.IsOnStandby
		if isComing && !slices.Contains(owners, m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return slices.DeleteFunc(ids, func(id string) bool {
		m, _ := top.view.Get(id)
		return !nodeapi.IsStaying(m)
	})
}

// progressOfMove returns the state of a drain with enough successors. It is finished when nothing of any shard is left here.
func (s *Service) progressOfMove(table *placement.Table) (nodeapi.Succession, error) {
	self := s.node.ID()
	for _, sh := range s.all {
		sh.mu.Lock()
		hasGarbageOnDisk := s.disk != nil && sh.garbage.Len() > 0
		isLeft := sh.hasReplica || sh.tenure != nil || hasGarbageOnDisk
		sh.mu.Unlock()
		if isLeft || slices.Contains(table.OwnersOf(sh.number), self) {
			why := s.reporter.firstProblem()
			if owners := table.OwnersOf(sh.number); why == "" && len(owners) > 0 && owners[0] != self {
				why = " (if its leaseholder " + owners[0] + " has a problem, hearsay doctor names it)"
			}
			return nodeapi.Unfinished, fmt.Errorf("shard %d has not moved%s", sh.number, why)
		}
	}
	if !s.disk.isWritten() {
		return nodeapi.Unfinished, errors.New("the Store has not recorded the handover")
	}
	if !s.calls.batches.isEmpty() {
		return nodeapi.Unfinished, errors.New("another member has yet to fetch the answers to its requests")
	}
	if s.hasAbandoned() {
		return nodeapi.Kept, nil
	}
	return nodeapi.HandedOver, nil
}

// successionOfLast returns the state of a drain without any successor. A member with data waits a while for crashed members
// to return. seesAllMembers is false if there may be successors on the other side of a partition.
func (s *Service) successionOfLast(d drainState, seesAllMembers bool) (nodeapi.Succession, error) {
	view, table := d.view, d.table
	if view.Freshness == hearsay.FreshnessPending && s.countData().entries == 0 { // it has nothing to lose, and may never join
		return nodeapi.HandedOver, nil
	}
	if !seesAllMembers {
		return nodeapi.Unfinished, s.noContact()
	}
	left := s.countData()
	if left.entries == 0 {
		return nodeapi.HandedOver, nil
	}
	top := s.topology.Load()
	// The absent members are only known as of the last check, so wait for a check that has seen the present view and table.
	if top.view != view || view != s.node.View() || top.table != table {
		s.wake()
		return nodeapi.Unfinished, errors.New("the members are changing")
	}
	away, latest := s.possibleReturners(view)
	if len(away) == 0 {
		return nodeapi.NoSuccessor, nil
	}
	problem := fmt.Errorf("no member can take its %d keys, because %s does not answer", left.keys, strings.Join(away, ", "))
	if top.now.Sub(latest) < s.timing.drainPatience() {
		return nodeapi.Unfinished, problem
	}
	return nodeapi.Failed, problem
}

// possibleReturners returns the absent members that may return with data, because they have not left for good. latest is
// when the most recent absence began.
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
	left := s.countData()
	if left.keys == 0 {
		return
	}
	// A lone member is a cluster of one by its settings, so nobody expects its data to move.
	if s.disk != nil && s.host.IsLone() {
		return
	}
	hasWarned := s.hasWarnedOfKeptData.Swap(true)
	switch {
	case hasWarned: // Drain and Leave both come here
	case s.disk == nil:
		s.log.Warn("no other member can take this member's data, so it is lost when the process exits",
			"placement", s.config.Placement.Name, "keys", left.keys)
	default:
		s.log.Warn("this member cannot hand over all its replicas: keep its disk", "placement", s.config.Placement.Name)
	}
}

// dataCount is the amount of data on a member.
type dataCount struct {
	// entries counts the keys and the tombstones.
	entries int
	// keys counts only the keys that have data.
	keys int
}

func (s *Service) countData() (all dataCount) {
	for _, sh := range s.all {
		sh.mu.Lock()
		all.entries += sh.Len()
		all.keys += sh.Len() - sh.Tombstones
		sh.mu.Unlock()
	}
	return all
}

// leave is the service's step in hearsay.Node.Leave. It hands over the data if the program has not called Drain.
func (s *Service) leave(ctx context.Context) error {
	defer s.polls.end()
	if s.placement.IsClosed() {
		return s.lossByClose()
	}
	if err := s.node.SetHealth(hearsay.HealthUnhealthy); err != nil {
		return nil // Leave reports the end of the node
	}
	if s.placement.InContact() || s.countData().entries > 0 {
		err := s.waitDrained(ctx)
		if err != nil && s.countData().entries > 0 {
			return fmt.Errorf("%w; give the stop more time, and keep a member running that can take over", err)
		}
	}
	s.prepareLeave()
	return nil
}

var errClosedWithData = errors.New("sharded: the placement was closed before its data had moved, so confirmed changes may be lost: " +
	"call Drain or Leave before Shards.Close")

// lossByClose returns an error if the placement was closed with data, and other members continue the service without it.
func (s *Service) lossByClose() error {
	if s.countData().entries == 0 || s.disk != nil { // later leaseholders wait for replicas on disk
		return nil
	}
	view := s.node.View()
	if !s.placement.InContact() { // other members may be on the other side of a partition
		return errClosedWithData
	}
	for m := range view.Members() {
		if _, isOpen := s.placement.Member(view, m.ID); isOpen && inside.IsEligible(m) {
			return errClosedWithData
		}
	}
	return nil
}
