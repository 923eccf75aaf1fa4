package sharded

import (
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
)

// This file tells the loop (service_check.go) which shards to visit, so that an idle service costs the same for any number of
// them. A visit can find work only in a shard that meets one of these conditions:
//
//   - It is touched: something may have changed it or its lease. Only a holder of shard.mu can change a shard, so taking that
//     mutex counts as a touch, and no other code has to tell the loop.
//   - It is restless: it waits for something, or has a problem that time can turn into a finding (shard.isAtRest). That needs a
//     visit at each tick, and after any news of a member.
//   - Its alarm is due, as for the expiry of a key.
//   - The members or this member's standing have changed (topology.concernsAllShards).

// activity has what the loop remembers of the shards between its visits. Only the loop uses it, except for touched.
type activity struct {
	// touched has a bit for each shard that was touched since the last check.
	touched []atomic.Uint64
	// restless has the shards that were not at rest in the last check.
	restless shardSet
	// checked has the shards that a check has visited since the last tick.
	checked shardSet
	// fences has the fencing token of each shard, as last read.
	fences []uint64
	// alarms has the alarm of each shard, and nextAlarm is no later than any of them.
	alarms    []alarm
	nextAlarm alarm
	// counts has the count of each shard, and total their sum.
	counts []shardCount
	total  shardCount
	// replicas has the shards of which this member has a replica.
	replicas shardSet
	// unsettled has the shards for which shard.isUnsettled holds.
	unsettled shardSet
}

// makeShards creates the shards of a service.
func (s *Service) makeShards(count int) {
	a := &s.activity
	a.touched = make([]atomic.Uint64, (count+63)/64)
	a.restless = newShardSet(count)
	a.checked = newShardSet(count)
	a.fences = make([]uint64, count)
	a.alarms = make([]alarm, count)
	a.counts = make([]shardCount, count)
	a.replicas = newShardSet(count)
	a.unsettled = newShardSet(count)
	for number := range count {
		sh := &shard{s: s, number: number}
		sh.access.Capacity = exclusive
		sh.mu.activity = a
		sh.mu.shard = number
		s.all = append(s.all, sh)
		a.touch(number)
	}
}

// shardMutex is the mutex of a shard.
type shardMutex struct {
	// Mutex is locked directly only by the loop, whose visits are no touches.
	sync.Mutex
	activity *activity
	shard    int
}

// Lock locks the mutex, and then touches the shard. So a check that takes the touch also sees the changes.
func (m *shardMutex) Lock() {
	m.Mutex.Lock()
	m.activity.touch(m.shard)
}

// touch has the next check visit a shard. It is safe for concurrent use.
func (a *activity) touch(shard int) {
	word, bit := &a.touched[shard/64], uint64(1)<<(shard%64)
	if word.Load()&bit == 0 { // under load, a write each time would make the cores contend
		word.Or(bit)
	}
}

// touchRestless precedes the check of a tick.
func (a *activity) touchRestless() {
	for shard := range a.restless.All() {
		a.touch(shard)
	}
}

// takeTouched returns the touched shards, and forgets the touches.
func (a *activity) takeTouched() shardSet {
	due := newShardSet(len(a.fences))
	for i := range a.touched {
		for rest := a.touched[i].Swap(0); rest != 0; rest &= rest - 1 {
			due.Add(64*i + bits.TrailingZeros64(rest))
		}
	}
	return due
}

// noteChecked notes the state in which a check leaves a shard. The caller holds sh.mu.
func (a *activity) noteChecked(sh *shard, top *topology) {
	a.checked.Add(sh.number)
	a.restless.Set(sh.number, !sh.isAtRest(top))
	a.count(sh)
	a.unsettled.Set(sh.number, sh.isUnsettled(top))
}

// isAtRest reports whether only a touch, its alarm or another topology can give a shard work or a finding. The caller holds sh.mu.
func (sh *shard) isAtRest(top *topology) bool {
	hasLocalWork := sh.garbage.Len()+len(sh.repairs.damaged)+len(sh.running) > 0
	switch {
	case hasLocalWork || sh.isParked:
		return false
	case sh.tenure == nil:
		return !sh.s.placement.IsTaken(sh.number) // a lease can come back without notice
	}
	return sh.tenure.isAtRest(top)
}

