package sharded

import (
	"errors"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// This file has what a stopping member decides from the state of the quorum. service_drain.go calls it.
//
// A replica on disk stays in its recorded in-sync set, so its member loses nothing by stopping, as long as its volume is kept.
// A replica in memory ends with its process, so it moves even while the voters are stopped (tenure_evacuation.go).
// If all members stop cleanly, the last ones tell the quorum that the data up to some fencing token is discarded. Otherwise
// the next leaseholders would wait for that data forever.

// succession returns what has become of the data of the draining member, and why the drain is not finished.
func (s *Service) succession(began time.Time) (nodeapi.Succession, error) {
	state, err := s.successionOfReplicas(s.readDrainState(began))
	if f := s.abandonedFinding(); f != nil && err == nil && s.disk == nil { // no successor takes these, and the stop would erase them
		return nodeapi.Unfinished, errors.New(f.Problem + ": " + f.Remedy)
	}
	return state, err
}

// successionOfReplicas is succession for the replicas that are not abandoned.
func (s *Service) successionOfReplicas(d drainState) (nodeapi.Succession, error) {
	if s.placement.IsClosed() {
		return nodeapi.Failed, hearsay.ErrClosed
	}
	if s.hasNothing() {
		return nodeapi.HandedOver, nil
	}
	neededSuccessors := 1
	if s.disk != nil {
		if !d.top.isStoreUsable {
			return nodeapi.Kept, nil
		}
		if !s.group.IsWorking() { // the in-sync sets cannot change
			return s.unlessInterrupted(nodeapi.Kept, d)
		}
		neededSuccessors = s.minSuccessors()
	}
	if keepers := s.keepers(d.top); len(keepers) > 0 && s.isQuorumShutDown() {
		if d.elapsed <= s.timing.stopLag() {
			return nodeapi.Unfinished, errors.New("the member does not know yet which others stay")
		}
		return s.progressOfEvacuation(keepers)
	}
	if len(s.successors(d.table)) >= neededSuccessors {
		return s.progressOfMove(d.table)
	}
	if starting := s.startingSuccessors(d.top, d.table); len(starting) > 0 {
		return nodeapi.Unfinished, errors.New(membersOr(starting, "") + " has not finished its start")
	}
	if s.disk != nil {
		return s.unlessInterrupted(nodeapi.NoSuccessor, d)
	}
	// The last member has no lease once the voters have left, but a current view shows that they have.
	seesAllMembers := s.placement.InContact() || d.view.Freshness == hearsay.FreshnessCurrent
	return s.successionOfLast(d, seesAllMembers)
}

// unlessInterrupted returns a state in which replicas stay on this member's disk. But if they would have moved with the members that
// have fallen silent during the stop, or that cannot store, it returns Interrupted.
func (s *Service) unlessInterrupted(state nodeapi.Succession, d drainState) (nodeapi.Succession, error) {
	lost, able := s.expected.Lost(), s.successors(d.table)
	isQuorumWorking := s.group.IsWorking()
	for _, m := range d.top.others {
		member, _ := d.view.Get(m.ID)
		// While the quorum is down, no member gets the lease with which it would offer to own shards.
		hasWithdrawn := isQuorumWorking && !slices.Contains(able, m.ID)
		isUnable := m.advert.CannotStore || hasWithdrawn
		if isUnable && nodeapi.IsStaying(member) && s.placement.MayOwn(member) {
			lost = addSorted(lost, m.ID)
		}
	}
	all := addSorted(slices.Clone(lost), able...)
	if len(lost) == 0 || len(all) < s.minSuccessors() {
		return state, nil
	}
	return nodeapi.Interrupted, nodeapi.Interruption("the replicas", lost)
}

// isQuorumShutDown reports whether the quorum does not work because most voters have stopped cleanly. A shutdown from
// before this member's latest in-sync set does not count, because the quorum has worked since.
func (s *Service) isQuorumShutDown() bool {
	if s.group.IsWorking() {
		return false
	}
	if s.group.Charter().Group == 0 { // the group has ended with its last candidate, which had no file
		return true
	}
	// The placement reports the greatest fencing token from before the last such stop, or 0.
	shutdown, _ := s.placement.Locks().LastShutdown()
	return shutdown != 0 && s.lastToken() <= shutdown
}

// waitsForMemory reports whether leaseholders wait for missing replicas although these are only in memory.
func (s *Service) waitsForMemory() bool { return !s.config.Cache && s.disk == nil }

// prepareLeave tells later leaseholders not to wait for the data in memory, if no member remains or can return with it.
func (s *Service) prepareLeave() {
	view := s.node.View()
	if !s.waitsForMemory() || view.Freshness != hearsay.FreshnessCurrent {
		return
	}
	away, _ := s.possibleReturners(view)
	hasSuccessor := len(s.successors(s.shards.Table())) > 0 || len(s.keepers(s.topology.Load())) > 0
	if len(away) > 0 || hasSuccessor {
		return
	}
	token := s.lastToken()
	if token != 0 {
		s.placement.Locks().DiscardOnLeave(token)
	}
}

// lastToken returns the greatest token under which this member has entered an in-sync set, or 0.
func (s *Service) lastToken() (token uint64) {
	for _, sh := range s.all {
		sh.mu.Lock()
		token = max(token, sh.epoch.fence)
		sh.mu.Unlock()
	}
	return token
}

// replaceDiscardedTokens drops the locks whose fencing tokens count as discarded, if this member goes on after all, as
// after a drain for maintenance. It then takes the shards with new tokens, so that later leaseholders wait for its data
// again. fences has the present tokens, by shard.
func (s *Service) replaceDiscardedTokens(fences []uint64, top *topology) {
	covered := top.discardedFence
	if s.waitsForMemory() && top.isShutdownOver {
		covered = max(covered, top.shutdownFence)
	}
	for shard, fence := range fences {
		if fence != 0 && fence <= covered && s.mayOwnShards(top) {
			s.placement.Locks().Drop(shard)
			s.activity.touch(shard)
		}
	}
}
