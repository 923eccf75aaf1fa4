package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

const (
	// tryPeriods outlast an election, and the wait of a new leader.
	tryPeriods = 10
	// firstTryWait lets a release arrive that was made just before the try.
	firstTryWait = 100 * time.Millisecond
)

// try is acquire, but asks the Raft leader for the holder whenever the grant is late.
func (t *term) try() error {
	g := t.g
	ctx, cancel := g.node.WithTimeout(t.Context, tryPeriods*served{g}.Period())
	defer cancel()
	for wait := firstTryWait; ctx.Err() == nil; wait = g.period / beatsPerPeriod {
		err := t.acquireWithin(ctx, wait)
		if !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		overview := g.inquireOnce(ctx, quorumv1.Inquiry{Lock: t.name})
		holder := holderIn(overview, t.name)
		if holder != nil && t.isRival(holder) {
			return fmt.Errorf("%w by %s", ErrHeld, holder.Member)
		}
	}
	return fmt.Errorf("quorum: the lock was neither granted nor refused: %w", context.Cause(ctx))
}

func (t *term) acquireWithin(ctx context.Context, wait time.Duration) error {
	ctx, cancel := t.g.node.WithTimeout(ctx, wait)
	defer cancel()
	return t.acquire(ctx)
}

// isRival reports whether a holder is more than a grant or a release of this process that is on its way.
func (t *term) isRival(holder *quorumv1.Holder) (isRival bool) {
	g := t.g
	g.do(func() {
		isOtherProcess := holder.Member != g.node.ID() || holder.Token < g.holdings.firstToken
		isOtherCall := slices.ContainsFunc(g.holdings.terms, func(other *term) bool { return other.name == t.name })
		isRival = isOtherProcess && !g.holdings.isReleasing(holder.Token) || isOtherCall
	})
	return isRival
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
