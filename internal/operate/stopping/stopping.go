package stopping

import (
	"context"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// Stop drains a node for up to half of the timeout, lets it leave, and returns the result of the leave. Before that, the holders
// of locks get a timeout of their own, so that a slow one costs neither the handover of shards nor the leave.
//
// An incomplete drain is only logged, because any member that has just crashed causes one. If it has lost data, the leave
// reports that.
//
// Between the drain and the leave, each of servers finishes its requests.
func Stop(node *hearsay.Node, timeout time.Duration, servers ...func(context.Context)) error {
	stopLockHolders(node, timeout)
	end := time.Now().Add(timeout)
	draining, cancel := context.WithTimeout(context.Background(), timeout/2)
	defer cancel()
	if err := node.Drain(draining); err != nil && node.Err() == nil {
		node.Logger().Warn("leaving before the drain is complete; if all members run, give the leave more time", "error", err)
	}
	serving, cancel := context.WithTimeout(context.Background(), timeout/2)
	defer cancel()
	for _, finish := range servers {
		finish(serving)
	}
	rest := max(time.Until(end), timeout/2) // a step of the drain can exceed its time
	late := fmt.Errorf("not completed within %v: %w", timeout, context.DeadlineExceeded)
	leaving, cancel := context.WithTimeoutCause(context.Background(), rest, late)
	defer cancel()
	return node.Leave(leaving)
}

func stopLockHolders(node *hearsay.Node, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	nodecore.Of(node).Machine.StopLockHolders(ctx)
}

// owner stops a node on behalf of the admin API.
type owner func(timeout time.Duration) error

// Delegate makes Request call stop. A daemon runs each stop of its node itself, because the result decides its exit code.
func Delegate(node *hearsay.Node, stop func(timeout time.Duration) error) {
	nodecore.Register(nodecore.Of(node).Machine, owner(stop))
}

// Request stops a node with the function of Delegate, or else with Stop.
func Request(node *hearsay.Node, timeout time.Duration) error {
	if stop := nodecore.Library[owner](nodecore.Of(node).Machine); stop != nil {
		return stop(timeout)
	}
	return Stop(node, timeout)
}

// ownTimeout is the value of SetOwnTimeout.
type ownTimeout time.Duration

// SetOwnTimeout asks "hearsay leave" to give a node this timeout instead of the command's default. Package app calls it once.
func SetOwnTimeout(node *hearsay.Node, timeout time.Duration) {
	nodecore.Register(nodecore.Of(node).Machine, ownTimeout(timeout))
}

// OwnTimeout returns the value of SetOwnTimeout, or 0.
func OwnTimeout(node *hearsay.Node) time.Duration {
	return time.Duration(nodecore.Library[ownTimeout](nodecore.Of(node).Machine))
}
