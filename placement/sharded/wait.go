package sharded

import (
	"context"
	"time"
)

// pollInterval is the interval at which await looks for changes that nobody signals, such as the end of a lease.
const pollInterval = 100 * time.Millisecond

// wake makes all functions that wait look at their conditions.
func (s *Service) wake() {
	if last := s.changed.Swap(new(make(chan struct{}))); last != nil {
		close(*last)
	}
}

// awaitWake waits for a condition whose changes are followed by wake. The error is the cause of ctx, or the reason for
// the end of the node.
func (s *Service) awaitWake(ctx context.Context, condition func() bool) error {
	for changed := s.changed.Load(); !condition(); changed = s.changed.Load() {
		if err := s.node.WaitSignal(ctx, *changed); err != nil {
			return err
		}
	}
	return nil
}

// pause is awaitWake, but does not wait longer than d. The error means that ctx or the node has ended.
func (s *Service) pause(ctx context.Context, d time.Duration, condition func() bool) error {
	limited, cancel := s.node.WithTimeout(ctx, d)
	defer cancel()
	if err := s.awaitWake(limited, condition); err != nil && limited.Err() == nil {
		return err
	}
	return context.Cause(ctx)
}

// await is awaitWake for any condition.
func (s *Service) await(ctx context.Context, condition func() bool) error {
	for !condition() {
		if err := s.pause(ctx, pollInterval, condition); err != nil {
			return err
		}
	}
	return nil
}

func never() bool { return false }
