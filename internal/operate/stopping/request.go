package stopping

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// This file connects "hearsay leave" to the program that owns the node.

// owner stops a node on behalf of the admin API.
type owner func(timeout time.Duration) error

// Delegate makes Request call stop. A daemon runs each stop of its node itself, because the result decides its exit code.
func Delegate(node *hearsay.Node, stop func(timeout time.Duration) error) {
	nodeapi.Register(nodeapi.Of(node).Host, owner(stop))
}

// Request stops a node with the function of Delegate, or else with Stop.
func Request(node *hearsay.Node, timeout time.Duration) error {
	if stop := nodeapi.Library[owner](nodeapi.Of(node).Host); stop != nil {
		return stop(timeout)
	}
	return Stop(node, timeout)
}

// ownTimeout is the value of SetOwnTimeout.
type ownTimeout time.Duration

// SetOwnTimeout asks "hearsay leave" to give a node this timeout instead of the command's default. It also limits the
// servingTime. Package app calls it once.
func SetOwnTimeout(node *hearsay.Node, timeout time.Duration) {
	nodeapi.Register(nodeapi.Of(node).Host, ownTimeout(timeout))
}

// OwnTimeout returns the value of SetOwnTimeout, or 0.
func OwnTimeout(node *hearsay.Node) time.Duration {
	return time.Duration(nodeapi.Library[ownTimeout](nodeapi.Of(node).Host))
}
