package sharded

import (
	"context"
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
	s      *Service
	shard  *shard
	term   *term
	member *member
	// ctx ends when the member is no longer a follower.
	ctx    context.Context
	cancel context.CancelFunc
	role   role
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
	// isComplete: it has been told that its copy is complete. mayBeComplete: it may believe that it is or was.
	isComplete, mayBeComplete bool
	// isOccupied: it is getting a large part of a copy that is not complete. Changes that need no further copy do not wait for it.
	isOccupied bool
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

// role is what the holder does with a follower.
type role uint8

const (
	// roleIdle: it gets no changes.
	roleIdle role = iota
	// roleAwaited: no change is confirmed without it.
	roleAwaited
)

func (f *follower) isAwaited() bool { return f.role == roleAwaited }

func (t *term) newFollower(m *member) *follower {
	f := &follower{s: t.s, shard: t.shard, term: t, member: m, sent: t.confirmed, limit: maxBatchEntries}
	f.ctx, f.cancel = context.WithCancel(t.s.ctx)
	return f
}

// update notes what the member publishes now.
func (f *follower) update(m *member) {
	if m.advert.Lapses != f.member.advert.Lapses {
		f.session = 0 // it no longer knows that it is complete
	}
	f.member = m
}

// hasAll reports whether the follower has all changes, except those of unsent.
func (f *follower) hasAll() bool { return f.sent == f.shard.changes && f.filled == f.backlogEnd }

// isEmptyAndNew reports whether the member had nothing when the session began.
func (f *follower) isEmptyAndNew() bool { return f.state.IsEmpty && !f.state.WasComplete }

// work is what a holder has to send to a follower.
type work struct {
	open, dismiss bool
	// fresh: a change, or something else that is small. bulk: the backlog, a pull, or keys that have failed.
	fresh, bulk bool
}

// next returns the work for a follower. The caller holds sh.mu.
func (f *follower) next(top *topology) work {
	sh, t := f.shard, f.term
	id := f.member.ID
	switch {
	case sh.term != t || f.ctx.Err() != nil || !t.invalidSince.IsZero():
		return work{}
	case f.session == 0:
		return work{open: f.isAwaited() || t.isServing() && top.isOwner(sh.number, id)}
	case (f.isPulled && len(f.lackingKeys()) == 0 && f.pulledUpTo <= t.confirmed) && t.mayDismiss(id, top):
		return work{dismiss: true}
	}
	// A member that is no owner is filled only if a later holder would rely on it.
	isFilled := f.state.WasComplete || top.isOwner(sh.number, id)
	mayComplete := t.isServing() && sh.isComplete(t.lapses) && f.hasAll() && len(f.unsent.keys) == 0
	isUnready := f.member.isV1() && top.isOwner(sh.number, id) && !f.member.copies.has(sh.number)
	isRetryDue := !top.now.Before(f.retryAt)
	return work{
		fresh: f.sent < sh.changes && (t.isServing() || f.state.WasComplete) || f.horizon != t.horizon ||
			mayComplete && (!f.isComplete || isUnready && isRetryDue),
		bulk: !f.isPulled || f.filled < f.backlogEnd && isFilled && (t.isServing() || f.state.WasComplete) ||
			isRetryDue && len(f.unsent.keys)+len(f.lackingKeys()) > 0,
	}
}

// tend starts the function that sends the messages to a follower, if there are some. The caller holds sh.mu.
func (f *follower) tend(top *topology) {
	switch todo := f.next(top); {
	case todo == work{}:
	case !f.isTended:
		f.isTended = true
		f.s.node.Go(f.sendAll)
	case f.interrupt != nil && (todo.fresh || !todo.bulk):
		f.interrupt()
	}
}

// sendAll sends messages to a follower until there is no work.
func (f *follower) sendAll() {
	sh := f.shard
	for wait := retryInterval; ; {
		sh.mu.Lock()
		todo := f.next(f.s.topology.Load())
		if f.isTended = (todo != work{}); !f.isTended {
			f.silentSince, f.problem = time.Time{}, nil
			sh.mu.Unlock()
			return
		}
		sh.mu.Unlock()
		err := f.do(todo)
		sh.mu.Lock()
		if f.problem = err; err == nil {
			f.silentSince, wait = time.Time{}, retryInterval
		}
		sh.review()
		sh.mu.Unlock()
		if err != nil {
			if f.s.pause(f.ctx, wait, nil) != nil {
				return
			}
			wait = min(2*wait, maxRetryInterval)
		}
	}
}

// do sends one message.
func (f *follower) do(todo work) error {
	switch {
	case todo.open:
		return f.openSession()
	case todo.dismiss:
		return f.dismiss()
	case todo.bulk:
		weight, hasRoom := f.findRoom()
		if hasRoom {
			defer f.s.moves.leave(weight)
		} else if !todo.fresh {
			return nil
		}
		todo.bulk = hasRoom
	}
	return f.exchange(todo.bulk)
}

// findRoom enters Service.moves. A fresh change does not wait for that.
func (f *follower) findRoom() (weight int, hasRoom bool) {
	s, sh := f.s, f.shard
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	sh.mu.Lock()
	weight = max(sh.batchBytes(), int(min(f.state.BatchBytes, moveBytes)))
	isUrgent := f.next(s.topology.Load()).fresh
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
