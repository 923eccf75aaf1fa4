package check

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Bounds: the memory of a node is bounded by the number of members.
type Bounds struct{}

// Node implements sim.NodeChecker.
func (Bounds) Node(c *sim.Cluster, n *sim.Node) error {
	table := n.Coordinator().Table()
	return checkBounds(table.LiveCount(), table.Len(), n.Coordinator().Stats())
}

func checkBounds(live, entries int, stats membership.Stats) error {
	if most := live + 2*2*4*max(128, 2*live); entries > most {
		return fmt.Errorf("%d entries for %d live members, more than %d", entries, live, most)
	}
	// The broadcast queue has a record and its accusations as separate updates.
	if most := entries * (1 + records.MaxAccusers); stats.WaitingUpdates > most {
		return fmt.Errorf("%d updates wait for %d entries, more than %d", stats.WaitingUpdates, entries, most)
	}
	if stats.OutboundDropped > 0 {
		return fmt.Errorf("%d envelopes were dropped, although the driver takes all after each step", stats.OutboundDropped)
	}
	return nil
}
