package admin

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/operate/lending"
)

// Requests for locks have their own places, so that waiting clients keep out neither holders nor operators.
const (
	maxLockWaiters  = 256
	maxLockRenewals = 1024
)

// acquireRequest is the body of /v1/lock/acquire.
type acquireRequest struct {
	Name    string   `json:"name"`
	Timeout duration `json:"timeout,omitempty"`
	TTL     duration `json:"ttl,omitempty"`
	Try     bool     `json:"try,omitempty"`
}

func (h *handler) acquireLock(ctx context.Context, body *acquireRequest) (any, error) {
	return h.lend(ctx, body, nil)
}

// lend waits for a lock. admit may be nil.
func (h *handler) lend(ctx context.Context, body *acquireRequest, admit lending.Admission) (lending.Lock, error) {
	timeout, ttl := time.Duration(body.Timeout), time.Duration(body.TTL)
	switch {
	case body.Name == "":
		return lending.Lock{}, newError(CodeBadRequest, "name is missing: give the name of the lock")
	case ttl < 0 || ttl > locks.MaxTTL:
		return lending.Lock{}, newError(CodeBadRequest, "ttl is %v: give a positive duration up to %v, or omit it", ttl, locks.MaxTTL)
	case timeout < 0:
		return lending.Lock{}, newError(CodeBadRequest, "timeout is %v: give a positive duration, or omit it to wait without a limit", timeout)
	case timeout > 0:
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	group, err := h.group()
	if err != nil {
		return lending.Lock{}, err
	}
	release, ok := h.lockWaiters.take(ctx)
	if !ok {
		return lending.Lock{}, newError(CodeBusy, "%d clients are already waiting for locks: try again later", maxLockWaiters)
	}
	defer release()
	lock, err := h.lender.Acquire(ctx, group, body.Name, locks.Options{TTL: ttl, Try: body.Try}, admit)
	switch {
	case errors.Is(err, locks.ErrHeld):
		return lending.Lock{}, newError(CodeLockHeld, "%s", messageOf(err))
	case errors.Is(err, locks.ErrDraining):
		return lending.Lock{}, newError(CodeStopping, "%s: ask another node for the lock", messageOf(err))
	case errors.Is(err, context.DeadlineExceeded) && body.Try:
		return lending.Lock{}, newError(CodeTimeout, "the quorum has not decided about the lock %q in time: %s", body.Name,
			cmp.Or(locks.Of(group).Problem(), "to see why, run: hearsay quorum status"))
	case errors.Is(err, context.DeadlineExceeded):
		return lending.Lock{}, newError(CodeTimeout, "the lock %q was not granted within %v: %s", body.Name, timeout,
			cmp.Or(locks.Of(group).Problem(), "to see its holder, run: hearsay quorum status"))
	case err == nil:
		h.Logger.Info("lock granted to a client", "node", h.node.ID(), "lock", lock.Name, "token", lock.Token)
	}
	return lock, err
}

// LockOptions are the options of [Client.AcquireLock].
type LockOptions struct {
	// Timeout limits the wait, unless it is 0. The error then has CodeTimeout.
	Timeout time.Duration
	// TTL is the length of the lease, as in quorum.LeadOptions.
	TTL time.Duration
	// Try does not wait for another holder, but fails with CodeLockHeld. CodeTimeout then means that the quorum does not decide.
	Try bool
}

func (o LockOptions) request(name string) acquireRequest {
	return acquireRequest{name, duration(o.Timeout), duration(o.TTL), o.Try}
}

// AcquireLock waits for a lock of the node's quorum, and returns its fencing token. The names are those of quorum.Group.Lead.
// Work may begin after the first RenewLock.
func (c *Client) AcquireLock(ctx context.Context, name string, options LockOptions) (token uint64, err error) {
	var lock lending.Lock
	err = c.post(ctx, "/v1/lock/acquire", options.request(name), &lock)
	return lock.Token, err
}

// lockLease is the answer of /v1/lock/renew.
type lockLease struct {
	ValidSeconds  float64 `json:"valid_seconds"`
	MarginSeconds float64 `json:"margin_seconds"`
}

func checkLock(lock lending.Lock) error {
	if lock.Name == "" || lock.Token == 0 {
		return newError(CodeBadRequest, "name or token is missing: give both, as /v1/lock/acquire has returned them")
	}
	return nil
}

func (h *handler) renewLock(ctx context.Context, body *lending.Renewal) (any, error) {
	if err := checkLock(body.Lock); err != nil {
		return nil, err
	}
	release, ok := h.lockRenewals.take(ctx)
	if !ok {
		return nil, newError(CodeBusy, "%d renewals are already waiting: send one at a time for each lock", maxLockRenewals)
	}
	defer release()
	promise, err := h.lender.Renew(ctx, *body)
	if errors.Is(err, lending.ErrLost) {
		return nil, newError(CodeLockLost, "%v", err)
	}
	return lockLease{promise.Valid.Seconds(), promise.Margin.Seconds()}, err
}

// RenewLock returns for how long, counted from before the call, nobody else gets a lock. Begin to stop the work when only margin
// is left of that. Call it in a loop: it waits until a renewal is due, but reports CodeLockLost at once.
func (c *Client) RenewLock(ctx context.Context, name string, token uint64) (valid, margin time.Duration, err error) {
	return c.renewLock(ctx, lending.Renewal{Lock: lending.Lock{Name: name, Token: token}, Wait: true})
}

// RenewStoppingLock is [Client.RenewLock] for a client that is ending its work after CodeLockLost. If the cause was a planned stop
// of the node, it succeeds until the leave timeout is over.
func (c *Client) RenewStoppingLock(ctx context.Context, name string, token uint64) (valid, margin time.Duration, err error) {
	return c.renewLock(ctx, lending.Renewal{Lock: lending.Lock{Name: name, Token: token}, Wait: true, Stopping: true})
}

func (c *Client) renewLock(ctx context.Context, request lending.Renewal) (valid, margin time.Duration, err error) {
	var lease lockLease
	err = c.post(ctx, "/v1/lock/renew", request, &lease)
	return time.Duration(lease.ValidSeconds * float64(time.Second)), time.Duration(lease.MarginSeconds * float64(time.Second)), err
}

// releaseAnswer is the answer of /v1/lock/release.
type releaseAnswer struct {
	// Warning is empty unless nothing was released.
	Warning string `json:"warning,omitempty"`
}

func (h *handler) releaseLock(_ context.Context, lock *lending.Lock) (any, error) {
	if err := checkLock(*lock); err != nil {
		return nil, err
	}
	if !h.lender.Release(*lock) {
		return releaseAnswer{"nothing was released, because this process does not hold the lock for a client under that token; " +
			"to see whether it is still held, and how to free it then, run: hearsay quorum status"}, nil
	}
	return releaseAnswer{}, nil
}

// ReleaseLock passes a lock on at once, so the work must have stopped. It also succeeds if the lock is lost or released.
// It has an effect only at the process that has granted the lock, and otherwise calls OnWarning; see [Client.FreeLock].
func (c *Client) ReleaseLock(ctx context.Context, name string, token uint64) error {
	var answer releaseAnswer
	err := c.post(ctx, "/v1/lock/release", lending.Lock{Name: name, Token: token}, &answer)
	c.warn(answer.Warning)
	return err
}
