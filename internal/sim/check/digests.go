package check

import "github.com/hearsay-gossip/hearsay/internal/sim"

// Digests: the digests that a table updates with each change equal digests that are
// computed from all records.
type Digests struct{}

// Node implements sim.NodeChecker.
func (Digests) Node(_ *sim.Cluster, n *sim.Node) error {
	if !n.TableChanged() {
		return nil
	}
	return n.Coordinator().Table().VerifyDigest()
}
