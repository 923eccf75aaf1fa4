package membership

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file has the helpers with which all parts of the protocol read and send messages (envelopes). A received envelope is
// passed around as a sender. To send, a part gets a draft from an open method, fills it in, and passes it to a post method,
// which queues it in the outbox (core_outbox.go). doc.go defines the common terms.

// sender is the node that sent the envelope which is being handled.
type sender struct {
	in *Inbound
	// envelope is short for in.Envelope.
	envelope *hearsayv1.Envelope
	// entry is the table's entry of the sender's key, or nil.
	entry *records.Entry
	// isKnownProcess is true if the envelope comes from the generation (process lifetime) that entry describes.
	isKnownProcess bool
	// isChecked is true once hasValidatedAddress has computed isProven.
	isChecked bool
	// isProven is true if the sender is known to receive at its source address, so the address is not forged.
	isProven bool
	// answeredBytes counts the bytes sent in response without that proof.
	answeredBytes int
}

// replyTo returns the destination of an answer: the source of the envelope.
func (c *core) replyTo(from *sender) destination {
	id := ""
	if from.entry != nil {
		id = from.entry.ID()
	}
	return destination{address: from.in.Source, network: from.in.Network, key: from.envelope.Sender, id: id, version: from.in.Version}
}

// hasFlag reports whether the received envelope has any of the bits in flag.
func hasFlag(from *sender, flag hearsayv1.EnvelopeFlag) bool {
	return from.envelope.Flags&uint32(flag) != 0
}

// newEnvelope starts an envelope with this node's header.
func (c *core) newEnvelope(to destination) *draft {
	d := c.outbox.open(to)
	c.fillHeader(d)
	return d
}

// openProbe starts an envelope that asks for an ack.
func (c *core) openProbe(to destination, sequence uint32) *draft {
	d := c.newEnvelope(to)
	d.envelope.Probe, d.envelope.Sequence = to.key, sequence
	return d
}

// openAnswer starts the response to the request with the given sequence number.
func (c *core) openAnswer(to destination, sequence uint32) *draft {
	d := c.newEnvelope(to)
	d.envelope.Ack = sequence
	return d
}

// openRequest starts an envelope with an empty SyncRequest, and registers it in core.questions so that the response is
// recognised. token proves this node's address to the receiver, and may be nil.
func (c *core) openRequest(to destination, kind questionKind, key uint64, token []byte) *draft {
	d := c.newEnvelope(to)
	d.envelope.Sequence = c.expect(kind, key, to.address)
	r := &d.syncRequest
	*r = hearsayv1.SyncRequest{Keys: r.Keys[:0], Fingerprints: r.Fingerprints[:0], States: r.States[:0]}
	d.token = append(d.token, token...)
	d.envelope.SyncRequest, d.envelope.Token = r, d.token
	return d
}

// post sends an envelope as it is, unless its receiver is quarantined.
func (c *core) post(d *draft) {
	if c.isQuarantined(&d.to) {
		return
	}
	if c.cfg.Zone != "" {
		if e := c.table.Lookup(d.to.key); e != nil && e.Zone() != "" && e.Zone() != c.cfg.Zone {
			c.stats.BytesToOtherZones += uint64(d.envelope.Size())
		}
	}
	c.mtu.noteSent(d)
	c.outbox.send(d)
}

// postWith adds the records of as many entries as fit into a datagram, and sends the envelope. All other fields must be set
// before, because they decide how much room is left.
func (c *core) postWith(d *draft, entries ...*records.Entry) {
	d.measure(c.budget(d.to))
	for _, e := range entries {
		d.addEntry(e)
	}
	c.post(d)
}

// postBulk sends up to count records in at most limit envelopes, in response to the sequence number ack. add appends record
// i and reports whether it fitted. postBulk returns the number of records sent.
func (c *core) postBulk(to destination, ack uint32, limit, count int, add func(d *draft, i int) bool) (sent int) {
	for ; sent < count && limit > 0; limit-- {
		d := c.openAnswer(to, ack)
		d.measure(c.bulkBytes(d.to))
		for sent < count && add(d, sent) {
			sent++
		}
		if d.empty() {
			break
		}
		c.post(d)
	}
	return sent
}

// postAccusationsAndVerdict sends an envelope with only the accusations and the verdict against a member.
func (c *core) postAccusationsAndVerdict(d *draft, e *records.Entry) {
	d.measure(c.budget(d.to))
	d.addAccusationsAndVerdict(e)
	c.post(d)
}
