package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// tenure is one attempt of Group.Lead to acquire a lock, hold it while the caller's function runs, and release it. It is
// also the context that this function gets, and implements locks.Tenure. Its fields change only under Group.mu.
type tenure struct {
	context.Context
	// cancel ends the context, with ErrLeaseLost or ErrDraining for example.
	cancel context.CancelCauseFunc
	g      *Group
	// name is the name of the lock, including leadPrefix.
	name string
	// ttl is the length of the lock's own lease, or 0 if the lock shares the lease of the process.
	ttl time.Duration
	// set is nil until the tenure has opened the name. Only one set with a name can be open, so the calls in this process
	// take turns. Without a TTL, the lock is slot 0 of the set.
	set *lockSet
	// long is the session that has the lock if there is a TTL (ttl_session.go), and otherwise nil.
	long *longSession
	// token is the fencing token, or 0 until the lock is acquired.
	token uint64
	// writes counts the calls of Write, whose values it orders.
	writes uint64
	// stopBy is the time until which a Drain or Leave waits for the function. It is zero before either begins.
	stopBy time.Time
	// isDismissed is true if a stop decides how long to wait for the function, so that Drain and Leave do not.
	isDismissed bool
}

// Err implements context.Context. It checks the lease itself, because the timer that cancels the context is late after a
// pause of the process.
func (t *tenure) Err() error {
	if t.Remaining() == 0 {
		t.cancel(cmp.Or(t.g.err(), ErrLeaseLost))
	}
	return t.Context.Err()
}

func (t *tenure) Remaining() time.Duration { return t.remainingAt(t.g.readClocks()) }

// remainingAt returns for how long after now the lock is certain to stay with this tenure. It needs no mutex.
func (t *tenure) remainingAt(now instant) time.Duration {
	if t.long != nil {
		return t.g.remainingOf(t.long.lease.Load(), now)
	}
	remaining := t.g.remainingOf(t.g.lease.Load(), now)
	// Check the token after reading the lease. A new session clears the token first, so its lease is never mistaken for
	// this one.
	if t.set.tokens[0].Load() != t.token {
		return 0
	}
	return remaining
}

func (t *tenure) StopBy() time.Time {
	t.g.mu.Lock()
	defer t.g.mu.Unlock()
	return t.stopBy
}

func (t *tenure) Read(ctx context.Context) ([]byte, error) {
	value, err := t.set.Read(ctx, 0, t.token)
	return value.Data, err
}

func (t *tenure) Write(ctx context.Context, value []byte) error {
	var version uint64
	t.g.do(func() {
		t.writes++
		version = t.writes
	})
	return t.set.Write(ctx, 0, t.token, version, value)
}

