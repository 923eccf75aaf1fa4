package membership

import (
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file handles two processes with one node ID. Each lifetime of an ID has a generation, and the record with the greater
// generation replaces the other. When a node hears of a generation of its ID that is not its own, that is either a leftover from
// before a restart, or a process that still runs: a duplicate. The node probes its address to find out. There are two cases:
//
//   - A seed names the duplicate while this node tries to join. If the duplicate answers, this node stops, so that a copied
//     configuration cannot displace a healthy member. Config.Takeover skips this check.
//   - Both are members already, because they joined on different sides of a partition, or in clusters that have merged. The process
//     with the smaller generation probes the other, and stops if it gets an answer.
//
// Without an answer, the node keeps the ID by taking a still greater generation (ownRecord.renewGeneration).

// duplicate is the process that this node is probing because it may run with the same ID. The zero value means none.
type duplicate struct {
	generation Generation
	// to is its address.
	to destination
	// sequence is the sequence number that every probe to it carries, and that its ack must repeat.
	sequence uint32
	// attempts counts the probes since the last ack.
	attempts int
	answers  int
	// isNamedBySeed is true in the first case above: that process is a member, and this node only tries to join.
	isNamedBySeed bool
	// isMutual is true if that process is making the same check against this node. Its acks are then ignored.
	isMutual bool
}

const (
	// duplicatePeers is the number of other members whose records go with each probe to a duplicate.
	duplicatePeers = 3
	// duplicateAnswers is the number of acks after which a member stops if the transport does not verify identities. One ack is not
	// enough, because anyone with the cluster's encryption key can then forge it.
	duplicateAnswers = 3
)

// checkDuplicate handles a record of this node's ID with a greater generation. If the record is dead or removed, or has no address
// to probe but this node's own, the node takes a greater generation at once. Otherwise it begins to probe.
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
		o.renewGeneration(g.Counter())
		return
	}
	o.noteDuplicate(g, to)
	o.probeDuplicate()
}

// noteDuplicate makes the process with generation g the one to probe, unless it is already.
func (o *ownRecord) noteDuplicate(g Generation, to destination) {
	if o.duplicate.generation != g {
		o.duplicate = duplicate{generation: g, to: to, sequence: o.random.sequence()}
	}
}

func (o *ownRecord) probeDuplicate() {
	d := &o.duplicate
	d.attempts++
	probe := o.openProbe(d.to, d.sequence)
	if d.isNamedBySeed && o.hasRecord() {
		probe.hideRecord() // the record could replace the duplicate's
	}
	// Name some members: if this node stops, the duplicate may have no other way to find them.
	o.postWith(probe, o.peers.pickPeers(duplicatePeers, nil)...)
}

// stepDuplicate is called in each probe interval, and repeats the probe. A process that is silent for longer than
// Config.PauseTolerance no longer runs, so the node then takes a greater generation.
func (o *ownRecord) stepDuplicate() {
	d := &o.duplicate
	switch {
	case d.generation == 0 || d.isNamedBySeed:
		// There is no duplicate, or repeatDuplicateProbe probes it.
	case d.attempts > int(o.cfg.PauseTolerance/o.cfg.ProbeInterval)+1:
		above := d.generation.Counter()
		*d = duplicate{}
		o.renewGeneration(above)
	default:
		o.probeDuplicate()
	}
}

// handleDuplicateAck counts an ack if it comes from the duplicate. It reports whether this node must now stop.
func (o *ownRecord) handleDuplicateAck(from *sender) (isSuperseded bool) {
	d, env := &o.duplicate, from.envelope
	if d.generation == 0 || d.isMutual {
		return false
	}
	// A header has only the hash of the sender's ID (the key), and the random half of its generation (the nonce).
	isFromDuplicate := env.Sender == o.key && env.Generation == d.generation.Nonce()
	if !isFromDuplicate || env.Ack != d.sequence {
		return false
	}
	d.answers++
	isEnough := d.isNamedBySeed || from.in.Identity != "" || d.answers >= duplicateAnswers
	if !isEnough {
		d.attempts = 0
		return false
	}
	o.emit(Superseded{Generation: d.generation, Address: from.in.Source, IDInUse: d.isNamedBySeed})
	return true
}

// noteDuplicateProbe looks at a message whose sender has this node's ID. Two processes that started alone and join each other both
// probe, and both would stop. So a node that is probed by its duplicate goes on. If both go on, the greater generation keeps the ID.
func (o *ownRecord) noteDuplicateProbe(env *hearsayv1.Envelope) {
	d := &o.duplicate
	isAloneAndChecking := d.isNamedBySeed && o.hasRecord()
	if isAloneAndChecking && env.Probe != 0 && env.Generation == d.generation.Nonce() {
		d.isMutual = true
	}
}

// keepID forgets the duplicate, and makes sure that this node's generation is greater than all that it has heard of.
func (o *ownRecord) keepID() {
	o.duplicate = duplicate{}
	// Generations are ordered by their counters. knownCounter is the greatest that other nodes have reported for this ID.
	if o.knownCounter >= o.table.Self().Generation().Counter() {
		o.renewGeneration(o.knownCounter)
	}
}

// mayBeDuplicate reports whether a joining node must probe the address at which a seed knows a live member with its ID.
func (l *lifecycle) mayBeDuplicate(member netip.AddrPort) bool {
	if l.cfg.Takeover || l.cfg.Observer { // an observer has no record, so it replaces nobody
		return false
	}
	return !l.cfg.ownAddress(member) && member != l.joining.observed.Address
}

// repeatDuplicateProbe repeats the probe of a joining node until its wait ends at joinState.fallbackAt. A few lost datagrams must
// not make the node replace a running process. It returns when it must be called again.
func (l *lifecycle) repeatDuplicateProbe() Instant {
	d, j := &l.own.duplicate, &l.joining
	if !d.isNamedBySeed || j.fallbackAt == Never {
		return Never
	}
	if l.now >= j.probeAt {
		j.probeAt = l.now.Add(l.retryDelay())
		l.own.probeDuplicate()
	}
	return min(j.probeAt, j.fallbackAt)
}

// hidesRecord reports whether this node omits its record from Join messages. It does so if it has started alone and does not know
// yet whether there is a duplicate, which the record could replace.
func (l *lifecycle) hidesRecord() bool {
	phase := l.phase()
	return phase == joinAlone || phase == joinAloneCheckingID
}

// claimID ends the check of a node that has started alone: there is no duplicate, or this node takes over. It sends another Join,
// now with its record, to each seed that has answered.
func (l *lifecycle) claimID() {
	l.joining.hasClaimedID = true
	l.joining.fallbackAt = Never
	l.own.keepID()
	for s := range l.allSeeds {
		if s.hidRecord && s.key != 0 {
			l.contactSeed(s)
		}
	}
}
