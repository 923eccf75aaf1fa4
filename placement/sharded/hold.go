package sharded

import (
	"context"
	"errors"
	"slices"
)

// Errors of Service.Do.
var (
	// ErrMoved: this member does not hold the key, and nothing was done.
	ErrMoved = errors.New("sharded: another member holds the key")
	// ErrUnconfirmed: the function was called, but its change may be lost.
	ErrUnconfirmed = errors.New("sharded: the member has lost the key before the other copies had the change")
)

// Do calls a function that changes the data of a key, if this member holds the key. It returns when the
// other copies have the change. Use it for work that no request starts. fence is the fencing token,
// which rises with every change of the holder: a database can refuse writes with an older one.
func (s *Service) Do(ctx context.Context, key string, do func(fence uint64)) error {
	return s.use(ctx, key, true, do)
}

// use calls do while this member holds the shard of a key, and returns when enough members have the
// change. Reads of a shard run at the same time, and changes one after the other.
func (s *Service) use(ctx context.Context, key string, isChange bool, do func(fence uint64)) error {
	sh, fence := s.shardOf(key), uint64(0)
	if err := s.useShard(ctx, sh, key, isChange, func(f uint64) { fence = f; do(f) }); err != nil || !sh.hasFailed(key) {
		return err
	}
	// The other keys of the shard are free meanwhile.
	isLost := func() bool { return s.shards.Fence(sh.number) != fence }
	err := s.await(ctx, func() bool { return isLost() || s.hasCopies(sh) && sh.isCopied(key) })
	switch {
	case err == nil && !isLost():
		return nil
	case isChange:
		return ErrUnconfirmed
	}
	return ErrMoved
}

// hasFailed reports whether the data of a key has failed to reach a follower.
func (sh *shard) hasFailed(key string) bool {
	return sh.hasFollower(func(p peer) bool { return slices.Contains(p.failed, logged{sh.byKey[key].change, key}) })
}

// isCopied reports whether all followers have the data of a key.
func (sh *shard) isCopied(key string) bool {
	return !sh.hasFollower(func(p peer) bool { return p.lacks(logged{sh.byKey[key].change, key}) })
}

// useShard is use, but does not wait for a key that fails.
func (s *Service) useShard(ctx context.Context, sh *shard, key string, isChange bool, do func(fence uint64)) error {
	if isChange && s.holds(sh) && !s.hasCopies(sh) { // others can read while a new copy is filled
		s.tend(sh)
		if err := s.await(ctx, func() bool { return !s.holds(sh) || s.hasCopies(sh) }); err != nil {
			return ErrMoved
		}
	}
	isExclusive := isChange
	for {
		if err := s.lock(ctx, sh, isExclusive); err != nil {
			return ErrMoved
		}
		if isExclusive || !sh.unconfirmed() {
			break
		}
		s.unlock(sh)
		isExclusive = true
	}
	defer s.unlock(sh)
	fence := s.shards.Fence(sh.number)
	if fence == 0 || ctx.Err() != nil {
		return ErrMoved
	}
	func() {
		if isChange {
			defer s.record(sh, key, fence) // also after a panic
		}
		do(fence)
	}()
	if isExclusive {
		return s.confirm(ctx, sh)
	}
	if !s.holds(sh) {
		return ErrMoved // it has perhaps read old data
	}
	return nil
}

func (s *Service) holds(sh *shard) bool { return s.shards.HoldsShard(sh.number) }

// isInContact reports whether this member can rely on its view.
func (s *Service) isInContact() bool {
	c := s.node.Contact()
	return s.node.Observer() || c.Majority || s.config.Placement.HoldWithoutMajority && c.Live
}

func (sh *shard) unconfirmed() bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.isUnconfirmed
}

// record notes that the data of a key has changed.
func (s *Service) record(sh *shard, key string, fence uint64) {
	data, err := s.store.Save(key)
	if err != nil {
		s.log.Error("the data of a key cannot be saved, so other members do not get it: correct Store.Save", "key", key, "error", err)
	}
	now := s.node.Now()
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.set(key, sh.next(key, fence, now), data == nil && err == nil, now)
	sh.isUnconfirmed = true
}

// hasCopies reports whether as many members have the data as there are owners.
func (s *Service) hasCopies(sh *shard) bool {
	owners := s.table().OwnersOf(sh.number)
	return 1+len(sh.followers()) >= min(s.copies, len(owners))
}

// followers returns the members that get each change before it is confirmed, in order.
func (sh *shard) followers() (ids []string) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for id, p := range sh.peers {
		if p.isFollowing {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// isFollowed reports whether all followers have all changes. A late reply adds a follower that lacks the last ones.
func (sh *shard) isFollowed() bool {
	return !sh.hasFollower(func(p peer) bool { return p.sent != sh.changes })
}

// hasFollower reports whether a follower meets a condition, which runs under sh.mu.
func (sh *shard) hasFollower(condition func(peer) bool) bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, p := range sh.peers {
		if p.isFollowing && condition(p) {
			return true
		}
	}
	return false
}

// confirm returns when enough other members have all changes, except those that fail. The caller can change the shard.
func (s *Service) confirm(ctx context.Context, sh *shard) error {
	for wait := retryInterval; s.holds(sh); wait = longer(wait) {
		owners := s.shards.Table().OwnersOf(sh.number)
		targets := sh.followers()
		if !s.hasCopies(sh) {
			targets = owners
		}
		isComplete := true
		for _, id := range targets {
			if id == s.node.ID() {
				continue
			}
			reply, isSent := s.push(ctx, sh, id, 0, true)
			if (reply == nil || len(sh.peer(id).failed) > 0) && !slices.Contains(owners, id) {
				sh.forget(id)
			} else if !isSent {
				isComplete = false
			}
		}
		if isComplete && s.hasCopies(sh) && sh.isFollowed() {
			if !s.holds(sh) {
				break
			}
			sh.mu.Lock()
			sh.isUnconfirmed = false
			sh.mu.Unlock()
			return nil
		}
		if s.pause(ctx, wait, never) != nil {
			break
		}
	}
	return ErrUnconfirmed
}

func (sh *shard) peer(id string) peer {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.peers[id]
}

// forget removes what is known about the copy of another member.
func (sh *shard) forget(id string) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	delete(sh.peers, id)
}
