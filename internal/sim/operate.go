package sim

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
)

// This file has the requests of operators and applications to one node. They do
// nothing if the node does not run.

// takesRequests reports whether the node runs, and its coordinator has not stopped. A node that
// leaves alone stops at once, but its process ends only with its next step.
func (n *Node) takesRequests() bool { return n.Running() && !n.process.coordinator.Stopped() }

// Leave starts a graceful leave.
func (n *Node) Leave() error {
	n.BeginLeave(context.Background())
	return nil
}

// BeginLeave is Leave for a function that waits with a context.
func (n *Node) BeginLeave(ctx context.Context) {
	if n.Running() {
		n.process.leaving = true
		n.cluster.wake(n)
		n.process.machine.BeginLeave(ctx, n.local())
	}
}

// IsLeaving reports whether the running process has begun to leave.
func (n *Node) IsLeaving() bool { return n.Running() && n.process.leaving }

// StopLeaving ends a process that leaves, without waiting for a confirmation.
func (n *Node) StopLeaving() {
	if n.IsLeaving() {
		n.process.end(EndingLeft)
	}
}

// Join joins the cluster of another node.
func (n *Node) Join(other *Node) {
	if n.Running() {
		n.cluster.wake(n)
		n.process.coordinator.RequestJoin(n.local(), []netip.AddrPort{other.External()})
	}
}

// SetZone changes the zone in the node's record.
func (n *Node) SetZone(zone string) error {
	if !n.takesRequests() {
		return nil
	}
	n.cluster.wake(n)
	if err := n.process.coordinator.SetZone(n.local(), zone); err != nil {
		return n.wrap(err)
	}
	n.cluster.monitor.updated(n.process)
	return nil
}

// quarantines has the nodes that a node ignores, with the period by its own clock.
type quarantines map[*Node]struct{ from, until membership.Instant }

// Quarantine makes the node ignore another one, by its ID, for a time.
func (n *Node) Quarantine(other *Node, d time.Duration) error {
	if !n.takesRequests() {
		return nil
	}
	n.cluster.wake(n)
	if err := n.process.coordinator.Quarantine(n.local(), membership.QuarantineTarget{ID: other.id}, d); err != nil {
		return n.wrap(err)
	}
	if n.process.quarantines == nil {
		n.process.quarantines = make(quarantines)
	}
	n.process.quarantines[other] = struct{ from, until membership.Instant }{n.local(), n.local().Add(d)}
	return nil
}

// Quarantines reports whether the node ignores another node and has ignored it for at
// least the given time.
func (n *Node) Quarantines(other *Node, since time.Duration) bool {
	if !n.HasQuarantines() {
		return false
	}
	q, ok := n.process.quarantines[other]
	return ok && q.from.Add(since) <= n.local() && n.local() < q.until
}

// Ignores reports whether the node drops the envelopes of another one in this step. A quarantine that has expired
// during a pause lasts until the next tick, which follows the envelopes that have waited.
func (n *Node) Ignores(other *Node) bool {
	q, ok := n.process.quarantines[other]
	return ok && n.process.steppedAt < q.until
}

// HasQuarantines reports whether the process has had any quarantine.
func (n *Node) HasQuarantines() bool { return n.Running() && len(n.process.quarantines) > 0 }

// AwaitConverged makes the node actively find out when all live members have its view, and
// report it.
func (n *Node) AwaitConverged() {
	if n.Running() {
		n.cluster.wake(n)
		n.process.awaitsConverged, n.process.awaitedAt, n.process.convergedAt = true, n.cluster.now, 0
		n.process.coordinator.AwaitConverged(n.local(), true)
	}
}

// MissesConverged reports whether the node was asked to report convergence and has
// not done so yet.
func (n *Node) MissesConverged() bool {
	return n.Running() && n.process.awaitsConverged && n.process.convergedAt == 0
}

// ConvergenceWait returns the time from the last call of AwaitConverged to its report, if there was one.
func (n *Node) ConvergenceWait() (wait time.Duration, ok bool) {
	if !n.Running() || !n.process.awaitsConverged || n.process.convergedAt == 0 {
		return 0, false
	}
	return n.process.convergedAt.Sub(n.process.awaitedAt), true
}

// Write changes the node's replicated state. A change over the budget is not
// written, and is no error.
func (n *Node) Write(changes ...state.Change) error {
	if !n.takesRequests() || n.settings.Observer {
		return nil
	}
	n.cluster.wake(n)
	err := n.process.machine.Replicas.Write(n.local(), changes)
	if errors.Is(err, state.ErrBudget) {
		return nil
	}
	return n.wrap(err)
}

// Written returns the state that the process has written and not removed. The
// caller must not change the map.
func (n *Node) Written() map[state.Slot]string {
	if !n.Running() {
		return nil
	}
	return n.process.written
}

// Elapsed reads the monotonic clock.
func (n *Node) Elapsed() membership.Instant { return n.local() }

// Clocks reads the monotonic clock and the wall clock.
func (n *Node) Clocks() (membership.Instant, time.Time) { return n.local(), n.Wall() }
