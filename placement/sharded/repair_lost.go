package sharded

import (
	"context"
	"fmt"
	"maps"
	"slices"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
)

// This file keeps one lost value from pinning its shard. A value is lost if it is damaged (repair_damage.go), and no replica in
// reach can read it. A new or stale replica must have all keys before it joins the in-sync set, so it takes the entry of that
// key without the value. The key is then damaged there too: requests for it fail, a finding names it, and a member that returns
// with the value repairs it. A key that is only too large, or that a Store rejects, is never lost.
//
// Only a Map does this. The handlers of another service read their Store themselves, and would take the key for a deleted one.

// addLostValues adds the entries of those keys to a batch that it cannot bring because they are lost. They stay among its
// problems unless the reply has them. The caller holds sh.mu.
func (t *tenure) addLostValues(f *follower, b *batch) {
	if !t.s.isMap {
		return
	}
	for _, p := range b.problems {
		d := t.shard.damageOf(string(p.Key))
		if d == nil || d.failure != errNoIntactValue {
			continue
		}
		e := t.shard.Get(d.entry.Key)
		b.Lost = append(b.Lost, shardedv1.LostValue{
			Key:      p.Key,
			Fence:    e.Fence,
			Time:     e.Time,
			Sum:      d.sum,
			Bytes:    uint64(e.Size),
			Expires:  e.Expires,
			Replaces: t.mayImposeLoss(f, e),
		})
	}
}

// mayImposeLoss reports whether a lost value may replace what a follower has of its key. That must wait while an in-sync replica
// may be able to read the key: because it is absent, or because it has the version before an unconfirmed write.
func (t *tenure) mayImposeLoss(f *follower, e keyindex.Entry) bool {
	if f.isCurrent || t.hasRecordedEpoch(f) {
		return false
	}
	top := t.s.topology.Load()
	isAbsent := func(id string) bool {
		m := top.member(id)
		return id != top.self && (m == nil || m.isTooOld)
	}
	mayLackVersion := func(other *follower) bool {
		isBehind := other.filled < other.backlogEnd || other.sent < e.Change
		return other.isCurrent && (isBehind || other.unsentKeys.byKey[e.Key] != nil)
	}
	return !slices.ContainsFunc(t.recordedSet.Members, isAbsent) && !slices.ContainsFunc(t.followers, mayLackVersion)
}

// withoutTaken returns the problems of a batch, less those of the keys whose lost values the follower has taken.
func (b *batch) withoutTaken(reply *shardedv1.SyncReply) []shardedv1.KeyProblem {
	if len(b.Lost) == 0 {
		return b.problems
	}
	isTaken := map[string]bool{}
	for _, key := range reply.LostKeys {
		isTaken[string(key)] = true
	}
	return slices.DeleteFunc(b.problems, func(p shardedv1.KeyProblem) bool { return isTaken[string(p.Key)] })
}

// checkLostValues returns an error if lost values of another member cannot belong to a shard.
func (sh *shard) checkLostValues(all []shardedv1.LostValue) error {
	for _, v := range all {
		if !sh.s.isMap || v.Sum <= keyindex.UnknownSum {
			return fmt.Errorf("the key %.200q cannot have a lost value", v.Key)
		}
		if err := sh.checkEntry(v.Key, v.Fence, v.Time); err != nil {
			return err
		}
	}
	return nil
}

// takeLostValues returns the keys of which the replica now has the leaseholder's version. The leaseholder tries the others
// again. The caller has exclusive access.
func (sh *shard) takeLostValues(all []shardedv1.LostValue) (keys [][]byte) {
	if len(all) == 0 {
		return nil
	}
	end := sh.s.node.Now().Add(maxBusy)
	for _, v := range all {
		e := keyindex.Entry{
			Key:     string(v.Key),
			Version: keyindex.Version{Fence: v.Fence, Time: v.Time},
			Sum:     v.Sum,
			Size:    int(min(v.Bytes, maxMessageBytes)),
			Expires: v.Expires,
		}
		isTaken := sh.keepVersion(e)
		if !isTaken && v.Replaces && sh.s.node.Now().Before(end) {
			isTaken = sh.storeLostValue(e) == nil
		}
		if isTaken {
			keys = append(keys, v.Key)
		}
	}
	return keys
}

// keepVersion reports whether the replica has the version of an entry, readable or not, and then saves it from being overwritten.
func (sh *shard) keepVersion(e keyindex.Entry) bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	own := sh.Get(e.Key)
	mayHaveSameData := own.Sum == e.Sum || own.Sum == keyindex.UnknownSum
	if own.Version != e.Version || !mayHaveSameData {
		return false
	}
	delete(sh.overwritten, e.Key)
	return true
}

// storeLostValue replaces a key by an entry without its value. The caller has exclusive access.
func (sh *shard) storeLostValue(e keyindex.Entry) error {
	s := sh.s
	if err := s.load(e.Key, nil); err != nil {
		return s.keyFailed(e.Key, err)
	}
	if err := s.disk.noteLostValue(&e); err != nil {
		return s.keyFailed(e.Key, err)
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.setReplicated(e)
	sh.unmark(e.Key)
	sh.mark(e, e.Sum, errLostBeforeCopy)
	return nil
}

// rescueValues fetches the damaged values from a follower before it drops its replica, which may be the last with them.
func (sh *shard) rescueValues(ctx context.Context, source *member) error {
	sh.mu.Lock()
	keys := slices.Sorted(maps.Keys(sh.repairs.damaged))
	sh.mu.Unlock()
	for some := range slices.Chunk(keys, upkeepStepKeys) {
		if err := sh.repairFrom(ctx, source, some, sh.restoreValue); err != nil {
			return err
		}
	}
	return nil
}
