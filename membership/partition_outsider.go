package membership

import (
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// An isolated node still has its members as live in its table. A process of another cluster would end the isolation, and
// would show the dead as up. So the node first probes its members, as it does for a joining node (verifyMembers).

// holdStranger reports whether an envelope is only merged, and otherwise waits for those probes. It keeps the first one,
// and the senders of the others repeat theirs.
func (c *Coordinator) holdStranger(from *sender) bool {
	if !c.partition.IsIsolated() || c.stage != stageUp || !c.isStranger(from) {
		return false
	}
	isMerging := c.heldStranger != nil || c.heldJoin != nil || c.beginsMerge(from)
	if !isMerging || c.detector.verifyMembers(anotherHost) {
		return false
	}
	if c.heldStranger == nil && c.beginsMerge(from) {
		c.heldStranger = new(*from.in)
		c.heldStranger.Envelope = from.envelope.Clone()
		from.spent = from.envelope.Size() // the allowance is for the later answer
	}
	return true
}

// isStranger reports whether the sender is a process with a record that the table lacked before the probes. One that
// replaces the only other member leaves nobody in doubt.
func (c *Coordinator) isStranger(from *sender) bool {
	env := from.envelope
	if env.Sender == c.key || hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) {
		return false
	}
	e := c.table.Lookup(env.Sender)
	if e == nil || c.partition.IsNewProcess(env.Sender) {
		return true
	}
	isOnlyPeer := e.Live() && len(c.table.Peers()) == 1
	return !e.HasNonce(env.Generation) && !isOnlyPeer
}

// beginsMerge reports whether a stranger joins, the user has requested a Join, or this node has found a restarted seed.
func (c *Coordinator) beginsMerge(from *sender) bool {
	isRequested := slices.ContainsFunc(c.lifecycle.requests, func(r *JoinRequest) bool { return r.kind == requestOfUser })
	return from.envelope.Join != nil || isRequested || !mustWitnessDeaths(from)
}

// mustWitnessDeaths reports whether a stranger that this node has found gets the members as live. If its view is already
// current, only their silence tells it that it may be on the smaller side of a split. A pending one takes this node's word
// for that, and a cluster on loopback does not split.
func mustWitnessDeaths(from *sender) bool {
	return isEstablishedSender(from) && !from.in.Source.Addr().IsLoopback()
}

// answerHeldProbe keeps the other cluster from suspecting this node meanwhile.
func (c *Coordinator) answerHeldProbe(from *sender) {
	if from.envelope.Probe == c.key {
		c.prober.answerProbe(from)
	}
}

// stepHeldStranger handles the held envelope if the probes or the isolation are over. It returns the time of the next call.
func (c *Coordinator) stepHeldStranger() Instant {
	held := c.heldStranger
	if held == nil || c.stage == stageStopped {
		return Never
	}
	if !c.detector.verifyMembers(anotherHost) {
		until, _ := c.partition.AwaitsAnswers(c.now)
		return until
	}
	c.heldStranger = nil
	c.Handle(c.now, *held)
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
