package membership

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// recovery follows an isolation. The first datagram says nothing about the other members, which may have died meanwhile.
// So the view keeps each of them as dead until there is a sign of its life, or a reason to trust the table again.
type recovery struct {
	// former has the members from before the isolation, and unconfirmed the keys of those that are still shown as dead.
	former      map[uint64]records.Subject
	unconfirmed map[uint64]bool
	// trustAt is the time from which all members that nobody accuses count as live.
	trustAt Instant
	// hasWitness: a former member has sent an envelope, and has no doubt about its own view.
	hasWitness bool
	// sequence is that of the requests to helpers, or 0 before the first.
	sequence uint32
}

const (
	// maxRollCall is the greatest number of members that a node greets at once. After the outage of a network, all nodes do.
	maxRollCall = 128
	// witnessPeriods is the time to get the news of a witness, if tables change too often to become equal.
	witnessPeriods = 2
)

func (r *recovery) isOn() bool { return len(r.unconfirmed) > 0 }

// isUnreached reports whether this node shows a member as dead for lack of contact, whatever its record says.
func (c *core) isUnreached(e *records.Entry) bool {
	return c.isolation.isOn || c.recovery.unconfirmed[e.Key()]
}

// isProbablyLive reports whether nothing speaks against a member but that this node has not heard of it again.
func (c *core) isProbablyLive(e *records.Entry) bool {
	return c.recovery.unconfirmed[e.Key()] && !c.isolation.isOn && !e.Accused()
}

// beginRecovery is called at the end of an isolation. An observer has dropped its table instead.
func (d *detector) beginRecovery() {
	if d.cfg.Observer {
		return
	}
	r := recovery{former: map[uint64]records.Subject{}, unconfirmed: map[uint64]bool{}, trustAt: d.afterPeriods(outageGapPeriods)}
	for _, e := range d.table.Peers() {
		if !d.isolation.newcomers[e.Key()] {
			r.former[e.Key()], r.unconfirmed[e.Key()] = e.Subject(), true
		}
	}
	d.recovery = r
	if len(d.table.Peers()) > 1 { // one is the sender
		d.callRoll()
	}
}

// callRoll greets the unconfirmed members, if they are few, and the node keeps connections to all.
func (d *detector) callRoll() {
	if len(d.recovery.unconfirmed) > maxRollCall || d.prober.needsHandshakes() {
		return
	}
	for _, e := range d.table.Peers() {
		switch {
		case !d.recovery.unconfirmed[e.Key()] || e.Accused():
		case d.peers.isDirect(e):
			d.updates.greet(e)
		default:
			d.greetThroughHelper(e)
		}
	}
}

// greetThroughHelper requests an indirect probe whose failure has no consequence, for a member on another network.
func (d *detector) greetThroughHelper(e *records.Entry) {
	if d.recovery.sequence == 0 {
		d.recovery.sequence = d.random.sequence()
	}
	isUnfit := func(h *records.Entry) bool { return !h.Live() || d.isUnreached(h) || !d.peers.canHelp(h, e) }
	for _, helper := range d.peers.pickPeers(1, isUnfit) {
		request := d.open(d.peers.addressOf(helper))
		request.setProbeRequest(e.Subject(), d.recovery.sequence, max(d.rtt.Timeout(), d.distanceWait(helper)))
		d.post(request)
	}
}

// recoverByReply handles the reply of a helper.
func (d *detector) recoverByReply(reply *hearsayv1.ProbeReply) {
	if reply.Sequence == 0 || reply.Sequence != d.recovery.sequence || reply.Result != hearsayv1.ProbeResultAck {
		return
	}
	if e := d.member(reply.Target); e != nil && e.HasNonce(reply.Generation) {
		d.confirm(e)
	}
}

// confirm lets the view show a member as the table has it.
func (d *detector) confirm(e *records.Entry) {
	if d.recovery.unconfirmed[e.Key()] {
		delete(d.recovery.unconfirmed, e.Key())
		d.recompute(e)
	}
}

// confirmUnaccused leaves only the suspects, until their refutation or their verdict.
func (d *detector) confirmUnaccused() {
	for _, e := range d.table.Peers() {
		if !e.Accused() {
			d.confirm(e)
		}
	}
}

// recoverBySender handles an envelope of a live member. A newer process is no witness: it may have its table from this node.
func (d *detector) recoverBySender(from *sender) {
	r := &d.recovery
	if !r.isOn() {
		return
	}
	d.confirm(from.entry)
	isFormer := r.former[from.entry.Key()].Generation == from.entry.Generation()
	switch {
	case !isFormer || !isEstablishedSender(from) || hasFlag(from, hearsayv1.EnvelopeFlagViewDiffers):
	case d.agrees(from.envelope.Digest):
		d.confirmUnaccused()
	case !r.hasWitness:
		r.hasWitness, r.trustAt = true, d.afterPeriods(witnessPeriods)
	}
}

// recoverByRecord handles a changed record. A verdict, a refutation and a restart are newer than the isolation.
func (d *detector) recoverByRecord(e *records.Entry) {
	if d.recovery.isOn() && (!e.Live() || !e.Is(d.recovery.former[e.Key()])) {
		d.confirm(e)
	}
}

// recoverByProbe handles the outcome of a probe. While probes find silent members, the table may have more of them,
// or the network has failed again.
func (d *detector) recoverByProbe(e *records.Entry, o *suspicion.Outcome) {
	switch r := &d.recovery; {
	case !r.isOn():
	case o.Acked:
		d.confirm(e)
	case !r.hasWitness && !e.Accused():
		r.trustAt = d.afterPeriods(outageGapPeriods)
	}
}

// suspectsMany reports whether there are at least half as many suspects as confirmed members. These few then need long to
// probe all others.
func (d *detector) suspectsMany() bool {
	peers := d.table.Peers()
	return 2*countFunc(peers, (*records.Entry).Accused) >= len(peers)-len(d.recovery.unconfirmed)
}

// repeatAccusations gossips this node's accusations of unconfirmed members again. If the network has failed once more, they were
// lost, and the other nodes would trust these members.
func (d *detector) repeatAccusations() {
	for _, e := range d.table.Peers() {
		if _, isOwn := e.Accusation(d.key); isOwn && d.recovery.unconfirmed[e.Key()] {
			d.updates.broadcast(sendqueue.ID{Subject: e.Key(), Accuser: d.key}, 0, false)
		}
	}
}

// stepRecovery ends a period.
func (d *detector) stepRecovery() {
	r := &d.recovery
	for key := range r.unconfirmed {
		if d.member(key) == nil { // the table has dropped it
			delete(r.unconfirmed, key)
		}
	}
	if !r.isOn() || d.isolation.isOn {
		*r = recovery{}
		return
	}
	d.repeatAccusations()
	switch {
	case !r.hasWitness && d.suspectsMany():
		r.trustAt = d.afterPeriods(outageGapPeriods)
		d.callRoll()
	case d.now >= r.trustAt:
		d.confirmUnaccused()
	default:
		d.callRoll()
	}
}
