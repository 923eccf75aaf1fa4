package sharded

import (
	"context"
	"slices"
	"sort"
	"sync"
	"time"
)

// semaphore is a weighted semaphore that serves its waiters by their rank, and then in the order of their arrival. It waits
// through the node, so it also works in a simulation. A weight above the capacity counts as the capacity.
type semaphore struct {
	// capacity limits the sum of the acquired weights. It never changes.
	capacity int

	// mu protects the fields below.
	mu sync.Mutex
	// used is the sum of the acquired weights.
	used int
	// queue has the waiters, the next one first.
	queue []*semaphoreWaiter
}

// semaphoreWaiter is a goroutine that waits in Service.acquire.
type semaphoreWaiter struct {
	// weight is what it asks for.
	weight int
	// rank is its place in the queue.
	rank rank
	// acquired is closed when it has got that.
	acquired chan struct{}
}

// rank orders the waiters of a semaphore. A lower one goes first.
type rank uint64

// firstRank is for requests, and for the work on which they wait.
const firstRank rank = 0

// tryAcquire acquires a weight if that needs no waiting, and reports whether it has.
func (g *semaphore) tryAcquire(weight int, r rank) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.takeIfFirst(weight, r)
}

// takeIfFirst is take for a new caller, which only passes waiters of a later rank. The caller holds mu.
func (g *semaphore) takeIfFirst(weight int, r rank) bool {
	if len(g.queue) > 0 && g.queue[0].rank <= r {
		return false
	}
	return g.take(weight)
}

// take adds a weight to used if it fits, and reports whether it has. The caller holds mu.
func (g *semaphore) take(weight int) bool {
	weight = min(weight, g.capacity)
	if g.used+weight > g.capacity {
		return false
	}
	g.used += weight
	return true
}

// acquire waits until the caller has a weight of a semaphore. The error is the cause of ctx, or the reason for the end of
// the node.
func (s *Service) acquire(ctx context.Context, g *semaphore, weight int) error {
	return s.acquireRanked(ctx, g, weight, firstRank)
}

// acquireRanked is acquire for a caller that lets those with a lower rank go first.
func (s *Service) acquireRanked(ctx context.Context, g *semaphore, weight int, r rank) error {
	g.mu.Lock()
	isTaken := g.takeIfFirst(weight, r)
	if isTaken {
		g.mu.Unlock()
		return nil
	}
	e := &semaphoreWaiter{weight, r, make(chan struct{})}
	place := sort.Search(len(g.queue), func(i int) bool { return g.queue[i].rank > r })
	g.queue = slices.Insert(g.queue, place, e)
	g.mu.Unlock()
	err := s.node.WaitSignal(ctx, e.acquired)
	if err != nil {
		g.mu.Lock()
		if at := slices.Index(g.queue, e); at >= 0 { // otherwise it has got the weight meanwhile, and must give it back
			g.queue = slices.Delete(g.queue, at, at+1)
			weight = 0
		}
		g.mu.Unlock()
		g.release(weight) // even with 0, because the next waiter may fit now
	}
	return err
}

// release gives a weight back, and wakes the waiters that fit.
func (g *semaphore) release(weight int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.used -= min(weight, g.capacity)
	for len(g.queue) > 0 {
		isTaken := g.take(g.queue[0].weight)
		if !isTaken {
			return
		}
		close(g.queue[0].acquired)
		g.queue = g.queue[1:]
	}
}

// pause waits for a time or for a signal, which may be nil. The error means that ctx or the node has ended.
func (s *Service) pause(ctx context.Context, d time.Duration, signal <-chan struct{}) error {
	limited, cancel := s.node.WithTimeout(ctx, d)
	defer cancel()
	if err := s.node.WaitSignal(limited, signal); err != nil && limited.Err() == nil {
		return err
	}
	return context.Cause(ctx)
}
