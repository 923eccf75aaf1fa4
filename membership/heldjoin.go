package membership

import hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"

// heldJoin is the last Join that an isolated node could not answer, because it was still probing all members.
// A joining node that has waited for long sends a Join only every ten periods. The result of those probes is
// not valid for that long, so each of these Joins would begin them again.
type heldJoin struct {
	in Inbound
	// spent is sender.spent.
	spent int
}

// holdJoin keeps the Join of a node without a record. The rest of the sender's allowance is reserved
// for the answer. A sender with a record ends the isolation as soon as it is a live member.
func (c *Coordinator) holdJoin(from *sender) {
	if !hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) {
		return
	}
	c.heldJoin = &heldJoin{in: *from.in, spent: from.spent}
	c.heldJoin.in.Envelope = from.envelope.Clone()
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
		return c.isolation.verifiedAt
	}
	c.heldJoin = nil
	env := held.in.Envelope
	c.answerJoin(&sender{in: &held.in, envelope: env, entry: c.table.Lookup(env.Sender), spent: held.spent})
	return Never
}
