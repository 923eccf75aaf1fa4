package topic

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// This file advertises that a process publishes. From then on, its end gives subscribers a notice, but only if the advert has
// reached somebody. A Go program publishes it when it starts. The admin API does so with the first message, and so must find out
// whether it has arrived (inside.go).

// publisherAdvert tracks whether all members know that this process publishes.
type publisherAdvert struct {
	// isConfirmed is set once all live members have the advert.
	isConfirmed atomic.Bool
	// settled is closed once a wait for the confirmation is no longer useful: it has come, or has had its time.
	settled chan struct{}
	// settle closes settled. It may be called again.
	settle func()
	// firstWait starts the work that only awaitAdvert needs.
	firstWait sync.Once
}

func (a *publisherAdvert) init() {
	a.settled = make(chan struct{})
	a.settle = sync.OnceFunc(func() { close(a.settled) })
}

// advertisePublisher makes the process a publisher, unless it is one. It also starts the search for the cluster's existing
// subscribers. The caller holds writing.
func (h *hub) advertisePublisher() error {
	if h.isPublisher {
		return nil
	}
	if err := h.host.EndQuiet(); err != nil {
		return err
	}
	h.isPublisher = true
	h.node.Go(h.discover)
	return nil
}

// noteConvergence takes the result of a wait for convergence that began after advertisePublisher. A node that is cut off converges
// with the members that it has left, so that counts only with a current view.
func (h *hub) noteConvergence(err error) {
	if err == nil && h.node.View().Freshness == hearsay.FreshnessCurrent {
		h.advert.isConfirmed.Store(true)
		h.advert.settle()
	}
}

// awaitAdvert reports whether all live members have the advert. It waits for that until ctx ends, or until patience
// has passed since its first call. The process must be a publisher.
func (h *hub) awaitAdvert(ctx context.Context, patience time.Duration) bool {
	a := &h.advert
	if a.isConfirmed.Load() {
		return true
	}
	a.firstWait.Do(func() {
		h.node.After(patience, a.settle)
		h.node.Go(h.confirmAdvert)
	})
	_ = h.node.WaitSignal(ctx, a.settled) // every reason ends the wait
	return a.isConfirmed.Load()
}

// confirmAdvert runs until the advert is confirmed, or the node stops. Unlike discover, it outlasts a partition.
func (h *hub) confirmAdvert() {
	for !h.advert.isConfirmed.Load() {
		if !h.awaitCurrentView() {
			return
		}
		// A quarantine between two other members keeps their views apart, but not the advert from them.
		ctx, cancel := h.withIntervals(context.Background(), discoveryIntervals)
		_, _, err := h.host.WaitConvergedApartFromQuarantines(ctx)
		cancel()
		h.noteConvergence(err)
	}
}

// awaitCurrentView reports false if the node stops first.
func (h *hub) awaitCurrentView() bool {
	for view := range h.node.Views(context.Background()) {
		if view.Freshness == hearsay.FreshnessCurrent {
			return h.node.Err() == nil
		}
	}
	return false
}
