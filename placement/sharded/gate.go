package sharded

import (
	"context"
	"slices"
	"sync"
	"time"
)

// gate lets functions in while the sum of their weights fits its capacity, in the order of their arrival. It wakes only
// those that can enter.
type gate struct {
	capacity int

	mu    sync.Mutex
	used  int
	queue []*entrant
}

type entrant struct {
	weight     int
	hasEntered chan struct{}
}

// tryEnter enters unless that means to wait. A weight above the capacity counts as the capacity.
func (g *gate) tryEnter(weight int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.queue) == 0 && g.take(weight)
}

func (g *gate) take(weight int) bool {
	weight = min(weight, g.capacity)
	if g.used+weight > g.capacity {
		return false
	}
	g.used += weight
	return true
}

// enter waits until the caller has entered a gate. The error is the cause of ctx, or the reason for the end of the node.
func (s *Service) enter(ctx context.Context, g *gate, weight int) error {
	g.mu.Lock()
	if len(g.queue) == 0 && g.take(weight) {
		g.mu.Unlock()
		return nil
	}
	e := &entrant{weight, make(chan struct{})}
	g.queue = append(g.queue, e)
	g.mu.Unlock()
	err := s.node.WaitSignal(ctx, e.hasEntered)
	if err != nil {
		g.mu.Lock()
		if at := slices.Index(g.queue, e); at >= 0 { // else it has entered meanwhile
			g.queue, weight = slices.Delete(g.queue, at, at+1), 0
		}
		g.mu.Unlock()
		g.leave(weight)
	}
	return err
}

// leave undoes enter.
func (g *gate) leave(weight int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.used -= min(weight, g.capacity); len(g.queue) > 0 && g.take(g.queue[0].weight); g.queue = g.queue[1:] {
		close(g.queue[0].hasEntered)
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
