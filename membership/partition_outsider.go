package membership

import (
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// An isolated node, which has heard no member for long, still has its members as live in its table. An outsider that got this table
// would show them as up, even if they died hours ago. So the outsider's envelopes wait at one gate, holdOutsider, while the node
// verifies its members: it probes them all, and declares those dead that do not answer. internal/partition/machine.go has the
// phases and their reasons.

// heldEnvelope is an envelope of an outsider that waits for the end of a verification. It is kept because the outsider
// may repeat it only after ten probe intervals, when the result of the verification is outdated.
type heldEnvelope struct {
	in Inbound
	// asker is the address for verifyMembers.
	asker netip.Addr
}

// maxHeldEnvelopes limits the outsiders of which an envelope is kept. Further ones must repeat theirs.
const maxHeldEnvelopes = 8

// holdOutsider reports whether an envelope must wait for a verification, which it begins if necessary. The caller then merges
// the envelope's records, but answers no request. Call it before that merge, which makes the sender known.
func (c *Coordinator) holdOutsider(from *sender) bool {
	if !c.partition.IsIsolated() || !c.needsVerifiedTable(from) {
		return false
	}
	// A process with a record becomes a member, which ends the isolation wherever it runs. All members need their verdicts first.
	asker := anotherHost
	if hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) {
		asker = from.in.Source.Addr()
	}
	if c.detector.verifyMembers(asker) {
		return false
	}
	c.keepEnvelope(from, asker)
	return true
}

// needsVerifiedTable reports whether the sender of an envelope is an outsider that would adopt this node's table.
func (c *Coordinator) needsVerifiedTable(from *sender) bool {
	if hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) { // an observer, or a node at the beginning of its join
		return from.envelope.Join != nil
	}
	if !c.isOutsider(from.envelope) {
		return false
	}
	if from.envelope.Join != nil {
		return true
	}
	isRequested := slices.ContainsFunc(c.lifecycle.requests, func(r *JoinRequest) bool { return r.kind == requestOfUser })
	isMerging := isRequested || len(c.held) > 0
	return c.stage == stageUp && (isMerging || !mustDetectDeathsItself(from))
}

// isOutsider reports whether an envelope comes from a process that the table did not have when the isolation began.
// The successor of the only other member does not count: it replaces the one record that is in doubt.
func (c *Coordinator) isOutsider(env *hearsayv1.Envelope) bool {
	if env.Sender == c.key {
		return false
	}
	e := c.table.Lookup(env.Sender)
	if e == nil || c.partition.IsNewProcess(env.Sender) {
		return true
	}
	isOnlyPeer := e.Live() && len(c.table.Peers()) == 1
	return !e.HasNonce(env.Generation) && !isOnlyPeer
}

// mustDetectDeathsItself reports whether an outsider that this node has found at a seed's address gets the members as live.
// If the outsider's view is already current, only seeing them fall silent tells it that it may be on the smaller side of a partition.
// An outsider whose view is still pending takes this node's word for that, and a cluster on loopback has no partitions.
func mustDetectDeathsItself(from *sender) bool {
	return isEstablishedSender(from) && !from.in.Source.Addr().IsLoopback()
}

// keepEnvelope keeps a copy of the first envelope of each outsider.
func (c *Coordinator) keepEnvelope(from *sender, asker netip.Addr) {
	hasSameSender := func(held heldEnvelope) bool { return held.in.Envelope.Sender == from.envelope.Sender }
	if len(c.held) == maxHeldEnvelopes || slices.ContainsFunc(c.held, hasSameSender) {
		return
	}
	in := *from.in
	in.Envelope = from.envelope.Clone()
	c.held = append(c.held, heldEnvelope{in, asker})
	// A source address can be forged, so an unproven one gets no more bytes than it has sent. The later answer needs them all.
	from.spent = from.envelope.Size()
}

// answerHeldProbe answers a probe of a waiting outsider, whose cluster would otherwise suspect this node.
func (c *Coordinator) answerHeldProbe(from *sender) {
	if from.envelope.Probe == c.key {
		c.prober.answerProbe(from)
	}
}

// releaseOutsiders handles the kept envelopes once the verification or the isolation is over. It returns the time of the next call.
func (c *Coordinator) releaseOutsiders() Instant {
	for len(c.held) > 0 && c.stage != stageStopped {
		first := c.held[0]
		if !c.detector.verifyMembers(first.asker) {
			until, _ := c.partition.AwaitsAnswers(c.now)
			return until
		}
		c.held = slices.Delete(c.held, 0, 1)
		c.Handle(c.now, first.in)
	}
	return Never
}

// verifyMembers takes the next step of the verification, and reports whether the node may give its table to an outsider.
// asker is the outsider's address.
func (d *detector) verifyMembers(asker netip.Addr) (mayServe bool) {
	if !d.partition.IsIsolated() {
		return true
	}
	switch d.partition.Verify(d.now, len(d.table.Peers()), d.verificationTime()) {
	case partition.Probe:
		d.probeAll(1)
	case partition.Declare:
		d.declareUnanswered(asker)
		return true
	}
	return false
}

// verificationTime is how long the node waits for the members. That is half a probe interval, or up to a whole one if
// distant members need that for a handshake and an answer.
func (d *detector) verificationTime() time.Duration {
	return min(max(d.cfg.ProbeInterval/2, pace.HandshakeTrips*d.distances.Farthest()), d.cfg.ProbeInterval)
}

// declareUnanswered declares the members dead, after none has answered the probes of a verification. A question from the
// node's own host does not show that the network works, so it leads to verdicts only against the members on that host.
func (d *detector) declareUnanswered(asker netip.Addr) {
	isNetworkUp := !d.isOnOwnHost(asker)
	for _, e := range slices.Clone(d.table.Peers()) {
		if d.partition.IsNewProcess(e.Key()) {
			continue
		}
		endpoints := e.Endpoints()
		isLocal := len(endpoints) > 0 && d.isOnOwnHost(endpoints[0].Address.Addr())
		if isNetworkUp || isLocal {
			d.accuse(e, hearsayv1.EvidenceSilence)
			d.declare(e)
		}
	}
	if d.partition.HasNewProcesses() {
		d.noteContact()
	}
}

// anotherHost is an address that the node's own host does not have.
var anotherHost netip.Addr

// isOnOwnHost reports whether an address is a loopback address or one of this node.
func (d *detector) isOnOwnHost(ip netip.Addr) bool {
	return ip.IsLoopback() || slices.ContainsFunc(d.cfg.Endpoints, func(e Endpoint) bool { return e.Address.Addr() == ip })
}
