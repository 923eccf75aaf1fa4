package sharded

import (
	"errors"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// ask sends a message to a follower. The caller holds sh.mu, which is free meanwhile. Without an error, the answer belongs
// to the present session, or is nil if that has ended.
func (f *follower) ask(m *shardedv1.Sync) (*shardedv1.SyncReply, error) {
	sh := f.shard
	to, isServing := f.member, f.term.isServing()
	m.Shard, m.HasSet = uint32(sh.number), f.s.config.keepsSets()
	if f.silentSince.IsZero() {
		f.silentSince = f.s.node.Now()
	}
	reply, err := func() (*shardedv1.SyncReply, error) {
		sh.mu.Unlock()
		defer sh.mu.Lock()
		return f.s.peer(to).sync(f.ctx, sh, m, isServing)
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

func (f *follower) openSession() error {
	sh, t := f.shard, f.term
	sh.mu.Lock()
	defer sh.mu.Unlock()
	changes, applied, before := sh.changes, sh.applied.count(), f.member
	f.openedIn = t.horizon
	reply, err := f.ask(t.rules.opening())
	if reply == nil || before.advert.Lapses != f.member.advert.Lapses {
		return err
	}
	f.session, f.state, f.isComplete = reply.Session, shardedv1.CopyState{}, false
	f.hasAnswered = true
	if reply.State != nil {
		f.state = *reply.State
	}
	sh.mergeApplied(f.state.Applied, f.state.AppliedSpan)
	f.state.Applied, f.horizon, f.pulled, f.isPulled = nil, 0, 0, f.state.IsEqual || f.state.IsEmpty
	f.unpulled, f.isDismissing = keyProblems{}, false
	if f.state.IsEqual {
		f.sent, f.filled, f.backlogEnd, f.appliedSent, f.unsent = changes, 0, 0, applied, keyProblems{}
		if f.state.IsEmpty { // equal entries prove nothing then
			f.appliedSent = 0
		}
	} else {
		f.filled, f.appliedSent = 0, 0
		if t.isServing() {
			f.sent, f.backlogEnd = t.confirmed, t.confirmed
		} else {
			f.sent, f.backlogEnd = sh.changes, sh.changes
		}
	}
	t.rules.noteSession(f)
	return nil
}

func (f *follower) dismiss() error {
	if err := f.s.disk.flush(f.ctx); err != nil {
		return err
	}
	f.shard.mu.Lock()
	defer f.shard.mu.Unlock()
	if !f.next(f.s.topology.Load()).dismiss {
		return nil
	}
	f.isDismissing = true
	if reply, err := f.ask(&shardedv1.Sync{Session: f.session, IsDismissal: true}); reply == nil {
		return err
	}
	f.noteDismissal(f.s.node.Now())
	return nil
}

// noteDismissal notes that the member has no copy any more.
func (f *follower) noteDismissal(now time.Time) {
	f.session, f.role, f.dismissedAt, f.isComplete = 0, roleIdle, now, false
	f.state, f.unsent, f.unpulled = shardedv1.CopyState{}, keyProblems{}, keyProblems{}
}

// exchange sends the next changes to a follower. With isBulk, it also sends a part of the backlog, and pulls.
func (f *follower) exchange(isBulk bool) error {
	b, err := f.nextBatch(isBulk)
	if err != nil {
		return err
	}
	reply, err := f.deliver(b)
	if reply == nil || b.Pull == 0 {
		return err
	}
	if err := f.takePulled(b, reply); err != nil {
		return err
	}
	return f.s.disk.flush(f.ctx)
}

func (f *follower) deliver(b *batch) (*shardedv1.SyncReply, error) {
	f.shard.mu.Lock()
	defer f.shard.mu.Unlock()
	if b.Session == 0 { // it has ended meanwhile
		return nil, nil
	}
	f.mayBeComplete, f.isOccupied = f.mayBeComplete || b.IsLast, b.isLarge
	if f.isOccupied {
		f.shard.review()
	}
	reply, err := f.ask(&b.Sync)
	f.isOccupied = false
	if reply != nil {
		f.noteReply(b, reply, f.s.node.Now())
	}
	return reply, err
}

// noteReply notes that a follower has got a batch.
func (f *follower) noteReply(b *batch, reply *shardedv1.SyncReply, now time.Time) {
	b.cut(int(min(reply.Left, maxBatchEntries)), f)
	f.sent, f.filled, f.appliedSent, f.horizon = max(f.sent, b.sent), b.filled, b.applied, b.Horizon
	f.isComplete = f.isComplete || b.IsLast && len(reply.Refused) == 0
	f.hasScope = true
	if reply.HasEpoch {
		f.epoch, f.isComplete = epochOf(b.Epoch), true
	}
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
	f.adapt(len(b.Entries), int(min(reply.Left, maxBatchEntries)))
	if b.isRetry || b.IsLast {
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
func (f *follower) takePulled(b *batch, reply *shardedv1.SyncReply) error {
	sh := f.shard
	if err := sh.checkEntries(reply.Entries); err != nil {
		return err
	}
	if err := f.s.enter(f.ctx, &sh.access, exclusive); err != nil {
		return err
	}
	defer sh.access.leave(exclusive)
	sh.mu.Lock()
	before := sh.changes
	sh.mu.Unlock()
	if f.ctx.Err() != nil {
		return nil // another holder may have a session by now
	}
	refused, left := sh.merge(reply.Entries, maxBusy)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if f.session != b.Session {
		return nil
	}
	// It does not need its own entries, except in an in-sync set: it may have failed to commit one as an earlier holder.
	if f.sent == before && len(refused) == 0 && !f.s.config.keepsSets() {
		f.sent = sh.changes
	}
	if sh.changes > before {
		f.pulledUpTo = sh.changes
		f.s.startup.batches.Add(1)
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
	f.term.hasComplete = f.term.hasComplete || f.isPulled && f.state.IsComplete && len(f.lackingKeys()) == 0
	return nil
}
