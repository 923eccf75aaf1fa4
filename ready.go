package hearsay

import "github.com/hearsay-gossip/hearsay/internal/node/nodecore"

// Ready returns nil if a real or simulated node is ready, and otherwise the reason. It does not wait. status.Handler serves
// it as /readyz. In a deployment, wait until a new member is ready, and then stop the next one.
//
// A node first becomes ready when it knows its cluster, has loaded the cluster state, and has the vote and the replicas that
// the running members can give it. So start the quorum, maps and other parts before you ask. It does not wait for members
// that have not started a part, for a quorum that lacks its voters, or for a copy that makes no progress.
//
// A ready node stays ready until [Node.Drain] or [Node.Leave]. Neither faults nor its health end that. A mock is always ready.
func Ready(node AnyNode) error {
	machine := nodecore.Of(node)
	if machine == nil {
		return nil
	}
	return machine.Ready()
}
