package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/locks"
)

// The causes with which the context of a leader ends, besides those of its parent and the end of the node.
var (
	// ErrLeaseLost means that the member could not renew its lease in time. Another member may lead a moment later.
	ErrLeaseLost = errors.New("quorum: the lease has run out")
	// ErrDraining means that the node drains or leaves.
	ErrDraining = errors.New("quorum: the node is draining")
)

const (
	leadPrefix       = "lead/"
	maxLeadNameBytes = 128
)

// Lead waits until this member is the one leader for a name, and then runs a function. The leader stays when other members join.
// Several calls with one name take turns, also within a process. A name has 1 to 128 bytes.
//
// The function must stop when its context ends: with ctx, with the lease, or at Drain or Leave. Its Err reads the clock, so it is
// also right just after a pause, while Done and derived contexts follow a moment later. A process can still be paused between a check
// and its next action, so have your storage reject tokens below the highest it has seen: each leader gets a greater one.
//
// The next leader starts when the function has returned, or when the lease is over. After a lost lease, Lead discards the
// function's result and waits for another turn. Otherwise it returns the result. If it ends while waiting, the error matches the
// cause of ctx, [ErrDraining] or hearsay.ErrClosed, and says if the group does not work.
func (g *Group) Lead(ctx context.Context, name string, run func(ctx context.Context, token uint64) error) error {
	if name == "" || len(name) > maxLeadNameBytes || !utf8.ValidString(name) {
		return fmt.Errorf("quorum: the name %.64q is invalid: use 1 to %d bytes of UTF-8", name, maxLeadNameBytes)
	}
	if run == nil {
		return errors.New("quorum: the function is nil: pass the work of the leader")
	}
	for {
		if isLost, err := g.leadOnce(ctx, leadPrefix+name, run); !isLost {
			return err
		}
		g.node.Logger().Warn("this member has lost its lease, and waits to lead again", "name", name)
	}
}

func (g *Group) leadOnce(ctx context.Context, name string, run func(context.Context, uint64) error) (isLost bool, err error) {
	t := new(term)
	t.Context, t.cancel = context.WithCancelCause(ctx)
	defer t.cancel(nil)
	defer g.do(func() {
		if g.holdings.terms = without(g.holdings.terms, t); t.set != nil {
			t.set.close()
		}
	})
	if err := g.acquire(t, name); err != nil {
		if problem := (service{g}).Problem(); problem != "" && errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("%w; %s", err, problem)
		}
		return false, err
	}
	err = run(t, t.token)
	return ctx.Err() == nil && errors.Is(context.Cause(t.Context), ErrLeaseLost), err
}

// acquire opens the lock of a term when no other call has it, and waits for the grant.
func (g *Group) acquire(t *term, name string) (err error) {
	h := &g.holdings
	isReady := func() bool {
		return g.departure.hasResigned || t.set == nil && h.find(name) == nil || t.set != nil && t.set.Token(0) != 0
	}
	for t.token == 0 && err == nil {
		if err := cmp.Or(g.await(t.Context, isReady), context.Cause(t.Context)); err != nil {
			return err
		}
		g.do(func() {
			switch {
			case g.departure.hasResigned:
				err = ErrDraining
			case t.set != nil:
				if t.token = t.set.Token(0); t.token != 0 {
					h.terms = append(h.terms, t)
				}
			case h.find(name) == nil:
				if t.set, err = g.openSet(name, 1); err != nil {
					err = fmt.Errorf("quorum: %w", err)
					return
				}
				t.set.want(locks.Bitmap{1})
			}
		})
	}
	return err
}

// term is the context of a leader's function.
type term struct {
	context.Context
	cancel context.CancelCauseFunc
	set    *lockSet
	token  uint64
}

// Err does not wait for the timer, which is late after a pause.
func (t *term) Err() error {
	if t.set.Token(0) != t.token {
		t.cancel(cmp.Or(t.set.g.err(), ErrLeaseLost))
	}
	return t.Context.Err()
}
