package sharded

import (
	"math"
	"slices"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// If voters are restored from backups and nobody can notice that, the quorum forgets in-sync sets. A shard then goes on from an earlier
// set, while a member that is down has the writes that were confirmed since. Its replica would count as stale. This file finds such a
// forked replica when it returns, so that it is abandoned (store_abandoned.go) and not overwritten:
//
//   - A replica on disk notes the last epoch that it has used: one that the quorum had recorded, and in which the shard has changed.
//   - A takeover records each member of the last set that it has not heard, with the epoch of that set.
//   - No later epoch has been recorded with that member. So if its replica has used one, that is from a forgotten history.
//
// The caller of each method of tenure holds shard.mu.

// maxUnheard limits the members that a set remembers. Those that are gone for good never leave the list otherwise.
const maxUnheard = 8

// afterAllEpochs is an origin that every epoch predates.
const afterAllEpochs = math.MaxUint64

// isForked reports whether a member's replica has used an epoch that the quorum has forgotten.
func (t *tenure) isForked(member string, used epoch) bool {
	return slices.ContainsFunc(t.history.unheard, func(u shardedv1.Unheard) bool {
		last := epochOf(u.Epoch)
		return u.Member == member && used.group == last.group && last.isBefore(used)
	})
}

func (t *tenure) isOwnForked() bool { return t.isForked(t.s.node.ID(), t.shard.usedEpoch) }

func (f *follower) isForked() bool { return f.tenure.isForked(f.member.ID, epochOf(f.state.UsedEpoch)) }

// unheardBy returns InSyncSet.Unheard for the next set, which has some members.
func (t *tenure) unheardBy(members []string) []shardedv1.Unheard {
	all := slices.Clone(t.history.unheard)
	isTakeoverFromDisks := !t.isServing() && t.s.disk != nil && !t.mayLackData && t.recordedSet.Epoch != nil
	for _, id := range t.recordedSet.Members {
		if isTakeoverFromDisks && !t.hasResponded(id) {
			all = append(all, shardedv1.Unheard{Member: id, Epoch: t.recordedSet.Epoch})
		}
	}
	all = slices.DeleteFunc(all, func(u shardedv1.Unheard) bool { return slices.Contains(members, u.Member) })
	return all[max(len(all)-maxUnheard, 0):]
}

// isEpochUsed reports whether the present epoch is recorded, and changes can be confirmed under it that no earlier one has.
func (t *tenure) isEpochUsed() bool {
	return t.s.disk != nil && t.set.state == epochRecorded && t.shard.Changes > t.set.confirmedBefore
}

// owesUse reports whether a follower has yet to note that it has used the present epoch. It usually does so with the first change.
func (t *tenure) owesUse(f *follower) bool {
	return t.isEpochUsed() && f.epoch == t.set.epoch && f.usedEpoch != f.epoch
}

// noteOwnUse starts to do the same for the leaseholder's replica.
func (t *tenure) noteOwnUse() {
	if !t.isEpochUsed() || t.set.isUseNoted {
		return
	}
	t.set.isUseNoted = true
	sh, e := t.shard, t.set.epoch
	t.background(func() error {
		if err := sh.noteUseOf(t, e); err != nil {
			return err
		}
		return t.s.disk.flush(t.ctx)
	}, func() {})
}

// noteUseOf is noteUse, unless the replica has another epoch by now. Shared access is enough for that, and holds up no read.
func (sh *shard) noteUseOf(t *tenure, e epoch) error {
	if err := sh.access.Acquire(t.ctx, t.s.node, shared); err != nil {
		return err
	}
	defer sh.access.Release(shared)
	if sh.epoch != e {
		return nil
	}
	return sh.noteUse()
}

// noteUse stores that the replica has used its epoch. The caller has access to the Store.
func (sh *shard) noteUse() error {
	if err := sh.s.disk.noteEpoch(sh.number, sh.epoch, sh.epoch); err != nil {
		return err
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.usedEpoch = sh.epoch
	return nil
}
