package sharded

import (
	"slices"
	"time"
)

const (
	// keepDeleted is the time for which a deletion is remembered while a member with older data is away.
	keepDeleted = time.Hour
	// forgetInterval is the least time for which it is remembered, and the time between two rounds of forgetting.
	forgetInterval = time.Minute
)

// hasExpiry reports whether keys of the service can expire.
func (s *Service) hasExpiry() bool { return s.isMap || s.config.Lifetime != nil }

// checkClock returns a refusal if an operation needs the cluster time, and that is unchecked. The caller holds sh.mu.
func (sh *shard) checkClock(op *operation) error {
	needsTime := sh.nextExpiry != 0 || sh.isExpiring || op.isChange && sh.s.hasExpiry()
	if !needsTime {
		return nil
	}
	err := sh.s.clock.problem()
	if err == nil && len(sh.undated) > 0 {
		sh.dateKeys(sh.s.clock.now().latest)
	}
	return err
}

// dateKeys begins the lifetimes of the undated keys, which has to wait for a checked clock. The caller holds sh.mu.
func (sh *shard) dateKeys(now time.Time) {
	for _, key := range sh.undated {
		e := sh.byKey[key]
		if e != nil && e.expires != 0 && e.version == tornVersion(version{}) {
			e.expires += micros(now)
		}
	}
	sh.undated = nil
}

// expireKeys starts to delete the keys whose Config.Lifetime has ended. The caller holds sh.mu.
func (sh *shard) expireKeys(now time.Time) {
	t := sh.term
	if t == nil || !t.isServing() || sh.isExpiring || sh.nextExpiry == 0 || sh.nextExpiry > micros(now) {
		return
	}
	keys := sh.expired(micros(now))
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
			sh.nextExpiry = micros(now)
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
	expires := t.shard.get(key).expires
	t.shard.mu.Unlock()
	if !s.clock.hasReached(expires) {
		return nil
	}
	if err := s.load(key, nil); err != nil {
		return s.keyFailed(key, err)
	}
	_, err := t.record(key, 0, true)
	return err
}

// forgetDeletions starts to forget the deletions that no member needs any more. The holder decides that for all copies, so
// that they stay equal. The caller holds sh.mu.
func (sh *shard) forgetDeletions(now time.Time) {
	s := sh.s
	if sh.isForgetting || sh.oldestDeletion == 0 || sh.oldestDeletion > micros(now.Add(-2*forgetInterval)) {
		return
	}
	if s.disk != nil && s.node.Now().Sub(s.disk.openedAt) < keepDeleted { // the time in which no member ran does not count
		return
	}
	t, keep := sh.term, keepDeleted
	switch {
	case t == nil && s.config.keepsSets():
		return
	case t == nil:
		keep += 5 * forgetInterval // its holder is a version 1 member, or there is none
	case !t.isServing():
		return
	case t.haveAllCopies():
		keep = max(forgetInterval, s.config.Timeout+maxRequestAge)
	}
	if sh.oldestDeletion > micros(now.Add(-keep-forgetInterval)) {
		return
	}
	horizon := micros(now.Add(-keep))
	if t != nil && !t.rules.mayForget(horizon) {
		return
	}
	sh.isForgetting = true
	s.node.Go(func() {
		if s.enter(s.ctx, &sh.access, exclusive) != nil {
			return
		}
		defer sh.access.leave(exclusive)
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

// haveAllCopies reports whether all members that can have data of a shard have got its old deletions. Members with a
// DurableStore can be away without anybody knowing of them. The caller holds sh.mu.
func (t *term) haveAllCopies() bool {
	s := t.s
	if away, _ := s.absences.awayMembers(); len(away) > 0 || s.disk != nil || !t.invalidSince.IsZero() {
		return false
	}
	if slices.ContainsFunc(s.topology.Load().others, (*member).isV1) { // they do not say what they have
		return false
	}
	old := micros(s.clock.now().latest.Add(-forgetInterval))
	return !slices.ContainsFunc(t.followers, func(f *follower) bool {
		return f.isAwaited() && (f.session == 0 || !f.isComplete || !f.isPulled || len(f.unsent.keys)+len(f.unpulled.keys) > 0 ||
			slices.ContainsFunc(t.shard.after(f.sent), func(l logged) bool { return l.time <= old }))
	})
}

// forget forgets the deletions up to a time. The caller has exclusive access.
func (sh *shard) forget(horizon uint64) {
	sh.mu.Lock()
	keys := sh.entries.forget(horizon)
	sh.mu.Unlock()
	for _, key := range keys {
		if err := sh.s.disk.forgetKey(key); err != nil {
			_ = sh.s.keyFailed(key, err) // the next start finds the note, and forgets it again
		}
	}
}
