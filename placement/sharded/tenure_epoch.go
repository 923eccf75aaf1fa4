package sharded

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// epoch names one version of a shard's in-sync set: the replicas that have all confirmed changes. Each replica stores its
// epoch, and the value of the shard's lock in the quorum has the latest one, so a comparison shows whether a replica is
// in sync (tenure_rules.go). A replica that is in no set has the zero epoch.
type epoch struct {
	// group identifies the Raft group that granted the lock.
	group uint64
	// fence is the fencing token of the leaseholder that made the epoch.
	fence uint64
	// number rises with each epoch that this leaseholder makes.
	number uint64
	// origin is the fencing token with which a leaseholder last began the shard without its data, or 0. Each epoch
	// passes it on to the next (store_abandoned.go).
	origin uint64
}

// setFormat is the version of InSyncSet.
const setFormat = 1

func epochOf(e *shardedv1.Epoch) epoch {
	if e == nil {
		return epoch{}
	}
	return epoch{e.Group, e.Fence, e.Number, e.Origin}
}

func (e epoch) encode() *shardedv1.Epoch {
	if e == (epoch{}) {
		return nil
	}
	return &shardedv1.Epoch{Group: e.group, Fence: e.fence, Number: e.number, Origin: e.origin}
}

// isBefore reports whether e is older than o. It ignores their groups.
func (e epoch) isBefore(o epoch) bool {
	if e.fence != o.fence {
		return e.fence < o.fence
	}
	return e.number < o.number
}

// predates reports whether e is an epoch from before an origin. The replicas with that origin have none of its data.
func (e epoch) predates(origin uint64) bool { return e != epoch{} && e.fence < origin }

// setEpoch stores the epoch of the replica, unless it has a later one of the same group. The caller has exclusive access.
func (sh *shard) setEpoch(e epoch) error {
	if e.group == sh.epoch.group && !sh.epoch.isBefore(e) {
		return nil
	}
	if err := sh.s.disk.noteEpoch(sh.number, e, sh.usedEpoch); err != nil {
		return err
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.epoch = e
	if sh.firstEpoch.group != e.group { // the zero epoch has no group
		sh.firstEpoch = e
	}
	if e == (epoch{}) {
		sh.usedEpoch = e
	}
	return nil
}

// readSet returns the in-sync set that the quorum has for the shard. If the record does not fit this member's settings or
// version, the member withdraws from the service.
func (t *tenure) readSet() (*shardedv1.InSyncSet, error) {
	s, set := t.s, new(shardedv1.InSyncSet)
	value, err := s.placement.Locks().Read(t.ctx, t.shard.number, t.fence)
	switch {
	case err != nil:
		return nil, err
	case value.OtherSlots != 0 && !s.config.Cache: // the sets were recorded for another number of shards
		return nil, s.binding.refuse(s.otherShards(value.OtherSlots))
	}
	if err := set.Unmarshal(value.Data); err != nil || set.Format > setFormat {
		return nil, s.binding.refuse(hearsay.Finding{
			Kind:    kindMismatch,
			Problem: "a newer version has written the in-sync sets",
			Remedy:  "upgrade this member",
		})
	}
	return set, nil
}

// otherShards returns the finding that the running service has another number of shards than this member.
func (s *Service) otherShards(shards int) hearsay.Finding {
	problem := fmt.Sprintf("the service has %d shards, but Placement.Shards is %d here", shards, len(s.all))
	return hearsay.Finding{Kind: kindMismatch, Problem: problem, Remedy: shardsRemedy(shards)}
}

func shardsRemedy(shards int) string {
	return fmt.Sprintf("set Shards to %d; to change the number, copy the keys to a service with another name and an empty Store",
		shards)
}

// writeSet records an in-sync set as the value of the shard's lock. version orders the writes under one fencing token.
func (t *tenure) writeSet(version uint64, set *shardedv1.InSyncSet) error {
	return t.s.placement.Locks().Write(t.ctx, t.shard.number, t.fence, version, set.AppendTo(nil))
}
