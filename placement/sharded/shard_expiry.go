package sharded

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
)

// This file removes what has grown old: keys whose lifetime has ended, and the tombstones that deleted keys leave. The
// leaseholder deletes an expired key like any other, so the deletion is replicated. A tombstone must stay for as long as a
// member can bring older data. Service.tick starts both, by the cluster time, once this member has checked its clock
// against the others (clock.go).

const (
	// keepDeleted is how long a tombstone is kept if a member with older data may be away.
	keepDeleted = time.Hour
	// forgetInterval is the least time for which a tombstone is kept, and the time between two rounds of forgetting.
	forgetInterval = time.Minute
)

// hasExpiry reports whether keys of the service can expire.
func (s *Service) hasExpiry() bool { return s.isMap || s.config.Lifetime != nil }

// checkClock returns a refusal if an operation needs the cluster time, and that is unchecked. The caller holds sh.mu.
func (sh *shard) checkClock(op *operation) error {
	maySetExpiry := op.isChange && sh.s.hasExpiry()
	needsTime := sh.NextExpiry != 0 || sh.isExpiring || maySetExpiry
	if !needsTime {
		return nil
	}
	err := sh.s.clock.problem()
	if err == nil && len(sh.undated) > 0 {
		sh.dateKeys(sh.s.clock.now().latest)
	}
	return err
}

// dateKeys begins the lifetimes of the keys that a DurableStore had without a version. Until now, their expiry was counted
// from the time 0. Keys that were written meanwhile are left alone. The caller holds sh.mu.
func (sh *shard) dateKeys(now time.Time) {
	for _, key := range sh.undated {
		e := sh.ByKey[key]
		// restoreKey gives this version to the keys that had none.
		if e != nil && e.Expires != 0 && e.Version == tornVersion(keyindex.Version{}) {
			e.Expires += keyindex.Micros(now)
		}
	}
	sh.undated = nil
}

// expireKeys starts to delete the keys whose Config.Lifetime has ended. The caller holds sh.mu.
func (sh *shard) expireKeys(now time.Time) {
	t := sh.term
	isDue := sh.NextExpiry != 0 && sh.NextExpiry <= keyindex.Micros(now)
	if !isDue || !sh.isServed() || sh.isExpiring {
		return
	}
	keys := sh.Expired(keyindex.Micros(now))
	sh.isExpiring = true
	sh.s.node.Go(func() {
		err := sh.forEach(sh.s.ctx, keys, func(key string) error {
			if !t.hasLease() {
				return ErrMoved
			}
			return t.expire(key)
		})
		sh.mu.Lock()
		defer sh.mu.Unlock()
		sh.isExpiring = false
		if err != nil {
			sh.NextExpiry = keyindex.Micros(now) // the next tick tries again
		}
	})
}

// expire deletes a key if its lifetime has ended. The caller holds the shard, and has exclusive access.
func (t *term) expire(key string) error {
	s := t.s
	if !s.hasExpiry() {
		return nil
	}
	t.shard.mu.Lock()
	expires := t.shard.Get(key).Expires
	t.shard.mu.Unlock()
	if !s.clock.hasReached(expires) {
		return nil
	}
	if err := s.load(key, nil); err != nil {
		return s.keyFailed(key, err)
	}
	const noRequest, isForced = 0, true
	_, err := t.record(key, noRequest, isForced)
	return err
}

// forgetDeletions starts to forget the tombstones that no member needs any more. The leaseholder decides that for all
// replicas, so that they stay equal. The caller holds sh.mu.
func (sh *shard) forgetDeletions(now time.Time) {
	s := sh.s
	if sh.isForgetting || sh.OldestDeletion == 0 || sh.OldestDeletion > keyindex.Micros(now.Add(-2*forgetInterval)) {
		return
	}
	if s.disk != nil && s.node.Now().Sub(s.disk.openedAt) < keepDeleted { // the time in which no member ran does not count
		return
	}
	t := sh.term
	keep, mayForget := sh.tombstoneAge()
	if !mayForget || sh.OldestDeletion > keyindex.Micros(now.Add(-keep-forgetInterval)) {
		return
	}
	horizon := keyindex.Micros(now.Add(-keep))
	if t != nil && !t.rules.mayForget(horizon) {
		return
	}
	sh.isForgetting = true
	s.node.Go(func() {
		if err := s.acquire(s.ctx, &sh.access, exclusive); err != nil {
			return
		}
		defer sh.access.release(exclusive)
		if t == nil || t.ctx.Err() == nil {
			sh.forget(horizon)
		}
		sh.mu.Lock()
		defer sh.mu.Unlock()
		sh.isForgetting = false
		if t != nil {
			t.horizon = horizon
			sh.review()
		}
	})
}

// tombstoneAge returns the age from which this member may forget the shard's tombstones, if it may at all. The caller holds
// sh.mu.
func (sh *shard) tombstoneAge() (age time.Duration, ok bool) {
	switch t := sh.term; {
	case t == nil:
		return sh.s.lease.followerTombstoneAge()
	case !t.isServing():
		return 0, false
	case t.haveAllGotTombstones():
		return max(forgetInterval, sh.s.config.Timeout+maxRequestAge), true
	}
	return keepDeleted, true
}

// haveAllGotTombstones reports whether all members that can have data of a shard have got its old tombstones. Members with a
// DurableStore can be away without anybody knowing of them. The caller holds sh.mu.
func (t *term) haveAllGotTombstones() bool {
	s := t.s
	if away, _ := s.absences.awayMembers(); len(away) > 0 || s.disk != nil || !t.invalidSince.IsZero() {
		return false
	}
	if slices.ContainsFunc(s.topology.Load().others, (*member).lacksAnnouncement) {
		// Such members do not say which replicas they have.
		return false
	}
	old := keyindex.Micros(s.clock.now().latest.Add(-forgetInterval))
	return !slices.ContainsFunc(t.followers, func(f *follower) bool {
		if !f.isAwaited() {
			return false
		}
		hasCaughtUp := f.session != 0 && f.isComplete && f.isPulled
		hasFailedKeys := len(f.unsent.keys)+len(f.unpulled.keys) > 0
		isOld := func(l keyindex.Logged) bool { return l.Time <= old }
		return !hasCaughtUp || hasFailedKeys || slices.ContainsFunc(t.shard.After(f.sent), isOld)
	})
}

// forget forgets the tombstones up to a time. The caller has exclusive access.
func (sh *shard) forget(horizon uint64) {
	sh.mu.Lock()
	keys := sh.Index.Forget(horizon)
	sh.mu.Unlock()
	for _, key := range keys {
		if err := sh.s.disk.forgetKey(key); err != nil {
			_ = sh.s.keyFailed(key, err) // the next start finds the note, and forgets it again
		}
	}
}