// isAtRest reports whether the first owner serves with a full in-sync set of owners, and has nothing to send.
func (t *tenure) isAtRest(top *topology) bool {
	isRecorded := t.isServing() && t.set.state == epochRecorded
	isFull := t.underreplicatedSince.IsZero() && t.shortage == "" && len(t.set.shunned) == 0
	if !isRecorded || !isFull || top.firstOwner(t.shard.number) != top.self {
		return false
	}
	return !slices.ContainsFunc(t.followers, func(f *follower) bool {
		isSettled := f.staysInSet() && top.isOwner(t.shard.number, f.member.ID)
		hasWork := t.work(f, top) != work{} || f.hasFailedKeys() || !f.silentSince.IsZero()
		return !isSettled || hasWork
	})
}

// alarm says when a shard at rest has work again. Both times are in microseconds, and 0 stands for never.
type alarm struct {
	// steady is a time of the monotonic clock.
	steady uint64
	// cluster is a cluster time.
	cluster uint64
}

func (a alarm) orEarlier(b alarm) alarm {
	return alarm{keyindex.Earlier(a.steady, b.steady), keyindex.Earlier(a.cluster, b.cluster)}
}

func (a alarm) isDue(now alarm) bool {
	hasCome := func(at, now uint64) bool { return at != 0 && at <= now }
	return hasCome(a.steady, now.steady) || hasCome(a.cluster, now.cluster)
}

// alarm returns when the IDs of requests, the epoch, a key or a tombstone grows too old. The caller holds sh.mu.
func (sh *shard) alarm() (next alarm) {
	after := func(micros uint64, d time.Duration) uint64 {
		if micros == 0 {
			return 0
		}
		return micros + uint64(d.Microseconds())
	}
	s, t := sh.s, sh.tenure
	next.steady = after(keyindex.Earlier(sh.appliedRequests.Oldest(), sh.doubts.Oldest()), s.config.Timeout+maxRequestAge)
	if !sh.isServed() {
		return next
	}
	if sh.Changes > t.set.changes {
		next.steady = keyindex.Earlier(next.steady, after(keyindex.Micros(t.set.madeAt), epochLifetime))
	}
	next.cluster = keyindex.Earlier(sh.NextExpiry, after(sh.OldestDeletion, forgetInterval+s.minTombstoneAge()))
	return next
}

// setAlarm replaces the alarm of a shard. The caller holds sh.mu.
func (a *activity) setAlarm(sh *shard) {
	a.alarms[sh.number] = sh.alarm()
	a.nextAlarm = a.nextAlarm.orEarlier(a.alarms[sh.number])
}

// ringAlarms touches the shards whose alarms are due.
func (a *activity) ringAlarms(steadyNow, clusterNow time.Time) {
	now := alarm{keyindex.Micros(steadyNow), keyindex.Micros(clusterNow)}
	if !a.nextAlarm.isDue(now) {
		return
	}
	a.nextAlarm = alarm{}
	for shard, next := range a.alarms {
		if next.isDue(now) {
			a.touch(shard)
		} else {
			a.nextAlarm = a.nextAlarm.orEarlier(next)
		}
	}
}

// shardCount has what the advert and the metrics need to know about all shards, as sums.
type shardCount struct {
	// entries counts the keys and the tombstones.
	entries int
	// inSets counts the replicas that have an epoch.
	inSets int
	// served counts the shards whose requests this member runs, and servedKeys their keys.
	served     int
	servedKeys int
}

// count brings the share of a shard in total and replicas up to date. The caller holds sh.mu, or is starting the service.
func (a *activity) count(sh *shard) {
	next := shardCount{entries: sh.Len()}
	if sh.epoch != (epoch{}) {
		next.inSets = 1
	}
	if sh.isServed() {
		next.served = 1
		next.servedKeys = sh.Len() - sh.Tombstones
	}
	last := a.counts[sh.number]
	a.counts[sh.number] = next
	a.total.entries += next.entries - last.entries
	a.total.inSets += next.inSets - last.inSets
	a.total.served += next.served - last.served
	a.total.servedKeys += next.servedKeys - last.servedKeys
	a.replicas.Set(sh.number, sh.hasReplica)
}

// countRestored counts the shards as the Store has them, for the advert before the first check.
func (s *Service) countRestored() {
	for _, sh := range s.all {
		s.activity.count(sh)
	}
}
