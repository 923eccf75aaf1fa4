package lending

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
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
	// tenure is the context of the function of Lead, which returns when ended is closed.
	tenure         locks.Tenure
	ended          chan struct{}
	period, margin time.Duration
	// success is the result of the Admission, or nil.
	success []byte

	mu       sync.Mutex
	hasEnded bool
	// promisedUntil is the end of the last promise. The expiry comes a little later, at keptUntil.
	promisedUntil, keptUntil time.Time
	expiry                   *time.Timer
	renewals                 uint64
	// isAbandoned is true while the group is told that the client has gone.
	isAbandoned bool
}

const (
	// firstRenewalPeriods is the time that a client has for its first renewal.
	firstRenewalPeriods = 4
	// reconnectPeriods is the time after a broken renewal in which a client must begin another, or it counts as gone. Silence
	// alone says nothing, because a client may renew as rarely as its lease allows.
	reconnectPeriods = 10
)

func newLoan(tenure locks.Tenure, period, ttl time.Duration) *loan {
	l := &loan{tenure: tenure, ended: make(chan struct{}), period: period, margin: max(period*3/4, ttl/10)}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expiry = time.AfterFunc(firstRenewalPeriods*l.period, l.expire)
	return l
}

func (l *loan) renew(ctx context.Context, r Renewal) (Promise, error) {
	began := time.Now()
	number := l.beginRenewal()
	if r.Wait {
		lost := l.tenure.Done()
		if l.outlastsDrain(r) {
			lost = l.ended
		}
		select {
		case <-time.After(l.untilRenewal()):
		case <-lost:
		case <-ctx.Done():
			time.AfterFunc(reconnectPeriods*l.period, func() { l.abandonAfter(number) })
			return Promise{}, context.Cause(ctx)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// In this order, a pause shortens the promise.
	now := time.Now()
	remaining := l.tenure.Remaining()
	switch {
	case l.hasEnded:
		return Promise{}, errEnded
	case l.outlastsDrain(r):
		// "hearsay lock" kills its program when a third of the margin is left.
		remaining = min(remaining, l.tenure.StopBy().Sub(now)+l.margin/3)
	case l.tenure.Err() != nil:
		return Promise{}, fmt.Errorf("%w: %v", ErrLost, context.Cause(l.tenure))
	}
	l.promisedUntil = now.Add(remaining)
	valid := l.promisedUntil.Sub(began)
	if until := l.promisedUntil.Add(valid / 8); until.After(l.keptUntil) { // the client's clock may be 10 % slow
		l.keptUntil = until
	}
	return Promise{Valid: valid, Margin: l.margin}, nil
}

// beginRenewal notes that the client is there, and returns the number of its renewal.
func (l *loan) beginRenewal() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isAbandoned {
		l.isAbandoned = false
		l.tenure.Resume()
	}
	l.renewals++
	return l.renewals
}

// abandonAfter lets an operator see and free the lock, if the renewal with a number is still the last.
func (l *loan) abandonAfter(number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.renewals == number && !l.hasEnded {
		l.isAbandoned = true
		l.tenure.Abandon(time.Until(l.keptUntil), l.release)
	}
}

// outlastsDrain reports whether a renewal succeeds although a drain has ended the tenure.
func (l *loan) outlastsDrain(r Renewal) bool {
	return r.Stopping && time.Now().Before(l.tenure.StopBy()) && l.tenure.Remaining() > 0
}

// untilRenewal returns the time until the next renewal is due. It shrinks with the promise, so that the client learns of the end of
// an election before its margin begins.
func (l *loan) untilRenewal() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.promisedUntil.IsZero() {
		return 0
	}
	spare := time.Until(l.promisedUntil) - l.margin - l.period/4
	return min(max(spare/4, l.period/16), l.period)
}

func (l *loan) recordSuccess(ctx context.Context) error {
	if l.success == nil {
		return ErrNoRun
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-l.ended:
			cancel(errEnded)
		case <-ctx.Done():
		}
	}()
	if err := l.tenure.Write(ctx, l.success); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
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
