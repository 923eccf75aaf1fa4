package sharded

import "fmt"

// A cache begins a shard although its replicas are missing. That also moves
// a service from disk to memory. But the members may have started without their Stores by mistake. The replicas on those disks
// are stale by their epochs, and yet have the only copy of their data. They are called abandoned.
//
// So the epochs after such a beginning carry its fencing token, their origin (quorum_epoch.go). A replica on disk from before the
// origin is neither overwritten nor dropped. Its member stays out of the service, and is not ready, until an operator decides:
//
//   - To go back to the Stores, all members restart with them. The shards then wait for the command begin.
//   - To give a Store up, the command adopt lets the member in.

// abandonedProblem is the finding's text for the number of a shard.
const abandonedProblem = "shard %d has begun in memory without the data of this Store"

// checkAbandoned is called before the replica gives way to one with an origin. If that would destroy abandoned data, it keeps the
// member out of the service, and returns an error. The caller holds sh.mu.
func (sh *shard) checkAbandoned(origin uint64) error {
	if sh.s.disk == nil || !sh.epoch.predates(origin) || sh.epoch == sh.givenUp {
		return nil
	}
	if sh.Len() == 0 {
		sh.givenUp = sh.epoch // the entries that arrive before its next epoch are not abandoned
		return nil
	}
	return sh.s.binding.keepAbandoned(sh.number)
}

// keepAbandoned keeps the member out because its replica of a shard is abandoned, and returns that as an error.
func (b *binding) keepAbandoned(shard int) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.refusal == nil {
		b.setForeign(fmt.Sprintf(abandonedProblem, shard),
			"to go back to the data on disk, stop all members, start them with the Stores that they had before, and follow "+
				"hearsay doctor; only to give that data up, back up the Store, and run: "+callCommand(b.adoptMethod))
		b.hasAbandoned = true
		b.s.wake()
	}
	return fmt.Errorf(abandonedProblem, shard)
}

// isKeepingAbandoned reports whether the member stays out because of abandoned replicas.
func (b *binding) isKeepingAbandoned() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.hasAbandoned
}

// giveUpAbandoned lets the service overwrite the present replicas, and the member in.
func (b *binding) giveUpAbandoned() {
	for _, sh := range b.s.all {
		sh.mu.Lock()
		sh.givenUp = sh.epoch
		sh.mu.Unlock()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hasAbandoned = false
	b.refusal = nil
	b.s.wake()
}

// nextOrigin returns the origin of the tenure's epochs. An operator's command accepts the loss of what returns later, and so sets none.
func (r *quorumRules) nextOrigin() uint64 {
	if r.mayLackData && !r.mayBeginWithoutData && r.s.disk == nil {
		return r.fence
	}
	return min(r.origin, r.fence) // a replica of another group can have greater tokens
}

// latestAbandoned returns the latest epoch among the abandoned replicas that have responded, or zero. Once the replicas in memory
// are lost, these count for more than what a Store has got from memory just before its member stayed out.
func (r *quorumRules) latestAbandoned(answered []*follower) (latest epoch) {
	if !r.wasInMemory() {
		return epoch{}
	}
	origin := epochOf(r.recordedSet.Epoch).origin
	consider := func(e epoch, isEmpty bool) {
		if !isEmpty && e.predates(origin) && latest.isBefore(e) {
			latest = e
		}
	}
	consider(r.shard.epoch, r.shard.Len() == 0)
	for _, f := range answered {
		consider(epochOf(f.state.Epoch), f.state.IsEmpty)
	}
	return latest
}
