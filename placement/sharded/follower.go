package sharded

import (
	"context"
	"slices"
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
	// isDismissing: a dismissal was sent in this session, and may arrive at any time.
	isDismissing bool

	// session is 0 until the member has answered, with state.
	session uint64
	state   shardedv1.CopyState
	// hasAnswered: it has had a session, which may have ended since.
	hasAnswered bool
	// scope has the keys in which it differed. hasScope: it has been told so.
	scope    scope
	hasScope bool
	// isCurrent: it has all confirmed changes, so it needs no overwriting. epoch is the last one
	// that it has stored in this session.
	isCurrent bool
	epoch     epoch
	// openedIn is the horizon of the term when the session opened.
	openedIn uint64
	// It has the changes up to sent, except the backlog: those after filled, up to backlogEnd.
	sent, filled, backlogEnd uint64
	// appliedSent is the applied.count that it has, and horizon the last one that it has got.
	appliedSent int64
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

// Without a quorum, a follower is idle or awaited.
const (
	// roleIdle: it gets no changes.
	roleIdle role = iota
	// roleSource: the holder pulls its entries.
	roleSource
	// roleFilling: it gets all entries, but no change waits for it.
	roleFilling
	// roleAwaited: no change is confirmed without it.
	roleAwaited
	// roleRetiring: it gets no further epoch. It is still awaited until the quorum has the next one, so changes need not wait for that.
	roleRetiring
)

func (f *follower) isAwaited() bool { return f.role == roleAwaited || f.role == roleRetiring }

// staysInSet reports whether it belongs to the next epoch.
func (f *follower) staysInSet() bool { return f.role == roleAwaited }

func (t *term) newFollower(m *member) *follower {
	f := &follower{s: t.s, shard: t.shard, term: t, member: m, sent: t.confirmed, limit: maxBatchEntries}
	f.ctx, f.cancel = context.WithCancel(t.s.ctx)
	return f
}

// isGone reports whether its process is no longer in a topology.
func (f *follower) isGone(top *topology) bool {
	m := top.member(f.member.ID)
	return m == nil || m.process != f.member.process
}

// isJustDismissed reports whether it may still seem to publish a copy that it has dropped.
func (f *follower) isJustDismissed(top *topology) bool {
	return top.now.Sub(f.dismissedAt) < top.timing.dismissalLag()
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
	if t := f.term; f.ctx.Err() != nil || !t.invalidSince.IsZero() || t.phase == phaseReading {
		return work{}
	}
	return f.term.rules.work(f, top)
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
		f.isTended = (todo != work{})
		if !f.isTended {
			f.silentSince, f.problem = time.Time{}, nil
			sh.mu.Unlock()
			return
		}
		sh.mu.Unlock()
		err := f.do(todo)
		sh.mu.Lock()
		f.problem = err
		if err == nil {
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

// lackingKeys returns the keys of which a follower has a later version that the holder could not get.
func (f *follower) lackingKeys() []string {
	f.unpulled.retain(func(p *keyProblem) bool { return f.shard.get(p.key).isBefore(p.version) || f.shard.overwritten[p.key] })
	return f.unpulled.keys
}

func (t *term) lacksKeys() bool {
	return slices.ContainsFunc(t.followers, func(f *follower) bool { return len(f.lackingKeys()) > 0 })
}

// isRetryDue reports whether it is time to try the keys again that have failed.
func (f *follower) isRetryDue(top *topology) bool {
	return !top.now.Before(f.retryAt) && len(f.unsent.keys)+len(f.lackingKeys()) > 0
}
