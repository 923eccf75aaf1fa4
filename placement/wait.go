package placement

import (
	"context"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
)

// WaitDrained waits until this node owns no shard, or no other member can take one. hearsay.Node.Drain uses
// it after it has reported hearsay.HealthUnhealthy, so that the other members take over.
//
// It returns the cause of ctx if ctx is done first, and an error that matches hearsay.ErrClosed if
// the placement is closed.
func (s *Shards) WaitDrained(ctx context.Context) error {
	return s.wait(ctx, "the node still owns shards", s.isDrained)
}

// isDrained reports whether this node owns no shard, or no other member can take one.
func (s *Shards) isDrained(t *Table) bool {
	return !s.hasSuccessor(t) || !s.isOwner(t)
}

// hasSuccessor reports whether another member can take shards.
func (s *Shards) hasSuccessor(t *Table) bool {
	return slices.ContainsFunc(t.members, func(m Member) bool { return m.Weight > 0 && m.ID != s.self })
}

// WaitSettled waits until no shard moves, see [Table.Settled]. A deployment waits for hearsay.Ready instead, which
// does not depend on members that have stopped.
//
// With Config.Quorum, it first waits for the session that makes this node an owner.
//
// It returns the cause of ctx if ctx is done first, and an error that matches hearsay.ErrClosed if
// the placement is closed.
func (s *Shards) WaitSettled(ctx context.Context) error {
	if s.awaitsSession.Load() {
		hasSession := func(*Table) bool { return !s.awaitsSession.Load() }
		if err := s.wait(ctx, "the node has no session with the quorum yet", hasSession); err != nil {
			return err
		}
	}
	return s.wait(ctx, "shards are moving", (*Table).Settled)
}

// wait waits until the current table satisfies isMet. If ctx ends first, problem becomes part of the error.
func (s *Shards) wait(ctx context.Context, problem string, isMet func(*Table) bool) error {
	for table := range s.Tables(ctx) {
		if isMet(table) {
			return nil
		}
	}
	if ctx.Err() != nil {
		return fmt.Errorf("placement: %s: %w", problem, context.Cause(ctx))
	}
	return fmt.Errorf("placement: %w", errortext.Cause(hearsay.ErrClosed))
}
