package sharded

import (
	"context"
	"errors"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

const (
	// retryInterval is the time before the first repetition of a message or request, and maxRetryInterval that
	// before later ones of a message.
	retryInterval    = 10 * time.Millisecond
	maxRetryInterval = time.Second
)

// follower has what the holder of a shard knows about the copy of another member. shard.mu protects it.
//
// The holder has one message to it in flight at a time. The first one opens a session. From then on the follower gets
// each fresh change, and meanwhile the older ones, the backlog. In the other direction, the holder pulls what the
// follower had before the session.
type follower struct {
	member *member
	// ctx ends when the member is no longer a follower.
	ctx    context.Context
	cancel context.CancelFunc
	// isAwaited: it has a copy, so no change is confirmed without it.
	isAwaited bool
	// dismissedAt is when it has dropped its copy. For a while, it may still seem to publish one.
	dismissedAt time.Time

	// session is 0 until the member has answered, with state.
	session uint64
	state   shardedv1.CopyState
	// It has the changes up to sent, except the backlog: those after filled, up to backlogEnd.
	sent, filled, backlogEnd uint64
	// appliedSent is the applied.count that it has, and horizon the last one that it has got.
	appliedSent int
	horizon     uint64
	// isComplete: it has been told that its copy is complete.
	isComplete bool
	// pulled is the position in its log up to which the holder has its entries.
	pulled   uint64
	isPulled bool
	// pulledUpTo is the last change of the holder that may have come from it.
	pulledUpTo uint64
	// unsent has the keys that it lacks nevertheless, and unpulled those that the holder lacks. They are tried again at retryAt.
	unsent, unpulled keyProblems
	retryAt          time.Time
	retryWait        time.Duration
	// limit is the number of entries in a message. It follows the speed of the Stores.
	limit int

	// isTended: a function sends the messages. While it waits for room in Service.moves, interrupt ends that.
	isTended  bool
	interrupt context.CancelFunc
	// silentSince is when the first message since the last answer was sent, and problem its error or nil.
	silentSince time.Time
	problem     error
}

func (s *Service) newFollower(m *member, t *tenure) *follower {
	f := &follower{member: m, sent: t.confirmed, limit: maxBatchEntries}
	f.ctx, f.cancel = context.WithCancel(s.ctx)
	return f
}

// update notes what the member publishes now.
func (f *follower) update(m *member) {
	if !m.isReleased() && m.annex.Lapses != f.member.annex.Lapses {
		f.session = 0 // it no longer knows that it is complete
	}
	f.member = m
}

// hasAll reports whether the follower has all changes, except those of unsent.
func (f *follower) hasAll(sh *shard) bool { return f.sent == sh.changes && f.filled == f.backlogEnd }

// isEmptyAndNew reports whether the member had nothing when the session began.
func (f *follower) isEmptyAndNew() bool { return f.state.IsEmpty && !f.state.WasComplete }

// work is what a holder has to send to a follower.
type work struct {
	open, dismiss bool
	// fresh: a change, or something else that is small. bulk: the backlog, a pull, or keys that have failed.
	fresh, bulk bool
}

// next returns the work for a follower. The caller holds sh.mu.
func (s *Service) next(sh *shard, t *tenure, f *follower, w *world) work {
	id := f.member.ID
	switch {
	case sh.tenure != t || f.ctx.Err() != nil || !t.invalidSince.IsZero():
		return work{}
	case f.session == 0:
		return work{open: f.isAwaited || t.isServing && w.isOwner(sh.number, id)}
	case (f.isPulled && len(t.lackingKeys(sh, f)) == 0 && f.pulledUpTo <= t.confirmed) && t.mayDismiss(sh, id, w):
		return work{dismiss: true}
	}
	// A member that is no owner is filled only if a later holder would rely on it.
	isFilled := f.state.WasComplete || w.isOwner(sh.number, id)
	mayComplete := t.isServing && sh.isComplete(t.lapses) && f.hasAll(sh) && len(f.unsent.keys) == 0
	isUnready := f.member.isReleased() && w.isOwner(sh.number, id) && !f.member.copies.has(sh.number)
	isRetryDue := !w.now.Before(f.retryAt)
	return work{
		fresh: f.sent < sh.changes && (t.isServing || f.state.WasComplete) || f.horizon != t.horizon ||
			mayComplete && (!f.isComplete || isUnready && isRetryDue),
		bulk: !f.isPulled || f.filled < f.backlogEnd && isFilled && (t.isServing || f.state.WasComplete) ||
			isRetryDue && len(f.unsent.keys)+len(t.lackingKeys(sh, f)) > 0,
	}
}

// tend starts the function that sends the messages to a follower, if there are some. The caller holds sh.mu.
func (s *Service) tend(sh *shard, t *tenure, f *follower, w *world) {
	switch todo := s.next(sh, t, f, w); {
	case todo == work{}:
	case !f.isTended:
		f.isTended = true
		s.node.Go(func() { s.sendAll(sh, t, f) })
	case f.interrupt != nil && (todo.fresh || !todo.bulk):
		f.interrupt()
	}
}

// sendAll sends messages to a follower until there is no work.
func (s *Service) sendAll(sh *shard, t *tenure, f *follower) {
	for wait := retryInterval; ; {
		sh.mu.Lock()
		todo := s.next(sh, t, f, s.world.Load())
		if f.isTended = (todo != work{}); !f.isTended {
			f.silentSince, f.problem = time.Time{}, nil
			sh.mu.Unlock()
			return
		}
		sh.mu.Unlock()
		err := s.do(sh, t, f, todo)
		sh.mu.Lock()
		if f.problem = err; err == nil {
			f.silentSince, wait = time.Time{}, retryInterval
		}
		s.review(sh)
		sh.mu.Unlock()
		if err != nil {
			if s.pause(f.ctx, wait, nil) != nil {
				return
			}
			wait = min(2*wait, maxRetryInterval)
		}
	}
}

// do sends one message.
func (s *Service) do(sh *shard, t *tenure, f *follower, todo work) error {
	switch {
	case todo.open:
		return s.openSession(sh, t, f)
	case todo.dismiss:
		return s.dismiss(sh, t, f)
	case todo.bulk:
		weight, hasRoom := s.findRoom(sh, t, f)
		if hasRoom {
			defer s.moves.leave(weight)
		} else if !todo.fresh {
			return nil
		}
		todo.bulk = hasRoom
	}
	return s.exchange(sh, t, f, todo.bulk)
}

// findRoom enters Service.moves. A fresh change does not wait for that.
func (s *Service) findRoom(sh *shard, t *tenure, f *follower) (weight int, hasRoom bool) {
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	sh.mu.Lock()
	weight = max(sh.batchBytes(), int(min(f.state.BatchBytes, moveBytes)))
	isUrgent := s.next(sh, t, f, s.world.Load()).fresh
	f.interrupt = cancel
	sh.mu.Unlock()
	if isUrgent {
		hasRoom = s.moves.tryEnter(weight)
	} else {
		hasRoom = s.enter(ctx, &s.moves, weight) == nil
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	f.interrupt = nil
	return weight, hasRoom
}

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
	reply, err := s.ask(sh, t, f, &shardedv1.Sync{Digest: sh.digest})
	if reply == nil || !before.isReleased() && before.annex.Lapses != f.member.annex.Lapses {
		return err
	}
	f.session, f.state, f.isAwaited, f.isComplete = reply.Session, shardedv1.CopyState{}, true, false
	if reply.State != nil {
		f.state = *reply.State
	}
	sh.applied.merge(f.state.Applied, s.node.Now())
	f.state.Applied, f.horizon, f.pulled, f.isPulled = nil, 0, 0, f.state.IsEqual || f.state.IsEmpty
	f.unpulled = keyProblems{}
	if f.state.IsEqual {
		f.sent, f.filled, f.backlogEnd, f.appliedSent, f.unsent = changes, 0, 0, applied, keyProblems{}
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
	reply, err := s.ask(sh, t, f, &b.Sync)
	if reply != nil {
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
