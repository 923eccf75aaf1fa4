package check

import (
	"fmt"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/transport"
)

// delivered: after the step that handles an envelope, the table covers its records.
// Together with monotonic, this makes handling an envelope idempotent.
type delivered struct {
	pending perProcess[[]*hearsayv1.NodeRecord]
	owners  interner
}

func newDelivered() *delivered { return &delivered{owners: make(interner)} }

// Received implements sim.ReceiveChecker. It keeps the records until the end of the
// step.
func (d *delivered) Received(c *sim.Cluster, n *sim.Node, in transport.Inbound) error {
	if in.Envelope == nil || in.Envelope.Delta == nil {
		return nil
	}
	for _, other := range c.Nodes() {
		if in.Envelope.Sender == other.Key() && n.Ignores(other) {
			return nil // the node ignores the sender
		}
	}
	pending := d.pending.of(n)
	for i := range in.Envelope.Delta.Records {
		r := &in.Envelope.Delta.Records[i]
		isAnswerOfNoMember := in.Envelope.Ack != 0 && in.Envelope.Flags&uint32(hearsayv1.EnvelopeFlagNoRecord) != 0
		if !isAnswerOfNoMember || n.Coordinator().Table().KnownGeneration(r.ID) != 0 { // else it may be from an observer
			*pending = append(*pending, r.Clone())
		}
	}
	return nil
}

// Node implements sim.NodeChecker.
func (d *delivered) Node(_ *sim.Cluster, n *sim.Node) error {
	pending := d.pending.of(n)
	records := *pending
	*pending = records[:0]
	if n.Coordinator().Stopped() {
		return nil
	}
	table := n.Coordinator().Table()
	for _, r := range records {
		if r.ID == n.ID() {
			continue // see OwnRecord
		}
		e := table.LookupID(r.ID)
		switch {
		case e == nil && uint64(table.KnownGeneration(r.ID)) < r.Generation:
			return fmt.Errorf("the record of %s, %v, was delivered, and the table has none", r.ID, rankOfRecord(r))
		case e != nil && !rankOfEntry(e, d.owners).covers(rankOfRecord(r)):
			return fmt.Errorf("the record of %s, %v, was delivered, and the table has %v", r.ID, rankOfRecord(r), rankOfEntry(e, d.owners))
		}
	}
	return nil
}
