package membership

import (
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// An isolated node, which has heard no member for long, still has its members as live in its table. An "outsider" is a process that
// the table did not have when the isolation began. If it got this table, it would show those members as up, even if they died hours
// ago. So the outsider's envelopes (messages) wait in holdOutsider while the node verifies its members: it probes them all, and
// declares those dead that do not answer. internal/partition/machine.go has the phases and their reasons.

// heldEnvelope is an envelope of an outsider that waits for the end of a verification. It is kept because the outsider
// may repeat it only after ten probe intervals, when the result of the verification is outdated.
type heldEnvelope struct {
	in Inbound
	// asker is the outsider's IP address, or anotherHost. It decides which silent members are declared dead (declareUnanswered).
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
	// For an asker on this node's host, only the silent members on that host are declared dead (declareUnanswered). That is not
	// enough if the sender has a member record: it becomes a member, which ends the isolation, so all silent members must be
	// declared dead first. Such a sender therefore counts as being on another host, wherever it runs.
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
	// The outsider has sent no Join. This node is merging with it if a user has requested a join, or other outsiders wait already.
	isRequested := slices.ContainsFunc(c.lifecycle.requests, func(r *JoinRequest) bool { return r.kind == requestOfUser })
	isMerging := isRequested || len(c.held) > 0
	return c.stage == stageUp && (isMerging || !mustDetectDeathsItself(from))
}

// isOutsider reports whether an envelope comes from a process that the table did not have when the isolation began.
// If the only other member has restarted, its new process is no outsider: its record replaces the one record that is in doubt.
func (c *Coordinator) isOutsider(env *hearsayv1.Envelope) bool {
	if env.Sender == c.key {
		return false
	}
	e := c.table.Lookup(env.Sender)
	if e == nil || c.partition.IsNewProcess(env.Sender) {
		return true
	}
	isOnlyPeer := e.Live() && len(c.table.Peers()) == 1
	// The nonce is the random part of a generation. A different nonce means a different process with the same ID.
	return !e.HasNonce(env.Generation) && !isOnlyPeer
}

// mustDetectDeathsItself reports whether an outsider that this node has found at a seed's address should get the table unverified,
// with the silent members still live. That is so if the outsider is "established": its flags say neither that its view is pending
// nor that it lacks most members. It learns that it may be on the smaller side of a partition only by seeing these members fall
// silent. An outsider whose view is still pending needs no such evidence, because it believes this node's report that most members
// are missing. Neither does an outsider on loopback, where there are no partitions.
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
	// A source address can be forged, so an unproven address gets no more bytes than it has sent. Mark these bytes as spent, so
	// that nothing uses them now: the answer after the verification needs them all.
	from.answeredBytes = from.envelope.Size()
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
			// This process has appeared during the isolation, so its record is not in doubt.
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
		// The processes that have appeared during the isolation count as contact, which ends the isolation.
		d.noteContact()
	}
}

// anotherHost stands for an asker on any other host. It is the zero address, for which isOnOwnHost is false.
var anotherHost netip.Addr

// isOnOwnHost reports whether an address is a loopback address or one of this node.
func (d *detector) isOnOwnHost(ip netip.Addr) bool {
	return ip.IsLoopback() || slices.ContainsFunc(d.cfg.Endpoints, func(e Endpoint) bool { return e.Address.Addr() == ip })
}
