package nodecore

import (
	"context"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// BeginStop ends readiness, and tells the holders of locks to stop. It waits for those in other processes until ctx ends. From then
// on, only AwaitLockHolders waits for a holder.
func (m *Machine) BeginStop(ctx context.Context) {
	m.readiness.isDraining.Store(true)
	m.expectSuccessors()
	if group := nodeapi.Quorum(m); group != nil {
		group.Dismiss(ctx)
	}
}

// AwaitLockHolders waits until all holders of locks have stopped, or ctx ends.
func (m *Machine) AwaitLockHolders(ctx context.Context) {
	if group := nodeapi.Quorum(m); group != nil {
		group.AwaitHolders(ctx)
	}
}

// NoteClusterFound tells a restarted node that its quorum works, so that its view waits for no further saved members. Any
// goroutine may call it.
func (m *Machine) NoteClusterFound() { m.hints.isClusterFound.Store(true) }

// NoteReturnNeeded tells a node that delays its return that replicas need it. Any goroutine may call it.
func (m *Machine) NoteReturnNeeded() { m.hints.isReturnNeeded.Store(true) }

// hints carries those notes to the loop.
type hints struct {
	isClusterFound, isReturnNeeded atomic.Bool
	// loneStarters is the last argument of SeekSeedsOften, or nil before the first call.
	loneStarters atomic.Pointer[[]string]
}

// passHints gives them to the coordinator before a tick.
func (m *Machine) passHints() {
	if ids := m.hints.loneStarters.Load(); ids != nil {
		private.Of(m.Coordinator).SeekSeedsOften(*ids)
	}
	if m.hints.isClusterFound.Load() {
		private.Of(m.Coordinator).NoteClusterFound()
	}
	if m.hints.isReturnNeeded.Load() {
		m.hints.isReturnNeeded.Store(false)
		private.Of(m.Coordinator).NoteReturnNeeded()
	}
}
