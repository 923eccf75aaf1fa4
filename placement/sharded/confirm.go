package sharded

import (
	"context"
	"slices"
)

// waiter is a request that waits until a change of its key is confirmed.
type waiter struct {
	key    string
	change uint64
	// done is closed when err is set.
	done chan struct{}
	err  error
}

// openSessions returns the number of the followers that get each change.
func (t *term) openSessions() (count int) {
	for _, f := range t.followers {
		if f.session != 0 {
			count++
		}
	}
	return count
}

// confirm confirms the changes that all followers have, and answers the requests that wait for them.
func (t *term) confirm(top *topology) {
	sh := t.shard
	needed, upTo := t.rules.neededFollowers(top), sh.changes
	spare := t.openSessions() - needed
	for _, f := range t.followers {
		if f.isOccupied && f.session != 0 && spare > 0 {
			spare--
		} else if f.isAwaited() {
			upTo = min(upTo, f.sent)
		}
	}
	if upTo > t.confirmed && spare >= 0 && len(t.evicted) == 0 {
		sh.releaseSaved(t.confirmed, upTo)
		t.confirmed = upTo
		sh.compact(upTo)
	}
	if len(t.waiters) == 0 {
		return
	}
	linkProblem := t.linkProblem(needed)
	t.waiters = slices.DeleteFunc(t.waiters, func(r *waiter) bool {
		if r.change > t.confirmed {
			if r.err = linkProblem; r.err == nil {
				return false
			}
		} else if p := t.keyProblem(r.key, needed); p != nil {
			if !p.isFinal {
				return false
			}
			r.err = p.refusal()
		}
		close(r.done)
		return true
	})
}

// keyProblem returns why the last change of a key is not confirmed although later ones are, or nil.
func (t *term) keyProblem(key string, needed int) (problem *keyProblem) {
	for _, f := range t.evicted {
		if p := f.unsent.byKey[key]; p != nil {
			return p
		}
	}
	having := 0
	for _, f := range t.followers {
		switch p := f.unsent.byKey[key]; {
		case p == nil:
			if f.session != 0 {
				having++
			}
		case t.rules.reliesOn(f):
			return p
		case p.isFresh:
			problem = p
		}
	}
	if having >= needed {
		return nil
	}
	return problem
}

// linkProblem returns an error if no change can be confirmed because a link is missing.
func (t *term) linkProblem(needed int) error {
	for _, f := range t.followers {
		if (f.isAwaited() || t.isServing() && t.openSessions() < needed) && t.s.links.isMissing(f.member.ID) {
			return t.s.links.missingLink(f.member.ID)
		}
	}
	return nil
}

// awaitConfirmed waits until a change of a key is confirmed. The lease is valid at that time.
func (t *term) awaitConfirmed(ctx context.Context, key string, change uint64) error {
	s, sh := t.s, t.shard
	sh.mu.Lock()
	if sh.term != t {
		sh.mu.Unlock()
		return ErrUnconfirmed
	}
	needed := t.rules.neededFollowers(s.topology.Load())
	if t.hasLease() && change <= t.confirmed && t.keyProblem(key, needed) == nil {
		sh.mu.Unlock()
		return nil
	}
	r := &waiter{key: key, change: change, done: make(chan struct{})}
	t.waiters = append(t.waiters, r)
	if change <= t.confirmed || len(s.links.missingIDs()) > 0 {
		sh.review() // it may fail at once
	}
	sh.mu.Unlock()
	err := s.node.WaitSignal(ctx, r.done)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	at := -1
	if err != nil {
		at = slices.Index(t.waiters, r)
	}
	if at < 0 {
		return r.err
	}
	t.waiters = slices.Delete(t.waiters, at, at+1)
	if p := t.keyProblem(key, needed); p != nil {
		return p.refusal()
	}
	return refusef("the other replicas did not confirm the key's last write in time%s", t.delay())
}

func (t *term) failWaiters(err error) {
	for _, w := range t.waiters {
		w.err = err
		close(w.done)
	}
	t.waiters = nil
}

// releaseSaved frees the data that some changes have kept for sending.
func (sh *shard) releaseSaved(after, upTo uint64) {
	for _, l := range sh.after(after) {
		if l.change > upTo {
			return
		}
		if !l.isOutdated() {
			l.saved = nil
		}
	}
}
