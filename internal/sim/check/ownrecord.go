package check

import (
	"fmt"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/sim"
)

// OwnRecord: a node's own record matches the node, and the node has refuted every
// verdict and accusation against it.
type OwnRecord struct{}

// Node implements sim.NodeChecker.
func (OwnRecord) Node(_ *sim.Cluster, n *sim.Node) error {
	self := n.Coordinator().Table().Self()
	if self == nil || self.Verdict() == hearsayv1.VerdictRemoved && n.Coordinator().Stopped() {
		return nil
	}
	return checkOwnRecord(self, n.ID(), n.Generation())
}

func checkOwnRecord(self *records.Entry, id string, generation uint64) error {
	switch {
	case self.ID() != id:
		return fmt.Errorf("the own record has the ID %s", self.ID())
	case uint64(self.Generation()) != generation:
		return fmt.Errorf("the own record has generation %x, the node %x", uint64(self.Generation()), generation)
	case self.Verdict() == hearsayv1.VerdictDead:
		return fmt.Errorf("the own record has the verdict dead at incarnation %d, which the node must refute", self.Incarnation())
	case self.Accused():
		return fmt.Errorf("the own record is accused at incarnation %d, which the node must refute", self.Incarnation())
	}
	return nil
}
