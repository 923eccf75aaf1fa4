package quorum

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// term is one turn at a lock, and the context of the leader's function. It implements locks.Term.
type term struct {
	context.Context
	cancel context.CancelCauseFunc
	g      *Group
	name   string
	// ttl is 0 for the lease of the process.
	ttl time.Duration
	// set reserves the name within the process. It also has the lock, unless long does.
	set  *lockSet
	long *longSession
	// token is 0 until the term begins.
	token uint64
	// stopBy is zero until the member resigns.
	stopBy time.Time
}

// Err does not wait for the timer, which is late after a pause.
func (t *term) Err() error {
	if t.Remaining() == 0 {
		t.cancel(cmp.Or(t.g.err(), ErrLeaseLost))
	}
	return t.Context.Err()
}

func (t *term) Remaining() time.Duration { return t.remainingAt(t.g.readClocks()) }

func (t *term) remainingAt(now instant) time.Duration {
	if t.long != nil {
		return t.long.lease.Load().remaining(now)
	}
	remaining := t.g.lease.Load().remaining(now)
	if t.set.tokens[0].Load() != t.token { // in this order, the lease is not that of the next session
		return 0
	}
	return remaining
}

func (t *term) StopBy() time.Time {
	t.g.mu.Lock()
	defer t.g.mu.Unlock()
	return t.stopBy
}

// acquire waits until the term begins. It can be called again after the end of ctx.
func (t *term) acquire(ctx context.Context) (err error) {
	for t.token == 0 && err == nil {
		err = t.g.await(ctx, func() bool { return t.nextStep() != nil })
		err = cmp.Or(err, context.Cause(ctx))
		if err != nil {
			return err
		}
		t.g.do(func() {
			step := t.nextStep()
			if step != nil {
				err = step()
			}
		})
	}
	return err
}

// nextStep returns what can be done now to begin the term, or nil.
func (t *term) nextStep() func() error {
	g, isLong := t.g, t.ttl > 0
	switch {
	case g.departure.hasResigned:
		return func() error { return ErrDraining }
	case isLong && g.checkVoterVersions() != nil:
		return g.checkVoterVersions
	case t.set == nil && g.holdings.find(t.name) == nil:
		return t.open
	case t.set == nil:
		return nil
	case t.granted() != 0:
		return t.begin
	case isLong && g.holdings.hasLease && (t.long == nil || t.long.stage == stageLost):
		return t.replaceSession
	}
	return nil
}

func (t *term) open() (err error) {
	t.set, err = t.g.openSet(t.name, 1)
	if err != nil {
		return fmt.Errorf("quorum: %w", err)
	}
	if t.ttl == 0 {
		t.set.want(locks.Bitmap{1})
	}
	return nil
}

func (t *term) replaceSession() error {
	t.releaseSession()
	t.long = t.g.beginLongSession(t.name, t.ttl)
	return nil
}

// granted returns the token of a grant that has a lease, or 0.
func (t *term) granted() uint64 {
	if t.long != nil && t.Remaining() > 0 {
		return t.long.token
	}
	return t.set.Token(0)
}

func (t *term) begin() error {
	t.token = t.granted()
	if t.token != 0 {
		t.g.holdings.terms = append(t.g.holdings.terms, t)
	}
	return nil
}

// end releases the lock, or stops asking for it.
func (t *term) end() {
	t.g.holdings.terms = without(t.g.holdings.terms, t)
	t.releaseSession()
	if t.set != nil {
		t.set.close()
	}
}

func (t *term) releaseSession() {
	if t.long != nil {
		t.g.changeWishes(t.long, stageReleasing)
	}
}
