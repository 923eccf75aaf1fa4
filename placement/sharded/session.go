package sharded

import (
	"errors"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// ask sends a message to a follower. The caller holds sh.mu, which is free meanwhile. Without an error, the answer belongs
// to the present session, or is nil if that has ended.
func (s *Service) ask(sh *shard, t *tenure, f *follower, m *shardedv1.Sync) (*shardedv1.SyncReply, error) {
	to, isServing := f.member, t.isServing
	if m.Shard = uint32(sh.number); f.silentSince.IsZero() {
		f.silentSince = s.node.Now()
	}
	reply, err := func() (*shardedv1.SyncReply, error) {
		sh.mu.Unlock()
		defer sh.mu.Lock()
		return s.send(f.ctx, sh, to, m, isServing)
	}()
	switch {
	case err != nil:
		return nil, err
	case f.ctx.Err() != nil || f.session != m.Session:
		return nil, nil
	case reply.Session == 0 && m.Session == 0:
		return nil, errors.New("it has opened no session")
	case m.Session != 0 && reply.Session != m.Session:
		f.session = 0
		return nil, nil
	}
	return reply, nil
}

func (s *Service) openSession(sh *shard, t *tenure, f *follower) error {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	changes, applied, before := sh.changes, sh.applied.count(), f.member
	reply, err := s.ask(sh, t, f, &shardedv1.Sync{Digest: sh.digest()})
	if reply == nil || !before.isReleased() && before.annex.Lapses != f.member.annex.Lapses {
		return err
	}
	f.session, f.state, f.isAwaited, f.isComplete = reply.Session, shardedv1.CopyState{}, true, false
	if reply.State != nil {
		f.state = *reply.State
	}
	sh.applied.merge(f.state.Applied, s.node.Now())
	f.state.Applied, f.horizon, f.pulled, f.isPulled = nil, 0, 0, f.state.IsEqual || f.state.IsEmpty
	f.unpulled, f.mayBeComplete = keyProblems{}, f.state.WasComplete || f.member.isReleased()
	if f.state.IsEqual {
		f.sent, f.filled, f.backlogEnd, f.appliedSent, f.unsent = changes, 0, 0, applied, keyProblems{}
		if f.state.IsEmpty { // equal entries prove nothing then
			f.appliedSent = 0
		}
	} else if f.filled, f.appliedSent = 0, 0; t.isServing {
		f.sent, f.backlogEnd = t.confirmed, t.confirmed
	} else {
		f.sent, f.backlogEnd = sh.changes, sh.changes
	}
	t.hasComplete = t.hasComplete || f.isPulled && f.state.IsComplete
	return nil
}

func (s *Service) dismiss(sh *shard, t *tenure, f *follower) error {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if !s.next(sh, t, f, s.world.Load()).dismiss {
		return nil
	}
	if !f.member.isReleased() { // which asks by itself
		if reply, err := s.ask(sh, t, f, &shardedv1.Sync{Session: f.session, IsDismissal: true}); reply == nil {
			return err
		}
	}
	f.dismiss(s.node.Now())
	return nil
}

// dismiss notes that the member has no copy any more.
func (f *follower) dismiss(now time.Time) {
	f.session, f.isAwaited, f.dismissedAt, f.isComplete = 0, false, now, false
	f.state, f.unsent, f.unpulled = shardedv1.CopyState{}, keyProblems{}, keyProblems{}
}

// exchange sends the next changes to a follower. With isBulk, it also sends a part of the backlog, and pulls.
func (s *Service) exchange(sh *shard, t *tenure, f *follower, isBulk bool) error {
	b, err := s.nextBatch(sh, t, f, isBulk)
	if err != nil {
		return err
	}
	reply, err := s.deliver(sh, t, f, b)
	if reply == nil || b.Pull == 0 {
		return err
	}
	return s.takePulled(sh, t, f, b, reply)
}

func (s *Service) deliver(sh *shard, t *tenure, f *follower, b *batch) (*shardedv1.SyncReply, error) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if b.Session == 0 { // it has ended meanwhile
		return nil, nil
	}
	if f.mayBeComplete, f.isOccupied = f.mayBeComplete || b.IsLast, b.isLarge; f.isOccupied {
		s.review(sh)
	}
	reply, err := s.ask(sh, t, f, &b.Sync)
	if f.isOccupied = false; reply != nil {
		f.noteReply(b, reply, s.node.Now())
	}
	return reply, err
}

// noteReply notes that a follower has got a batch.
func (f *follower) noteReply(b *batch, reply *shardedv1.SyncReply, now time.Time) {
	b.cut(int(min(reply.Left, maxBatchEntries)), f)
	f.sent, f.filled, f.appliedSent, f.horizon = max(f.sent, b.sent), b.filled, b.applied, b.Horizon
	f.isComplete = f.isComplete || b.IsLast && len(reply.Refused) == 0
	wasFresh := map[string]bool{}
	if len(f.unsent.keys) > 0 {
		f.unsent.retain(func(p *keyProblem) bool {
			_, isTried := b.isFresh[p.key]
			wasFresh[p.key] = p.isFresh
			return !isTried
		})
	}
	for _, p := range append(b.problems, reply.Refused...) {
		problem := problemOf(&p)
		problem.isFresh = b.isFresh[problem.key] || wasFresh[problem.key]
		f.unsent.add(problem)
	}
	if f.adapt(len(b.Entries), int(min(reply.Left, maxBatchEntries))); b.isRetry || b.IsLast {
		f.retryWait = min(max(2*f.retryWait, 10*retryInterval), maxRetryInterval)
		f.retryAt = now.Add(f.retryWait)
	}
}

// adapt sets the number of entries of a message, after one of which a Store has left some.
func (f *follower) adapt(entries, left int) {
	if left > 0 {
		f.limit = max(entries-left, 1)
	} else if entries >= f.limit {
		f.limit = min(2*f.limit, maxBatchEntries)
	}
}

// takePulled merges the answer to a pull.
func (s *Service) takePulled(sh *shard, t *tenure, f *follower, b *batch, reply *shardedv1.SyncReply) error {
	if err := s.checkEntries(sh, reply.Entries); err != nil {
		return err
	}
	if err := s.enter(f.ctx, &sh.access, exclusive); err != nil {
		return err
	}
	defer sh.access.leave(exclusive)
	sh.mu.Lock()
	before := sh.changes
	sh.mu.Unlock()
	if f.ctx.Err() != nil {
		return nil // another holder may have a session by now
	}
	refused, left := s.merge(sh, reply.Entries, maxBusy)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if f.session != b.Session {
		return nil
	}
	if f.sent == before && len(refused) == 0 {
		f.sent = sh.changes // it does not need its own entries
	}
	if sh.changes > before {
		f.pulledUpTo = sh.changes
	}
	f.adapt(len(reply.Entries), left)
	f.unpulled.rotate(min(len(b.PullKeys), len(reply.Entries)-left+len(reply.Unsent)))
	for _, p := range append(reply.Unsent, problemsOf(reply.Entries, refused)...) {
		f.unpulled.add(problemOf(&p))
	}
	for _, e := range reply.Entries[len(reply.Entries)-left:] {
		if e.Position > 0 {
			reply.Pulled, reply.HasMore = min(reply.Pulled, e.Position-1), true
		}
	}
	f.pulled, f.isPulled = reply.Pulled, f.isPulled || !reply.HasMore
	t.hasComplete = t.hasComplete || f.isPulled && f.state.IsComplete && len(t.lackingKeys(sh, f)) == 0
	return nil
}
