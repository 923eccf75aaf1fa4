package membership

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// A node that has heard no member for long is isolated, and shows all members as dead. When it hears one again, it recovers.
// The others may have died meanwhile, so each is unconfirmed, and stays dead in the view, until there is new evidence about it.
//
// This file asks for that evidence, and passes it to the machine in internal/partition/machine.go, which has the rules and
// their reasons. It asks with greetings, which are probes whose failure accuses nobody.

// maxGreetedMembers is the greatest number of unconfirmed members that a node greets at once. After an outage of the
// whole network, all nodes do so together, and the traffic grows with the square of this number.
const maxGreetedMembers = 128

// noteContact notes that the node has heard a live member, or has none left to hear. Either ends an isolation.
func (d *detector) noteContact() {
	if !d.partition.IsIsolated() {
		d.partition.NoteHeard()
		return
	}
	var members []records.Subject
	if !d.cfg.Observer { // an observer confirms nobody: it drops its table, and fetches a new one
		for _, e := range d.table.Peers() {
			members = append(members, e.Subject())
		}
	}
	d.partition.EndIsolation(d.now, members)
	d.greetingSequence = 0
	if len(members) > 1 { // a single member is the one that was just heard
		d.greetUnconfirmed()
	}
	d.emit(Isolated{Recovered: true})
	d.markForNextView(d.table.Peers()...)
}

// stepRecovery does the work of a recovery that is due once per probe interval.
func (d *detector) stepRecovery() {
	d.partition.DropUnconfirmed(func(key uint64) bool { return d.livePeer(key) == nil })
	if !d.partition.IsRecovering() {
		return
	}
	d.repeatAccusations()
	if d.suspectsMany() {
		d.partition.NoteSilentMembers(d.now)
	}
	if d.partition.TrustsTable(d.now) {
		d.confirmUnaccused()
	} else {
		d.greetUnconfirmed()
	}
}

// suspectsMany reports whether there are at least half as many suspects as confirmed members. The few members that run then need
// long to probe all others, so a time without new suspects does not mean that all dead members have been found.
func (d *detector) suspectsMany() bool {
	peers := d.table.Peers()
	confirmed := len(peers) - d.partition.Unconfirmed()
	return 2*countFunc(peers, (*records.Entry).Accused) >= confirmed
}

// repeatAccusations gossips this node's accusations of unconfirmed members again. If the network has failed once more, the
// accusations were lost, and the other recovering nodes would show these members as live.
func (d *detector) repeatAccusations() {
	for _, e := range d.table.Peers() {
		if _, isOwn := e.Accusation(d.key); isOwn && d.partition.IsUnconfirmed(e.Key()) {
			d.updates.broadcast(sendqueue.ID{Subject: e.Key(), Accuser: d.key}, 0, false)
		}
	}
}

// greetUnconfirmed greets the unconfirmed members, unless they are many or each would need a new connection.
// It leaves out suspects, which the detector probes anyway.
func (d *detector) greetUnconfirmed() {
	if d.partition.Unconfirmed() > maxGreetedMembers || d.prober.needsHandshakes() {
		return
	}
	for _, e := range d.table.Peers() {
		if !d.isProbablyLive(e) {
			continue
		}
		if d.peers.isDirect(e) {
			d.updates.greet(e)
		} else {
			d.greetThroughHelper(e)
		}
	}
}

// greetThroughHelper greets a member that shares no transport with this node, by asking a confirmed member to probe it.
func (d *detector) greetThroughHelper(e *records.Entry) {
	if d.greetingSequence == 0 {
		d.greetingSequence = d.random.sequence()
	}
	isUnfit := func(helper *records.Entry) bool {
		return !helper.Live() || d.partition.ShowsAsDead(helper.Key()) || !d.peers.canHelp(helper, e)
	}
	for _, helper := range d.peers.pickPeers(1, isUnfit) {
		request := d.newEnvelope(d.peers.addressOf(helper))
		request.setProbeRequest(e.Subject(), d.greetingSequence, max(d.rtt.Timeout(), d.distanceWait(helper)))
		d.post(request)
	}
}

// isProbablyLive reports whether the view shows a member as dead only because this node has not heard of it since its isolation.
func (c *core) isProbablyLive(e *records.Entry) bool {
	return c.partition.IsUnconfirmed(e.Key()) && !e.Accused()
}

// recoverByReply confirms the member that a helper has reached for greetThroughHelper.
func (d *detector) recoverByReply(reply *hearsayv1.ProbeReply) {
	answersGreeting := reply.Sequence != 0 && reply.Sequence == d.greetingSequence
	if !answersGreeting || reply.Result != hearsayv1.ProbeResultAck {
		return
	}
	if e := d.livePeer(reply.Target); e != nil && e.HasNonce(reply.Generation) {
		d.confirm(e)
	}
}

// recoverBySender confirms the live member that has sent an envelope. If that member knows what has happened during the
// isolation, and has the same table as this node, the table is right about the other members too.
func (d *detector) recoverBySender(from *sender) {
	d.confirm(from.entry)
	if !d.partition.IsRecovering() || !d.isInformant(from) {
		return
	}
	if d.agrees(from.envelope.Digest) {
		d.confirmUnaccused()
	} else {
		d.partition.NoteInformant(d.now)
	}
}

// isInformant reports whether a sender was a member before the isolation, and has no doubt about its own view.
// A newer process does not count, because it may have got its table from this node.
func (d *detector) isInformant(from *sender) bool {
	// Former returns the member as the table had it at the end of the isolation. A restart changes the generation.
	isFormer := d.partition.Former(from.entry.Key()).Generation == from.entry.Generation()
	return isFormer && isEstablishedSender(from) && !hasFlag(from, hearsayv1.EnvelopeFlagViewDiffers)
}

// recoverByRecord confirms a member whose record has changed by a verdict, a refutation or a restart. Each of these is newer
// than what the node knew when it was cut off.
func (d *detector) recoverByRecord(e *records.Entry) {
	if !e.Live() || !e.Is(d.partition.Former(e.Key())) {
		d.confirm(e)
	}
}

// recoverByProbe handles the outcome of a regular probe.
func (d *detector) recoverByProbe(e *records.Entry, o *suspicion.Outcome) {
	if o.Acked {
		d.confirm(e)
	}
	switch {
	case e.Accused():
	case !o.Acked:
		d.partition.NoteSilentMembers(d.now)
	case o.Requests > 0 && d.peers.isDirect(e):
		d.partition.NoteLateAnswer(d.now)
	}
}

// confirm lets the view show a member as the table has it. It does nothing unless the member is unconfirmed.
func (d *detector) confirm(e *records.Entry) {
	if d.partition.Confirm(e.Key()) {
		d.markForNextView(e)
	}
}

// confirmUnaccused confirms all members but the suspects, which stay dead in the view until their refutation or their verdict.
func (d *detector) confirmUnaccused() {
	for _, e := range d.table.Peers() {
		if !e.Accused() {
			d.confirm(e)
		}
	}
}
