package sharded

import (
	"context"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/replicacalls"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// A shard begins without its in-sync replicas when an operator accepts their loss, when it is a cache, or after a clean stop of
// all members in memory. A replica that returns later is stale by its epoch, and yet may have the only copy of confirmed writes.
// So may the disks of members that were started without their Stores by mistake. Such a replica is called abandoned.
//
// The epochs after a beginning carry its fencing token, their origin (tenure_epoch.go). A replica from before the origin refuses to
// be overwritten or dropped, unless the beginning has superseded it. The member of an abandoned replica:
//
//   - takes it out of replication, so that it is neither served nor merged;
//   - withdraws from the placement, which cannot exclude it from single shards, and hands its other shards over as in a drain;
//   - does not become ready, but still votes and forwards requests;
//   - cannot finish a drain if the replica is in memory;
//   - lets an operator export or discard the replica (operator.go).
//
// The member stores nothing about this. After a restart, the next leaseholder's origin tells it again. A cache, which is always in
// memory, keeps nothing.

// history says which earlier replicas the entries of a tenure do not stand for. It passes from each recorded set to the next.
type history struct {
	// origin is that of the tenure's epochs.
	origin uint64
	// superseded has the epochs up to which the replicas from before the origin have nothing worth keeping. A leaseholder of an
	// earlier release drops it, after which all of them are kept.
	superseded []epoch
	// merged has the members whose replicas the beginning has merged. Only the tenure that begins knows them.
	merged []*process
	// unheard is that of the recorded set (store_forked.go).
	unheard []shardedv1.Unheard
}

func historyOf(set *shardedv1.InSyncSet) history {
	h := history{origin: epochOf(set.Epoch).origin, unheard: set.Unheard}
	for i := range set.Superseded {
		h.superseded = append(h.superseded, epochOf(&set.Superseded[i]))
	}
	return h
}

func (h history) encodeSuperseded() (all []shardedv1.Epoch) {
	for _, e := range h.superseded {
		if encoded := e.encode(); encoded != nil {
			all = append(all, *encoded)
		}
	}
	return all
}

// supersedes reports whether the replica with an epoch is one from which the shard went on, or an earlier state of that.
func (h history) supersedes(e epoch) bool {
	return slices.ContainsFunc(h.superseded, func(last epoch) bool {
		return e != epoch{} && e.group == last.group && e.origin == last.origin && !last.isBefore(e)
	})
}

// nextOrigin returns the origin of the tenure's epochs.
func (t *tenure) nextOrigin() uint64 {
	return min(t.history.origin, t.fence) // a replica of another group can have greater tokens
}

// originOver returns the origin that a replica with an epoch must check before it gives way, or 0 if it has nothing of its own.
func (t *tenure) originOver(e epoch) uint64 {
	if t.history.supersedes(e) {
		return 0
	}
	return t.nextOrigin()
}

// originFor is originOver for a follower.
func (t *tenure) originFor(f *follower) uint64 {
	hasEqualEntries := f.state.IsEqual && !f.state.IsEmpty // an empty replica must note the origin (shard.refillsFor)
	if hasEqualEntries || slices.Contains(t.history.merged, f.member.process) {
		return 0
	}
	if f.isForked() {
		return afterAllEpochs
	}
	return t.originOver(epochOf(f.state.Epoch))
}

// ownOrigin is originOver for the leaseholder's replica.
func (t *tenure) ownOrigin() uint64 {
	if t.isOwnForked() {
		return afterAllEpochs
	}
	return t.originOver(t.shard.epoch)
}

// beginHistory notes that the shard begins without its in-sync replicas, and goes on from those with an epoch.
func (t *tenure) beginHistory(latest epoch) {
	t.history = history{origin: t.fence, superseded: []epoch{latest}}
	recorded := epochOf(t.recordedSet.Epoch)
	if t.s.disk != nil && t.wasInMemory() && latest.predates(recorded.origin) {
		// The service goes back to its disks, and so gives up what a Store has got from memory meanwhile.
		t.history.superseded = append(t.history.superseded, recorded)
	}
}

// latestAbandoned returns the latest epoch among the abandoned replicas that have responded, or zero. Once the replicas in memory
// are lost, these count for more than what a Store has got from memory just before its member withdrew.
func (t *tenure) latestAbandoned(answered []*follower) (latest epoch) {
	if !t.wasInMemory() {
		return epoch{}
	}
	recorded := historyOf(&t.recordedSet)
	consider := func(e epoch, isEmpty bool) {
		isAbandoned := !isEmpty && e.predates(recorded.origin) && !recorded.supersedes(e)
		if isAbandoned && latest.isBefore(e) {
			latest = e
		}
	}
	consider(t.shard.epoch, t.shard.Len() == 0)
	for _, f := range answered {
		consider(epochOf(f.state.Epoch), f.state.IsEmpty)
	}
	return latest
}

// checkAbandoned is called before the replica gives way to one with an origin. If that would destroy abandoned data, it takes the
// replica out of replication, and returns an error. The caller holds sh.mu.
func (sh *shard) checkAbandoned(origin uint64) error {
	if sh.s.config.Cache || origin == sh.refillsFor || !sh.predates(origin) {
		return nil
	}
	if sh.Len() == 0 {
		sh.refillsFor = origin
		return nil
	}
	if !sh.isAbandoned.Swap(true) {
		sh.s.abandoned.Add(1)
		sh.session = 0
		sh.hasReplica = false
		sh.isParked = false
		sh.wasComplete = false
		sh.s.wake()
	}
	return sh.abandonedError()
}

// predates reports whether the replica is from before an origin. Without an epoch, it is either from before the quorum, or a part
// of another replica.
func (sh *shard) predates(origin uint64) bool {
	if sh.epoch == (epoch{}) {
		return origin != 0 && sh.s.binding.isInherited(sh.number)
	}
	return sh.epoch.predates(origin)
}

// abandonedError answers the messages for an abandoned replica.
func (sh *shard) abandonedError() error {
	return fmt.Errorf("%s keeps its replica of shard %d, which has gone on without it", sh.s.node.ID(), sh.number)
}

// hasAbandoned reports whether the member has an abandoned replica. It takes no mutex.
func (s *Service) hasAbandoned() bool { return s.abandoned.Load() > 0 }

// abandonedShards returns the shards of which the member has an abandoned replica, and the number of their keys.
func (s *Service) abandonedShards() (shards []int, keys int) {
	if !s.hasAbandoned() {
		return nil, 0
	}
	for _, sh := range s.all {
		if sh.isAbandoned.Load() {
			shards = append(shards, sh.number)
			sh.mu.Lock()
			keys += sh.Len() - sh.Tombstones
			sh.mu.Unlock()
		}
	}
	return shards, keys
}

// abandonedFinding returns the finding about the member's abandoned replicas, or nil.
func (s *Service) abandonedFinding() *hearsay.Finding {
	shards, keys := s.abandonedShards()
	if len(shards) == 0 {
		return nil
	}
	place := "in its Store"
	if s.disk == nil {
		place = "in memory until its process ends"
	}
	operands := replicacalls.Operands(s.config.Placement.Name, s.node.ID())
	return &hearsay.Finding{
		Kind: kindAbandoned,
		Problem: fmt.Sprintf("the shards %s have gone on without the replicas of %s, which may have the only copy of confirmed writes; "+
			"it keeps their %d keys %s, and owns no shards", ranges(shards, maxShardsNamed), s.node.ID(), keys, place),
		Remedy: "to print these keys, run: hearsay replicas export " + operands +
			"; to delete them and let the member in, run: hearsay replicas discard " + operands,
	}
}

// discardAbandoned drops the abandoned replicas, and returns their number.
func (s *Service) discardAbandoned(ctx context.Context) (count int64, err error) {
	shards, _ := s.abandonedShards()
	for _, number := range shards {
		isDropped, err := s.all[number].tryDiscard(ctx)
		if err != nil {
			return count, err
		}
		if isDropped {
			count++
		}
	}
	return count, s.disk.flush(ctx)
}

// tryDiscard drops the replica if it is still abandoned.
func (sh *shard) tryDiscard(ctx context.Context) (isDropped bool, err error) {
	if err := sh.access.Acquire(ctx, sh.s.node, exclusive); err != nil {
		return false, err
	}
	defer sh.access.Release(exclusive)
	if !sh.isAbandoned.Load() {
		return false, nil
	}
	if err := sh.setEpoch(epoch{}); err != nil {
		return false, err
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.tenure != nil { // its followers were compared with the dropped entries
		sh.tenure.restart()
	}
	sh.drop()
	sh.isAbandoned.Store(false)
	sh.s.abandoned.Add(-1)
	return true, nil
}
