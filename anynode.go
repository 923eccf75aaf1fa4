package hearsay

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// AnyNode is either a real [*Node] or a simulated node from package sim. Code that accepts an AnyNode runs
// unchanged in production and in tests, where time is virtual and the test injects crashes and partitions.
//
// The methods are documented in full on Node. A simulation runs one function at a time, so code that supports both
// kinds of node must follow four rules:
//
//   - Use Now, After, Every and WithTimeout for time, and start goroutines with Go.
//   - Block only in a function started by Go, or in a call or HTTP handler.
//   - Block only through the node: in WaitSignal, the other methods that take a context, and loops over events,
//     changes and rosters. Do not hold a mutex while blocked.
//   - Accept an HTTP client from the caller, and return an http.Handler instead of listening.
//
// A simulated node differs in a few details. Its contexts have no Deadline, and a panic in a handler fails the
// simulation. Once its process has stopped, Go does nothing, Joined is false, and Generation is 0.
//
// To wrap a node, embed this interface. hearsay's own libraries reuse the bytes of their calls, so a wrapper of Call or HandleCalls
// must copy those that it keeps.
type AnyNode interface {
	// ID returns the node ID.
	ID() string
	// Cluster returns the name of the cluster.
	Cluster() string
	// Observer reports whether the node sees the members without being one.
	Observer() bool
	// Zone returns the location of the node, or "".
	Zone() string
	// Generation returns the number of this run of the node.
	Generation() Generation
	// Joined reports whether the node has joined.
	Joined() bool
	// View returns the latest view of the cluster.
	View() *View
	// Members returns the live members of the latest view.
	Members() iter.Seq[Member]
	// RoundTrip returns the time in which a datagram travels to a live member and back.
	RoundTrip(id string) (roundTrip time.Duration, ok bool)
	// Nearest returns up to k live members for which filter is true, the nearest first.
	Nearest(k int, filter func(Member) bool) []Member
	// Views yields the view after each change of a member or of member state.
	Views(ctx context.Context) iter.Seq[*View]
	// Events yields the events of the node.
	Events(ctx context.Context, buffer int) iter.Seq[Event]
	// WaitJoined waits until the node has joined.
	WaitJoined(ctx context.Context) error
	// WaitConverged waits until all live members have every change that this node has seen.
	WaitConverged(ctx context.Context) (Converged, error)

	// AttachReplica is for [Attach].
	AttachReplica(r Replica) (Replica, error)
	// Metadata returns the replica with the roles, labels and health of all members.
	Metadata() *MetadataReplica
	// SetHealth publishes the health of the application.
	SetHealth(health Health) error
	// UpdateServices sets and removes services of the node.
	UpdateServices(changes map[string]string) error
	// Caller is for [Method].
	Caller

	// Now returns the cluster time.
	Now() time.Time
	// After calls do once after a time. do must not wait.
	After(d time.Duration, do func()) (stop func())
	// Every calls do at an interval. do must not wait.
	Every(interval time.Duration, do func()) (stop func())
	// WithTimeout returns a context that expires after a duration on the node's clock.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	// Go starts a function that can wait.
	Go(f func())
	// WaitSignal waits until it receives from a channel, or ctx is done or the node stops.
	WaitSignal(ctx context.Context, signal <-chan struct{}) error

	// Runtime returns the rest of what a library needs, such as random numbers.
	Runtime() Runtime
	// Logger returns the logger of the node.
	Logger() *slog.Logger
	// Report replaces the findings, settings and metrics of a library.
	Report(library string, report Report)

	// Drain gives the node's work to other members, before it leaves.
	Drain(ctx context.Context) error
	// OnDrain adds the handover of a library to those that Drain waits for.
	OnDrain(wait func(ctx context.Context) error) (remove func())
	// LeaveAndWait finishes the node's calls, runs its libraries' leave hooks, announces its departure and stops it.
	LeaveAndWait(ctx context.Context) error
	// Err returns the reason why the node stopped, or nil while it runs.
	Err() error
}

// Views returns an iterator over the views of the node. It yields the current view at once, and the latest one
// after each change of a member or of any member state. The replicas already have these changes. A slow loop never
// blocks the node: it skips views. The loop exits when ctx is done or the node stops.
func (n *Node) Views(ctx context.Context) iter.Seq[*View] { return n.core.Views(ctx) }

// Now returns the cluster time. That is time.Now, unless the clock of this host differs from the median of the members' clocks by
// more than a second. Use it for times that other members read, such as an expiry, and WithTimeout for deadlines.
// While two clocks disagree and neither has a majority, it is the later one.
//
// A node compares clocks only once it has cluster state, a sharded service or a job. The first result can make the time jump.
// clusterstate.Store.WaitLoaded waits for it.
func (n *Node) Now() time.Time { return n.core.Now() }

// After calls do once after a time, unless stop is called first or the node has stopped. do must not wait: it can
// start a function that does with Go.
func (n *Node) After(d time.Duration, do func()) (stop func()) {
	timer := time.AfterFunc(d, func() {
		if n.running.Err() == nil {
			do()
		}
	})
	return func() { timer.Stop() }
}

// Every calls do at an interval, until stop is called or the node stops. The first call is one interval from now,
// and calls never overlap. As with After, do must not wait. Every panics if the interval is 0 or less.
func (n *Node) Every(interval time.Duration, do func()) (stop func()) {
	if interval <= 0 {
		panic(fmt.Sprintf("hearsay: Every(%v): give an interval above 0", interval))
	}
	ctx, stop := context.WithCancel(n.running)
	ticker := time.NewTicker(interval)
	go func() {
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
			case <-ctx.Done():
			}
			if ctx.Err() != nil {
				return
			}
			do()
		}
	}()
	return stop
}

// WithTimeout is context.WithTimeout.
func (*Node) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// Go runs a function on a goroutine of its own. The end of the node does not wait for it.
func (*Node) Go(f func()) { go f() }

// WaitSignal waits until it receives from a channel, and returns nil. If the node stops first it returns
// [Node.Err], and if ctx is done first its cause. With a nil channel, it waits only for these two.
//
// The sender closes the channel, or sends to its buffer. In a simulation, a send that blocks would stop the whole run.
func (n *Node) WaitSignal(ctx context.Context, signal <-chan struct{}) error {
	if nodecore.Receives(signal) { // each call waits for the join, and this takes no lock
		return nil
	}
	select {
	case <-signal:
		return nil
	case <-n.done:
	case <-ctx.Done():
	}
	if nodecore.Receives(signal) { // of several reasons, the result does not depend on chance
		return nil
	}
	if err := n.Err(); err != nil {
		return err
	}
	return context.Cause(ctx)
}

// LeaveAndWait is [Node.Leave], under its name in [AnyNode].
func (n *Node) LeaveAndWait(ctx context.Context) error { return n.Leave(ctx) }
