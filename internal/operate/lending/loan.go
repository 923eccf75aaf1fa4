package lending

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/locks"
)

// Promise is the result of a renewal.
type Promise struct {
	// Valid is the time in which nobody else gets the lock, from the start of the renewal.
	Valid time.Duration
	// Margin is the last part of Valid, in which the client should stop its work. An election leaves more than that.
	Margin time.Duration
}

// loan is a lock that the node holds for a client.
type loan struct {
	// term is the context of the function of Lead, which returns when ended is closed.
	term   context.Context
	ended  chan struct{}
	lease  locks.Service
	period time.Duration

	mu       sync.Mutex
	hasEnded bool
	// promisedUntil is the end of the last promise. The expiry comes a little later, at keptUntil.
	promisedUntil, keptUntil time.Time
	expiry                   *time.Timer
}

// firstRenewalPeriods is the time that a client has for its first renewal.
const firstRenewalPeriods = 4

func newLoan(term context.Context, group locks.Group) *loan {
	l := &loan{term: term, ended: make(chan struct{}), lease: locks.Of(group), period: group.Period()}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expiry = time.AfterFunc(firstRenewalPeriods*l.period, l.expire)
	return l
}

func (l *loan) renew(ctx context.Context, wait bool) (Promise, error) {
	began := time.Now()
	if wait {
		select {
		case <-time.After(l.untilRenewal()):
		case <-l.term.Done():
		case <-ctx.Done():
			return Promise{}, context.Cause(ctx)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// In this order, a pause shortens the promise, and the lease is not that of a later term.
	now := time.Now()
	remaining := l.lease.Remaining()
	switch {
	case l.hasEnded:
		return Promise{}, errEnded
	case l.term.Err() != nil:
		return Promise{}, fmt.Errorf("%w: %v", ErrLost, context.Cause(l.term))
	}
	l.promisedUntil = now.Add(remaining)
	valid := l.promisedUntil.Sub(began)
	if until := l.promisedUntil.Add(valid / 8); until.After(l.keptUntil) { // the client's clock may be 10 % slow
		l.keptUntil = until
	}
	return Promise{Valid: valid, Margin: l.period * 3 / 4}, nil
}

// untilRenewal returns the time until the next renewal is due. It shrinks with the promise, so that the client learns of the end of
// an election before its margin begins.
func (l *loan) untilRenewal() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.promisedUntil.IsZero() {
		return 0
	}
	return max((time.Until(l.promisedUntil)-l.period)/4, l.period/16)
}

func (l *loan) awaitEnd(stopped <-chan struct{}) {
	select {
	case <-l.ended:
	case <-stopped:
		l.release()
	}
}

func (l *loan) expire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if rest := time.Until(l.keptUntil); rest > 0 {
		l.expiry.Reset(rest)
	} else {
		l.end()
	}
}

func (l *loan) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end()
}

func (l *loan) end() {
	if !l.hasEnded {
		l.hasEnded = true
		l.expiry.Stop()
		close(l.ended)
	}
}
