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

// expireKeys starts to delete the keys whose Config.Lifetime has ended. The caller holds sh.mu.
func (s *Service) expireKeys(sh *shard, now time.Time) {
	t := sh.tenure
	if t == nil || !t.isServing || sh.isExpiring || sh.nextExpiry == 0 || sh.nextExpiry > micros(now) {
		return
	}
	keys := sh.expired(micros(now))
	sh.isExpiring = true
	s.node.Go(func() {
		err := s.forEach(s.ctx, sh, keys, func(key string) error {
			if fence, isValid := s.inside.Tenure(sh.number); fence != t.fence || !isValid {
				return ErrMoved
			}
			return s.expire(sh, t, key)
		})
		sh.mu.Lock()
		defer sh.mu.Unlock()
		if sh.isExpiring = false; err != nil {
			sh.nextExpiry = micros(now)
		}
	})
}

// expire deletes a key if its lifetime has ended. The caller holds the shard, and has exclusive access.
func (s *Service) expire(sh *shard, t *tenure, key string) error {
	if s.config.Lifetime == nil {
		return nil
	}
	sh.mu.Lock()
	expires := sh.get(key).expires
	sh.mu.Unlock()
	if expires == 0 || expires > micros(s.node.Now()) {
		return nil
	}
	if err := s.load(key, nil); err != nil {
		return s.keyFailed(key, err)
	}
	_, err := s.record(sh, t, key, 0, true)
	return err
}

// forgetDeletions starts to forget the deletions that no member needs any more. The holder decides that for all copies, so
// that they stay equal. The caller holds sh.mu.
func (s *Service) forgetDeletions(sh *shard, now time.Time) {
	if sh.isForgetting || sh.oldestDeletion == 0 || sh.oldestDeletion > micros(now.Add(-2*forgetInterval)) {
		return
	}
	if s.disk != nil && now.Sub(s.disk.openedAt) < keepDeleted { // the time in which no member ran does not count
		return
	}
	t, keep := sh.tenure, keepDeleted
	switch {
	case t == nil:
		keep += 5 * forgetInterval // its holder is a released member, or there is none
	case !t.isServing:
		return
	case s.haveAllCopies(sh, t):
		keep = max(forgetInterval, s.config.Timeout+maxRequestAge)
	}
	if sh.oldestDeletion > micros(now.Add(-keep-forgetInterval)) {
		return
	}
	horizon := micros(now.Add(-keep))
	sh.isForgetting = true
	s.node.Go(func() {
		if s.enter(s.ctx, &sh.access, exclusive) != nil {
			return
		}
		defer sh.access.leave(exclusive)
		s.forget(sh, horizon)
		sh.mu.Lock()
		defer sh.mu.Unlock()
		if sh.isForgetting = false; t != nil {
			t.horizon = horizon
			s.review(sh)
		}
	})
}

// haveAllCopies reports whether all members that can have data of a shard have got its old deletions. Members with a
// DurableStore can be away without anybody knowing of them. The caller holds sh.mu.
func (s *Service) haveAllCopies(sh *shard, t *tenure) bool {
	if away, _ := s.absences.awayMembers(); len(away) > 0 || s.disk != nil || !t.invalidSince.IsZero() {
		return false
	}
	if slices.ContainsFunc(s.world.Load().others, (*member).isReleased) { // they do not say what they have
		return false
	}
	old := micros(s.node.Now().Add(-forgetInterval))
	return !slices.ContainsFunc(t.followers, func(f *follower) bool {
		return f.isAwaited && (f.session == 0 || !f.isComplete || !f.isPulled || len(f.unsent.keys)+len(f.unpulled.keys) > 0 ||
			slices.ContainsFunc(sh.after(f.sent), func(l logged) bool { return l.time <= old }))
	})
}

// forget forgets the deletions up to a time. The caller has exclusive access.
func (s *Service) forget(sh *shard, horizon uint64) {
	sh.mu.Lock()
	keys := sh.entries.forget(horizon)
	sh.mu.Unlock()
	for _, key := range keys {
		if err := s.disk.forgetKey(key); err != nil {
			_ = s.keyFailed(key, err) // the next start finds the note, and forgets it again
		}
	}
}
