package quorum

import (
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// The causes with which the context of a leader ends, besides those of its parent and the end of the node.
var (
	// ErrLeaseLost means that the member could not renew its lease in time. Another member may lead a moment later.
	ErrLeaseLost = errors.New("quorum: the lease has run out")
	// ErrDraining means that the node drains or leaves.
	ErrDraining = locks.ErrDraining
)

// ErrHeld means that a call with [LeadOptions.Try] has found another holder.
var ErrHeld = locks.ErrHeld

// LeadOptions are the options of [Group.LeadWith]. With the zero value, it behaves like [Group.Lead].
type LeadOptions struct {
	// TTL is the length of the lease, up to an hour. The leader outlasts an outage that is some seconds shorter. In return, its
	// successor waits for 1.25 times the TTL after a crash, unless an operator runs "hearsay quorum free". Other locks and shards
	// keep their lease.
	//
	// The default and the minimum are four probe intervals.
	TTL time.Duration
	// Try does not wait for another holder, but returns an error that matches [ErrHeld]. If the group does not decide within
	// ten probe intervals, as without a quorum, the error matches [context.DeadlineExceeded]. The function runs at most once:
	// after a lost lease, the result is [ErrLeaseLost].
	Try bool
}

const (
	// leadPrefix separates the names of Lead from the names of other locks, such as shards.
	leadPrefix       = "lead/"
	maxLeadNameBytes = 128
)

// Lead waits until this member is the one leader for a name, and then runs a function. The leader stays when other members join.
// Several calls with one name take turns, and those within a process in the order of their calls. A name has 1 to 128 bytes.
//
// The function must stop when its context ends: with ctx, with the lease, or at Drain or Leave. Its Err reads the clock, so it is
// also right just after a pause, while Done and derived contexts follow a moment later. A process can still be paused between a check
// and its next action, so have your storage reject tokens below the highest it has seen: each leader gets a greater one.
//
// The next leader starts when the function has returned, or when the lease is over. After a lost lease, Lead discards the
// function's result and waits for another turn. Otherwise it returns the result. If it ends while waiting, the error matches the
// cause of ctx, [ErrDraining] or hearsay.ErrClosed, and says if the group does not work.
func (g *Group) Lead(ctx context.Context, name string, run func(ctx context.Context, token uint64) error) error {
	return g.LeadWith(ctx, name, LeadOptions{}, run)
}

// LeadWith is [Group.Lead] with options. Calls with one name exclude each other, whatever their options are.
func (g *Group) LeadWith(ctx context.Context, name string, options LeadOptions, run func(ctx context.Context, token uint64) error) error {
	if name == "" || len(name) > maxLeadNameBytes || !utf8.ValidString(name) {
		return fmt.Errorf("quorum: the name %.64q is invalid: use 1 to %d bytes of UTF-8", name, maxLeadNameBytes)
	}
	if run == nil {
		return errors.New("quorum: the function is nil: pass the work of the leader")
	}
	if options.TTL < 0 || options.TTL > locks.MaxTTL {
		return fmt.Errorf("quorum: TTL is %v: use up to %v, or 0 for the default; the lease is renewed while the function runs",
			options.TTL, locks.MaxTTL)
	}
	for {
		isLost, err := g.leadOnce(ctx, leadPrefix+name, options, run)
		if !isLost {
			return err
		}
		if options.Try {
			return ErrLeaseLost
		}
		g.node.Logger().Warn("this member has lost its lease, and waits to lead again", "name", name)
	}
}

// leadOnce acquires the lock, calls run, and releases the lock. isLost reports that the lease ran out while
// run was working.
func (g *Group) leadOnce(
	ctx context.Context, name string, options LeadOptions, run func(context.Context, uint64) error,
) (isLost bool, err error) {
	t := &tenure{g: g, name: name}
	// A TTL within the ordinary lease of the process needs no lease of its own.
	if options.TTL > locktable.LeaseIntervals*g.interval {
		t.ttl = options.TTL
	}
	t.Context, t.cancel = context.WithCancelCause(ctx)
	defer t.cancel(nil)
	g.do(t.enqueue)
	defer g.do(t.end)
	if options.Try {
		err = t.try()
	} else {
		err = t.acquire(t.Context)
	}
	if err != nil {
		problem := service{g}.Problem()
		if problem != "" && errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("%w; %s", err, problem)
		}
		return false, err
	}
	err = run(t, t.token)
	return ctx.Err() == nil && errors.Is(context.Cause(t.Context), ErrLeaseLost), err
}
