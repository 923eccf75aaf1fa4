package admin

import (
	"context"
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/operate/jobs"
	"github.com/hearsay-gossip/hearsay/internal/operate/lending"
)

// This file has the two requests with which a lock lets work run once in each period. They have routes of their own, so that a node
// which knows no periods refuses them, and never grants a plain lock instead.

// runRequest is the body of /v1/lock/begin-run.
type runRequest struct {
	acquireRequest
	Every duration `json:"every"`
}

// LockRun is the answer of [Client.BeginRun].
type LockRun struct {
	// IsDue is false if the work has succeeded in this period. The lock is not granted then.
	IsDue bool `json:"due"`
	// Token is the fencing token, or 0 if the run is not due.
	Token uint64 `json:"token,omitempty"`
	// LastRun is the start of the last successful run, rounded to a minute or a shorter period. It is zero before the first.
	LastRun time.Time `json:"last_run,omitzero"`
}

// errNotDue ends a tenure that is not lent.
var errNotDue = errors.New("the run is not due")

func (h *handler) beginRun(ctx context.Context, body *runRequest) (any, error) {
	period := time.Duration(body.Every)
	if period < jobs.MinPeriod {
		return nil, newError(CodeBadRequest, "every is %v: give the period, of at least %v", period, jobs.MinPeriod)
	}
	attempt := jobs.NewAttempt(h.node, period)
	var turn jobs.Turn // after any other error of lend, the admission may still run
	lock, err := h.lend(ctx, &body.acquireRequest, func(tenure locks.Tenure) (_ []byte, err error) {
		turn, err = attempt.Decide(tenure)
		if err == nil && !turn.IsDue {
			err = errNotDue
		}
		return turn.Success, err
	})
	if err != nil && !errors.Is(err, errNotDue) {
		return nil, err
	}
	if !turn.IsDue {
		h.Logger.Info("run skipped, because one has succeeded in this period", "node", h.node.ID(), "lock", body.Name, "last_run", turn.LastRun)
	}
	return LockRun{IsDue: turn.IsDue, Token: lock.Token, LastRun: turn.LastRun}, nil
}

// BeginRun is [Client.AcquireLock] for work that is to succeed once in each period, as a job of package app does. It grants the lock
// only if no run is recorded for the period of the call. That goes by cluster time, rounded to a minute or a shorter period. After a
// success, call [Client.RecordRun] before ReleaseLock.
func (c *Client) BeginRun(ctx context.Context, name string, period time.Duration, options LockOptions) (run LockRun, err error) {
	err = c.post(ctx, "/v1/lock/begin-run", runRequest{options.request(name), duration(period)}, &run)
	return run, err
}

func (h *handler) recordRun(ctx context.Context, lock *lending.Lock) (any, error) {
	if err := checkLock(*lock); err != nil {
		return nil, err
	}
	err := h.lender.RecordSuccess(ctx, *lock)
	switch {
	case errors.Is(err, lending.ErrLost):
		return nil, newError(CodeLockLost, "%v", err)
	case errors.Is(err, lending.ErrNoRun):
		return nil, newError(CodeBadRequest, "%v: acquire it with /v1/lock/begin-run", err)
	}
	return empty{}, err
}

// RecordRun saves in the quorum that the run of [Client.BeginRun] has succeeded. It keeps trying until the last lease is over.
func (c *Client) RecordRun(ctx context.Context, name string, token uint64) error {
	return c.post(ctx, "/v1/lock/record-run", lending.Lock{Name: name, Token: token}, &empty{})
}