// acquire waits until the tenure has the lock. If ctx ends first, the request stays queued, and acquire can be called
// again.
func (t *tenure) acquire(ctx context.Context) (err error) {
	for t.token == 0 && err == nil {
		err = t.g.block(ctx, &wait{condition: func() bool { return t.nextStep() != nil }, tenure: t})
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

// nextStep returns the action that brings the tenure closer to its lock, or nil if it must wait. It changes nothing itself,
// so it can serve as a condition of Group.await.
func (t *tenure) nextStep() func() error {
	g, isLong := t.g, t.ttl > 0
	lacksSession := t.long == nil || t.long.stage == stageLost
	switch {
	case g.departure.hasStopBegun:
		return func() error { return ErrDraining }
	case t.set == nil && g.waits.turns[t.name][0] == t:
		return t.open
	case t.set == nil: // an earlier call in this process has the turn
		return nil
	case t.granted() != 0:
		return t.begin
	case isLong && g.holdings.hasLease && lacksSession:
		return t.replaceSession
	}
	return nil
}

// dependsOnlyOnName reports whether a tenure without a next step gets one only if its name is touched (holdings.touch), or
// the member resigns. Other tenures also wait for a lease.
func (t *tenure) dependsOnlyOnName() bool {
	isGranted := t.set != nil && t.set.tokens[0].Load() != 0
	return t.ttl == 0 && !isGranted
}

// open reserves the name within the process. Without a TTL, it also asks for the lock.
func (t *tenure) open() (err error) {
	t.set, err = t.g.openSet(t.name, 1)
	if err != nil {
		return fmt.Errorf("quorum: %w", err)
	}
	if t.ttl == 0 {
		// The bitmap asks for slot 0, the only lock of the set.
		t.set.want(locks.Bitmap{1})
	}
	return nil
}

// replaceSession asks for a lock with a TTL in a new session, and releases a session that was lost while waiting.
func (t *tenure) replaceSession() error {
	t.releaseSession()
	t.long = t.g.beginLongSession(t.name, t.ttl)
	return nil
}

// granted returns the token of a grant that has a lease, or 0.
func (t *tenure) granted() uint64 {
	if t.long != nil && t.Remaining() > 0 {
		return t.long.token
	}
	return t.set.Token(0)
}

// begin records that the tenure holds the lock, unless the lease has just run out.
func (t *tenure) begin() error {
	t.token = t.granted()
	if t.token != 0 {
		t.g.holdings.tenures[t.name] = t
	}
	return nil
}

// enqueue puts the tenure behind the earlier calls of this process with its name.
func (t *tenure) enqueue() { t.g.waits.turns[t.name] = append(t.g.waits.turns[t.name], t) }

// end releases the lock, or stops asking for it, and lets the next call have its turn.
func (t *tenure) end() {
	waits := &t.g.waits
	waits.turns[t.name] = without(waits.turns[t.name], t)
	if len(waits.turns[t.name]) == 0 {
		delete(waits.turns, t.name)
	}
	waits.unpark(t.name)
	t.releaseSession()
	if t.set != nil {
		delete(t.g.holdings.tenures, t.name)
		t.set.close()
	}
}

func (t *tenure) releaseSession() {
	if t.long != nil {
		t.g.changeWishes(t.long, stageReleasing)
	}
}

const (
	// tryIntervals is the time limit of LeadOptions.Try, in probe intervals. It outlasts an election, and the wait of a new
	// Raft leader before its first grant.
	tryIntervals = 10
	// firstTryWait is how long a try waits before it first asks for the holder. It lets a release arrive that was made
	// just before.
	firstTryWait = 100 * time.Millisecond
)

// try is acquire for LeadOptions.Try. The group never refuses a lock, but only queues the request. So whenever the grant
// is late, try asks the Raft leader who has the lock, and returns ErrHeld if that is someone else.
func (t *tenure) try() error {
	g := t.g
	ctx, cancel := g.node.WithTimeout(t.Context, tryIntervals*g.sessionInterval())
	defer cancel()
	for wait := firstTryWait; ctx.Err() == nil; wait = g.interval / beatsPerInterval {
		err := t.acquireWithin(ctx, wait)
		if !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		overview := g.inquireOnce(ctx, quorumv1.Inquiry{Lock: t.name})
		holder := holderIn(overview, t.name)
		if holder != nil && t.isOtherHolder(holder) {
			return fmt.Errorf("%w by %s", ErrHeld, holder.Member)
		}
	}
	return fmt.Errorf("quorum: the lock was neither granted nor refused: %w", context.Cause(ctx))
}

func (t *tenure) acquireWithin(ctx context.Context, wait time.Duration) error {
	ctx, cancel := t.g.node.WithTimeout(ctx, wait)
	defer cancel()
	return t.acquire(ctx)
}

// isOtherHolder reports whether the holder that the Raft leader names is another process, or another call in this
// process. It is neither if the grant is on its way to this tenure, or if this process is releasing the lock.
func (t *tenure) isOtherHolder(holder *quorumv1.Holder) (isOther bool) {
	g := t.g
	g.do(func() {
		// A token from before this process's first session belongs to an earlier process with the same node ID.
		isOtherProcess := holder.Member != g.node.ID() || holder.Token < g.holdings.firstToken
		isOtherCall := g.holdings.tenures[t.name] != nil
		isHeldElsewhere := isOtherProcess && !g.holdings.isReleasing(holder.Token)
		isOther = isHeldElsewhere || isOtherCall
	})
	return isOther
}

// holderIn returns the holder of a lock. It returns nil without one, or without an overview.
func holderIn(o *quorumv1.Overview, name string) *quorumv1.Holder {
	if o == nil {
		return nil
	}
	for _, h := range o.Holders {
		if leadPrefix+h.Name == name {
			return &h
		}
	}
	return nil
}
