package check

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

// datagrams: every sent envelope fits into a datagram, has a correct header, and is
// unchanged by decoding and encoding.
type datagrams struct {
	decoded hearsayv1.Envelope
	again   []byte
}

// Sent implements sim.SendChecker.
func (d *datagrams) Sent(c *sim.Cluster, n *sim.Node, out transport.Outbound, encoded []byte) error {
	e := out.Envelope
	comparison := e.RecordFingerprints != nil || e.SyncRequest != nil
	// With streams, replies with many records may be larger than a datagram.
	// The dead members for a joining node are such a reply.
	hasDead := e.Delta != nil && !slices.ContainsFunc(e.Delta.Records, func(r hearsayv1.NodeRecord) bool { return r.GoneSeconds == 0 })
	isReply := (e.Ack != 0 || hasDead) && (e.Delta != nil || comparison || len(e.State) > 0)
	// So may the fragments of large calls.
	isRun := len(e.App) > 0 && !slices.ContainsFunc(e.App, func(m hearsayv1.AppMessage) bool { return m.LastPiece == 0 })
	large := c.Options().Streams && (isReply || isRun)
	if budget := c.Options().DatagramBudget; len(encoded) > budget && !large {
		return fmt.Errorf("an envelope has %d bytes, more than the budget of %d: %s", len(encoded), budget, sim.Describe(e))
	}
	budget := wire.TightLimits(len(encoded)).Budget(len(encoded)) // as in an inbox
	if err := d.decoded.UnmarshalWithin(encoded, &budget); err != nil {
		return fmt.Errorf("cannot decode an envelope: %w", err)
	}
	d.again = d.decoded.AppendTo(d.again[:0])
	if !bytes.Equal(d.again, encoded) {
		return fmt.Errorf("decoding and encoding changes an envelope:\n%x\n%x", encoded, d.again)
	}
	switch {
	case e.Sender != n.Key():
		return fmt.Errorf("an envelope names the sender %x", e.Sender)
	case e.Probe != 0 && e.Sequence == 0:
		return errors.New("a probe has no sequence number")
	case e.BucketFingerprints != nil && (e.Delta != nil || comparison || len(e.Accusations) > 0):
		return errors.New("bucket fingerprints share an envelope with other table data")
	}
	return nil
}
