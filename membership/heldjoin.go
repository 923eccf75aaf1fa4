package membership

import hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"

// holdJoin keeps the Join of a node without a record. The rest of the sender's allowance is reserved
// for the answer. A sender with a record is held by holdStranger, or ends the isolation as soon as it is a live member.
//
// A joining node that has waited for long sends a Join only every ten periods. The result of an isolated node's probes
// of all members is not valid for that long, so each of these Joins would begin them again.
func (c *Coordinator) holdJoin(from *sender) {
	if !hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) {
		return
	}
	in := *from.in
	in.Envelope = from.envelope.Clone()
	c.heldJoin = &sender{in: &in, envelope: in.Envelope, spent: from.spent}
	from.spent = from.envelope.Size()
}

// stepHeldJoin answers the held Join if the probes or the isolation are over. It returns the time of
// the next call.
func (c *Coordinator) stepHeldJoin() Instant {
	held := c.heldJoin
	if held == nil {
		return Never
	}
	if !c.detector.verifyMembers(held.in.Source.Addr()) {
		until, _ := c.partition.AwaitsAnswers(c.now)
		return until
	}
	c.heldJoin, held.entry = nil, c.table.Lookup(held.envelope.Sender)
	c.answerJoin(held)
	return Never
}
