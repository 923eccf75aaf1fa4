package membership

import (
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

// reach finds out whether other members reach this node at its endpoints. A probe of any member
// proves it. Answers to the node's own messages do not: they go to the source of these messages.
//
// An accusation says that the node does not answer at its endpoints. If no probe has arrived lately,
// this may be true, so the node asks members to probe it, and refutes when one has done so. A node
// with a wrong address is therefore dead once, and stays dead until a member reaches it. Otherwise it
// would refute each verdict, and return and die without end.
type reach struct {
	// setAt is the time at which the generation began or the endpoints were set. hasMoved: there were others before.
	setAt    Instant
	hasMoved bool
	// reachedAt is the time of the last proof that a member reaches the endpoints, or 0. unprobedSince
	// is since when there was none although there are other members.
	reachedAt, unprobedSince Instant
	// attempts is the number of requests in the current check, and sequence the sequence of all of
	// them. nextAt is the time of the next one, or Never if the node has no doubt.
	attempts int
	sequence uint32
	nextAt   Instant
	// beganAt is when the check began.
	beganAt Instant
	// isAnswered: a member has replied to a request of this check, so it did not reach the endpoints.
	isAnswered bool
	// isUnreached: a check has ended without a probe.
	isUnreached bool
	// isCharged: the node must refute charged when it is reached.
	isCharged bool
	charged   records.Incarnation
}

const (
	// Members may still probe earlier endpoints for knownPeriods after new ones were set.
	knownPeriods = 2
	// A death is explained by new endpoints if they were set within movedPeriods before.
	movedPeriods = 5
	// A node that is not accused has a doubt after unprobedPeriods without a probe.
	unprobedPeriods = 10
	// A check takes half a period for each of reachAttempts. The next one begins recheckPeriods later.
	reachAttempts  = 3
	recheckPeriods = 60
	// reachHelpers members are asked in each attempt.
	reachHelpers = 3
)

// Reach describes how other members reach a node.
type Reach struct {
	// Peer is the source address of the last envelope of a live member, or the zero value.
	Peer netip.AddrPort
	// Observed is the node's address as the last answering seed or member saw it, and the network.
	Observed Endpoint
	// Reached: a member has reached this node at its endpoints.
	Reached bool
	// Unreached: members answer this node, but none of them reaches it at its endpoints.
	Unreached bool
}

// Reach returns how other members reach this node. If they do not, the driver can look for other
// endpoints and call SetEndpoints.
func (c *Coordinator) Reach() Reach {
	return Reach{Peer: c.heard.address, Observed: c.lifecycle.joining.observed, Reached: c.own.reach.reachedAt != 0, Unreached: c.own.reach.isUnreached}
}

// isReached reports whether the node may refute a charge at once. Nobody dies within the pause
// tolerance after the last probe that arrived, so an earlier verdict is wrong. After a silence, the node
// cannot know whether members reach it, and the return delay applies.
func (o *ownRecord) isReached() bool {
	r := &o.reach
	return o.stage != stageUp || o.silences.recent(o.now).length > 0 ||
		r.reachedAt != 0 && o.now.Sub(r.reachedAt) < o.cfg.PauseTolerance
}

// hold keeps a charge until a member reaches the node. After a verdict of death, the node is
// excluded until then.
func (o *ownRecord) hold(charged records.Incarnation, isDead bool) {
	o.reach.isCharged, o.reach.charged = true, max(o.reach.charged, charged)
	if isDead && !o.isExcluded {
		o.isExcluded, o.delay.liveAt, o.delay.announced = true, 0, 0
		o.reach.charged, o.inquiry = max(o.reach.charged, o.inquiry.charged), inquiry{}
		o.absence.since, o.absence.reason = o.now, AbsenceUnreachable
		o.publishStatus()
	}
	o.checkReach()
}

// checkReach begins a check, unless there is one.
func (o *ownRecord) checkReach() {
	if o.reach.nextAt == Never && o.hasRecord() && o.stage == stageUp {
		o.reach.attempts, o.reach.nextAt, o.reach.sequence = 0, o.now, o.random.sequence()
		o.reach.beganAt, o.reach.isAnswered = o.now, false
	}
}

// probed handles a probe of another member, which proves that it reaches this node. It may have been
// sent to earlier endpoints.
func (o *ownRecord) probed() {
	if o.now.Sub(o.reach.setAt) >= knownPeriods*o.cfg.ProbeInterval {
		o.reached()
	}
}

// handleProbeReply handles the reply of a member that was asked to probe this node.
func (o *ownRecord) handleProbeReply(reply *hearsayv1.ProbeReply) {
	if reply.Target != o.key || reply.Sequence == 0 || reply.Sequence != o.reach.sequence {
		return
	}
	o.reach.isAnswered = true
	if reply.Result == hearsayv1.ProbeResultAck && reply.Generation == o.nonce {
		o.reached()
	}
}

// reached ends the doubt, and the node answers the charges against it. It returns soon after its
// first death and at a new address, and otherwise later.
func (o *ownRecord) reached() {
	r := o.reach
	o.reach = reach{setAt: r.setAt, hasMoved: r.hasMoved, reachedAt: o.now, unprobedSince: o.now, nextAt: Never}
	o.reach.isCharged, o.reach.charged = r.isCharged, r.charged
	if !r.isCharged || o.inquiry.endsAt != 0 {
		return
	}
	wasExcluded := o.isExcluded
	o.isExcluded = false
	if wasExcluded && o.isExcused() {
		o.delay.beginShortest(o.now)
	} else if wasExcluded {
		o.delay.begin(o.now, silence{length: o.cfg.PauseTolerance, endedAt: o.now, isPause: true})
	}
	o.refute(r.charged)
}

// isExcused reports whether new endpoints explain a death, or the load of many joining nodes. Neither is a
// reason to stay out.
func (o *ownRecord) isExcused() bool {
	return o.reach.hasMoved && o.now.Sub(o.reach.setAt) < movedPeriods*o.cfg.ProbeInterval || o.now < o.load.busyUntil
}

// moved begins a check of new endpoints.
func (o *ownRecord) moved() {
	o.reach = reach{
		setAt: o.now, hasMoved: true, unprobedSince: o.now, nextAt: Never, isCharged: o.reach.isCharged, charged: o.reach.charged,
	}
	if o.delay.isOut() {
		o.delay.beginShortest(o.now)
	}
	o.checkReach()
}

// stepReach does the due work of a check. It returns the time of the next call, and whether the
// check has ended without a probe.
func (o *ownRecord) stepReach() (next Instant, isUnreached bool) {
	r := &o.reach
	switch {
	case o.now < r.nextAt:
	case len(o.table.Peers()) == 0: // nobody is left that could reach the node
		r.attempts, r.nextAt = 0, Never
	case o.silences.isSilent(o.now) && !r.isAnswered || r.attempts == reachAttempts && o.heardAt < r.beganAt:
		// There is no answer either, which proves nothing. But members must learn a new address, and
		// if all members have the same wrong one, they answer nothing but these requests.
		r.attempts, r.nextAt, r.beganAt = 0, o.now.Add(o.cfg.ProbeInterval), o.now
		if r.reachedAt == 0 {
			o.requestProbes()
		}
	case r.attempts < reachAttempts:
		r.attempts++
		r.nextAt = o.now.Add(o.cfg.ProbeInterval / 2)
		o.requestProbes()
	default:
		r.attempts, r.nextAt = 0, o.afterPeriods(recheckPeriods)
		r.beganAt, r.isAnswered = r.nextAt, false
		r.isUnreached, r.reachedAt = true, 0
		return r.nextAt, true
	}
	return r.nextAt, false
}

// requestProbes asks members to probe this node. The request is that for an indirect probe of
// another member. It contains the node's record, so that the members know its endpoints.
func (o *ownRecord) requestProbes() {
	self := o.table.Self()
	for _, to := range o.helpers() {
		d := o.open(to)
		d.probeRequest = hearsayv1.ProbeRequest{
			Target: o.key, Generation: uint64(self.Generation()), Incarnation: uint32(self.Incarnation()),
			Sequence: o.reach.sequence, TimeoutMicros: uint32(o.rtt.Timeout().Microseconds()),
		}
		d.envelope.ProbeRequest = &d.probeRequest
		d.measure(o.cfg.DatagramBudget)
		rec := self.Record()
		d.addRecord(&rec)
		o.post(d)
	}
}

// helpers returns the member that this node heard last, at the source of its envelope, and random
// others at their endpoints.
func (c *core) helpers() []destination {
	found := make([]destination, 0, reachHelpers)
	if c.heard.address.IsValid() {
		found = append(found, c.heard)
	}
	for _, e := range c.pickPeers(reachHelpers, func(e *records.Entry) bool { return !e.Live() || e.Accused() || e.Key() == c.heard.key }) {
		if to, ok := c.route(e); ok && len(found) < reachHelpers {
			found = append(found, to)
		}
	}
	return found
}

// checkUnprobed begins a check if no member has probed this node for long.
func (o *ownRecord) checkUnprobed() {
	if o.stage != stageUp || len(o.table.Peers()) == 0 {
		o.reach.unprobedSince = o.now
	}
	if o.now.Sub(o.reach.unprobedSince) >= unprobedPeriods*o.cfg.ProbeInterval {
		o.checkReach()
	}
}

// observe asks members for the address from which they receive this node's messages.
func (c *Coordinator) observe() {
	addresses := make([]netip.AddrPort, 0, reachHelpers)
	for _, to := range c.helpers() {
		addresses = append(addresses, to.address)
	}
	c.Rejoin(c.now, addresses)
}
