package membership

import (
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// addressCheck finds out whether other members reach this node at its endpoints. A probe of any member
// proves it, unless a check has failed. Answers to the node's own messages do not: they go to the source of these messages.
//
// If the node is accused or has new endpoints, or no probe has arrived for long, it asks members to probe it.
type addressCheck struct {
	base
	// setAt is the time at which the generation began or the endpoints were set. hasMoved: there were others before.
	setAt    Instant
	hasMoved bool
	// reachedAt is the time of the last proof that a member reaches the endpoints, or 0. unprobedSince
	// is since when there was none although there are other members.
	reachedAt, unprobedSince Instant
	// attempts is the number of requests in the check that began at beganAt, and sequence the sequence of all of
	// them. nextAt is the time of the next one, or Never if no check runs.
	attempts        int
	sequence        uint32
	beganAt, nextAt Instant
	// isAnswered: a member has replied to a request of this check, so it did not reach the endpoints.
	isAnswered bool
	// hasFailed: a check has ended without a probe.
	hasFailed bool
}

const (
	// Members may still probe earlier endpoints for oldEndpointPeriods after new ones were set.
	oldEndpointPeriods = 2
	// A death is explained by new endpoints if they were set within movedPeriods before.
	movedPeriods = 5
	// A node that is not accused begins a check after unprobedPeriods without a probe.
	unprobedPeriods = 10
	// A check takes half a period for each of checkAttempts. The next one begins recheckPeriods later.
	checkAttempts  = 3
	recheckPeriods = 60
	// checkHelpers members are asked in each attempt.
	checkHelpers = 3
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
	return Reach{Peer: c.heard.address, Observed: c.Observed(), Reached: c.address.reachedAt != 0, Unreached: c.address.hasFailed}
}

// isReachable reports whether a probe has arrived within the pause tolerance. No member dies faster, so an earlier
// verdict is wrong. A node that joins, or had a silence, cannot know whether members reach it, and assumes so.
func (a *addressCheck) isReachable() bool {
	return a.reachedAt != 0 && a.now.Sub(a.reachedAt) < a.cfg.PauseTolerance || a.stage != stageUp || a.silences.recent(a.now).length > 0
}

// isUndecided reports whether a check that began at a time may still succeed.
func (a *addressCheck) isUndecided(beganAt Instant) bool {
	return !a.hasFailed && a.now < beganAt.Add(checkAttempts*a.cfg.ProbeInterval/2)
}

// isNew reports whether the endpoints have changed so recently that this explains a death.
func (a *addressCheck) isNew() bool {
	return a.hasMoved && a.now.Sub(a.setAt) < movedPeriods*a.cfg.ProbeInterval
}

// start begins a check, unless there is one.
func (a *addressCheck) start() {
	if a.nextAt == Never && a.hasRecord() && a.stage == stageUp {
		a.attempts, a.nextAt, a.sequence = 0, a.now, a.random.sequence()
		a.beganAt, a.isAnswered = a.now, false
	}
}

// startIfUnprobed begins a check if no member has probed this node for long.
func (a *addressCheck) startIfUnprobed() {
	if a.stage != stageUp || len(a.table.Peers()) == 0 {
		a.unprobedSince = a.now
	}
	if a.now.Sub(a.unprobedSince) >= unprobedPeriods*a.cfg.ProbeInterval {
		a.start()
	}
}

// noteGeneration notes that a generation begins. Members do not know its endpoints yet.
func (a *addressCheck) noteGeneration() { a.setAt = a.now }

// noteEndpoints begins a check of new endpoints.
func (a *addressCheck) noteEndpoints() {
	*a = addressCheck{base: a.base, setAt: a.now, hasMoved: true, unprobedSince: a.now, nextAt: Never}
	a.start()
}

// handleProbe reports whether a member's probe proves the endpoints. It may have been sent to earlier ones. A member that
// receives nothing can go on with that for ever. So a probe does not overrule a failed check, but begins the next one.
func (a *addressCheck) handleProbe() bool {
	if a.hasFailed && len(a.table.Peers()) > 0 && !a.partition.IsIsolated() {
		if a.attempts == 0 && a.nextAt > a.afterPeriods(1) {
			a.nextAt, a.beganAt = a.now, a.now
		}
		return false
	}
	return a.now.Sub(a.setAt) >= oldEndpointPeriods*a.cfg.ProbeInterval && a.succeed()
}

// handleProbeReply reports whether the reply of a member that was asked to probe this node proves the endpoints.
func (a *addressCheck) handleProbeReply(reply *hearsayv1.ProbeReply) bool {
	if reply.Target != a.key || reply.Sequence == 0 || reply.Sequence != a.sequence {
		return false
	}
	a.isAnswered = true
	return reply.Result == hearsayv1.ProbeResultAck && reply.Generation == a.nonce && a.succeed()
}

// succeed ends the check, because a member has reached the endpoints. It returns true.
func (a *addressCheck) succeed() bool {
	a.reachedAt, a.unprobedSince, a.nextAt, a.sequence, a.hasFailed = a.now, a.now, Never, 0, false
	return true
}

// step does the due work of a check. It returns the time of the next call, and whether the
// check has ended without a probe.
func (a *addressCheck) step() (next Instant, hasFailed bool) {
	switch {
	case a.now < a.nextAt:
	case len(a.table.Peers()) == 0: // no member is left that could reach the node
		a.attempts, a.nextAt = 0, Never
	case a.silences.isSilent(a.now) && !a.isAnswered || a.attempts == checkAttempts && a.heardAt < a.beganAt:
		// There is no answer either, which proves nothing. But members must learn a new address, and
		// if all members have the same wrong one, they answer nothing but these requests.
		a.attempts, a.nextAt, a.beganAt = 0, a.afterPeriods(1), a.now
		if a.reachedAt == 0 || a.hearsWithoutProbes() {
			a.requestProbes()
		}
	case a.attempts < checkAttempts:
		a.attempts++
		a.nextAt = a.now.Add(a.cfg.ProbeInterval / 2)
		a.requestProbes()
	default:
		a.attempts, a.nextAt = 0, a.afterPeriods(recheckPeriods)
		a.beganAt, a.isAnswered = a.nextAt, false
		a.hasFailed, a.reachedAt = true, 0
		return a.nextAt, true
	}
	return a.nextAt, false
}

// hearsWithoutProbes reports whether a member's envelope has arrived long after the last probe. It may have been meant for
// the address of a seed, while the endpoints of both nodes have ceased to work.
func (a *addressCheck) hearsWithoutProbes() bool {
	return a.heardAt.Sub(a.reachedAt) >= unprobedPeriods*a.cfg.ProbeInterval
}

// requestProbes asks members to probe this node. The request is that for an indirect probe of
// another member. It contains the node's record, so that the members know its endpoints.
func (a *addressCheck) requestProbes() {
	timeout := a.rtt.Timeout()
	if a.hasFailed { // only the reply counts, so the member must wait for the ack
		timeout = a.cfg.ProbeInterval + a.waitFor(a.distances.Farthest())
	}
	for _, to := range a.helpers() {
		d := a.open(to)
		d.setProbeRequest(a.table.Self().Subject(), a.sequence, timeout)
		a.postWith(d, a.table.Self())
	}
}

// helpers returns the member that this node heard last, at the source of its envelope, and random
// others at their endpoints.
func (a *addressCheck) helpers() []destination {
	found := make([]destination, 0, checkHelpers)
	if a.heard.address.IsValid() {
		found = append(found, a.heard)
	}
	for _, e := range a.peers.pickPeers(checkHelpers, func(e *records.Entry) bool { return !e.Live() || e.Accused() || e.Key() == a.heard.key }) {
		if to, ok := a.peers.route(e); ok && len(found) < checkHelpers {
			found = append(found, to)
		}
	}
	return found
}

// askForOwnAddress asks members for the address from which they receive this node's messages.
func (c *Coordinator) askForOwnAddress() {
	addresses := make([]netip.AddrPort, 0, checkHelpers)
	for _, to := range c.address.helpers() {
		addresses = append(addresses, to.address)
	}
	c.Rejoin(c.now, addresses)
}
