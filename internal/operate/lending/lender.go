package lending

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// ErrLost means that a client gets no further promise for its token.
var ErrLost = errors.New("the lock is lost")

// ErrNoRun means that a lock was lent without an Admission.
var ErrNoRun = errors.New("the lock has no period, so it records no run")

var errEnded = fmt.Errorf("%w: it was released, was not renewed in time, or was not granted by this process", ErrLost)

// Lender has the locks that clients hold. It is safe for concurrent use.
type Lender struct {
	// Stopped is closed when the node has stopped. It can release nothing then, so the loans end.
	Stopped <-chan struct{}
	// loans maps each Lock to its *loan.
	loans sync.Map
}

// Lock is one grant of a name.
type Lock struct {
	Name  string `json:"name"`
	Token uint64 `json:"token"`
}

// Admission looks at a lock before it is lent, and can refuse that with an error. success is the value for RecordSuccess.
type Admission func(locks.Tenure) (success []byte, err error)

// Acquire waits for a lock. It promises nothing yet: the client has one lease for its first renewal. admit may be nil.
func (l *Lender) Acquire(ctx context.Context, group locks.Group, name string, options locks.Options, admit Admission) (Lock, error) {
	leading, stopLeading := context.WithCancel(context.WithoutCancel(ctx))
	granted, ended := make(chan Lock), make(chan error, 1)
	go func() {
		defer stopLeading()
		ended <- group.Hold(locks.Lend(leading), name, options, func(tenure locks.Tenure, token uint64) (err error) {
			var success []byte
			if admit != nil {
				success, err = admit(tenure)
			}
			if err != nil && tenure.Err() != nil {
				return context.Cause(tenure) // after a lost lease, Lead waits for another turn
			}
			defer stopLeading() // from now on, it must not
			if err != nil {
				return err
			}
			lock, lent := Lock{name, token}, newLoan(tenure, group.Period(), options.TTL)
			lent.success = success
			l.loans.Store(lock, lent)
			defer l.loans.Delete(lock)
			select {
			case granted <- lock:
				lent.awaitEnd(l.Stopped)
				return nil
			case <-ctx.Done():
				lent.release()
				return context.Cause(ctx)
			}
		})
	}()
	select {
	case lock := <-granted:
		return lock, nil
	case err := <-ended:
		return Lock{}, err
	case <-ctx.Done():
		stopLeading()
		return Lock{}, context.Cause(ctx)
	}
}

// Renewal asks for a promise.
type Renewal struct {
	Lock
	// Wait delays the promise until the next renewal is due. A loss is reported at once.
	Wait bool `json:"wait,omitempty"`
	// Stopping says that the client is ending its work. It then gets promises for as long as a drain waits for it.
	Stopping bool `json:"stopping,omitempty"`
}

// Renew makes a promise, or returns ErrLost.
func (l *Lender) Renew(ctx context.Context, r Renewal) (Promise, error) {
	lent, ok := l.loans.Load(r.Lock)
	if !ok {
		return Promise{}, errEnded
	}
	return lent.(*loan).renew(ctx, r)
}

// RecordSuccess leaves the value of its Admission with a lock. It keeps trying until the loan or ctx ends, also during a drain.
func (l *Lender) RecordSuccess(ctx context.Context, lock Lock) error {
	lent, ok := l.loans.Load(lock)
	if !ok {
		return errEnded
	}
	return lent.(*loan).recordSuccess(ctx)
}

// Release passes a lock on at once. It does nothing, and returns false, if this lender has no such loan.
func (l *Lender) Release(lock Lock) (wasLent bool) {
	lent, wasLent := l.loans.LoadAndDelete(lock)
	if wasLent {
		lent.(*loan).release()
	}
	return wasLent
}
