package membership

import (
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// duplicate is a generation of this node's ID, which another node reported. It is either
// from before a restart of this node, or of another process with the same ID. The node
// probes its address to find out. Only ownRecord writes it.
//
// If another process answers, the process that was first to join keeps the ID, unless the
// other one had Config.Takeover. Two processes can also join on both sides of a split, or
// be members of two clusters that meet. Then the greater generation keeps the ID.
type duplicate struct {
	// generation is 0 if there is no duplicate.
	generation Generation
	to         destination
	// sequence is the sequence of all probes, and attempts their number.
	sequence uint32
	attempts int
	// isFirst: the other process was a member first: a seed has named it while this node tries to join.
	// isMutual: that process tries to join this one too.
	isFirst, isMutual bool
	// answers is the number of answers without a verified identity.
	answers int
}

// duplicatePeers is the number of members whose records a duplicate receives.
const duplicatePeers = 3

// duplicateAnswers is the number of answers after which this node stops, if the transport does
// not verify identities. Any holder of the cluster's key can then forge an answer. If the answers
// end earlier, this node keeps the ID.
const duplicateAnswers = 3

// checkDuplicate handles a record of this node's ID with a greater generation. If the
// record is dead or has this node's address, it is from before a restart, and the node
// starts a greater generation. Otherwise the node probes the address.
func (o *ownRecord) checkDuplicate(rec *hearsayv1.NodeRecord) {
	g := Generation(rec.Generation)
	if g == o.duplicate.generation {
		return
	}
	candidate, err := o.table.Candidate(rec)
	if err != nil {
		return
	}
	to, ok := o.peers.route(candidate)
	if !ok || rec.Verdict != hearsayv1.VerdictNone {
		o.renew(g.Counter())
		return
	}
	o.probeDuplicate(g, to, false)
}

// probeDuplicate probes the process of a generation.
func (o *ownRecord) probeDuplicate(g Generation, to destination, isFirst bool) {
	d := &o.duplicate
	if d.generation != g {
		*d = duplicate{generation: g, to: to, sequence: o.random.sequence()}
	}
	d.attempts++
	probe := o.openProbe(d.to, d.sequence)
	d.isFirst = isFirst
	if isFirst && o.hasRecord() {
		probe.hideRecord()
	}
	// If this node stops, the duplicate may know no other member.
	o.postWith(probe, o.peers.pickPeers(duplicatePeers, nil)...)
}

// stepDuplicate probes a duplicate again, once per period. Without an answer for the pause tolerance, it is
// from before a restart, and the node starts a greater generation. While the node tries to join,
// repeatDuplicateProbe probes instead.
func (o *ownRecord) stepDuplicate() {
	d := &o.duplicate
	switch {
	case d.generation == 0 || d.isFirst:
	case d.attempts > int(o.cfg.PauseTolerance/o.cfg.ProbeInterval)+1:
		above := d.generation.Counter()
		*d = duplicate{}
		o.renew(above)
	default:
		o.probeDuplicate(d.generation, d.to, false)
	}
}

// handleDuplicateAck reports whether the envelope is the answer of a duplicate after which this node must stop.
func (o *ownRecord) handleDuplicateAck(from *sender) (isSuperseded bool) {
	d, env := &o.duplicate, from.envelope
	if d.generation == 0 || d.isMutual || env.Sender != o.key || env.Ack != d.sequence || env.Generation != d.generation.Nonce() {
		return false
	}
	d.answers++
	if from.in.Identity == "" && d.answers < duplicateAnswers && !d.isFirst {
		d.attempts = 0
		return false
	}
	o.emit(Superseded{Generation: d.generation, Address: from.in.Source, IDInUse: d.isFirst})
	return true
}

// noteDuplicateProbe handles an envelope with this node's key. Two processes that started alone probe each other. The
// answer may stop the other one, so this one must not stop too. If both go on, the greater generation keeps the ID.
func (o *ownRecord) noteDuplicateProbe(env *hearsayv1.Envelope) {
	if d := &o.duplicate; d.isFirst && o.hasRecord() && env.Probe != 0 && env.Generation == d.generation.Nonce() {
		d.isMutual = true
	}
}

// keepID forgets the duplicate, and takes a generation above all known ones.
func (o *ownRecord) keepID() {
	o.duplicate = duplicate{}
	if o.knownCounter >= o.table.Self().Generation().Counter() {
		o.renew(o.knownCounter)
	}
}

// mayBeDuplicate reports whether the live member with this node's ID at an address can be
// another process that must keep the ID. An observer has no record, so it replaces no
// member.
func (l *lifecycle) mayBeDuplicate(member netip.AddrPort) bool {
	return !l.cfg.Takeover && !l.cfg.Observer && !l.cfg.ownAddress(member) && member != l.joining.observed.Address
}

// repeatDuplicateProbe probes the member with this node's ID again while the node waits for its answer. A
// few lost datagrams must not make the node replace a running process. It returns the time of the next call.
func (l *lifecycle) repeatDuplicateProbe() Instant {
	d, j := &l.own.duplicate, &l.joining
	if !d.isFirst || j.fallbackAt == Never {
		return Never
	}
	if l.now >= j.probeAt {
		j.probeAt = l.now.Add(l.retryDelay())
		l.own.probeDuplicate(d.generation, d.to, true)
	}
	return min(j.probeAt, j.fallbackAt)
}

// isAnonymous reports whether this node hides its record in Joins: it has started alone, has never heard a member, and
// does not know yet whether another process uses its ID. The record could replace that process.
func (l *lifecycle) hidesRecord() bool {
	phase := l.phase()
	return phase == joinAlone || phase == joinAloneCheckingID
}

// claimID is called when no other process runs with the ID, or this one takes over. The node repeats the Joins that
// were answered, now with its record.
func (l *lifecycle) claimID() {
	l.joining.hasClaimedID, l.joining.fallbackAt = true, Never
	l.own.keepID()
	for s := range l.allSeeds {
		if s.isAnonymous && s.key != 0 {
			l.contactSeed(s)
		}
	}
}
