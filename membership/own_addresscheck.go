package membership

import (
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// addressCheck finds out whether other members reach this node at the endpoints that it advertises. A node with a wrong endpoint
// still gets responses, because they go to the source address of its requests. It could therefore refute each death and die
// again for ever. So it refutes only while isReachable is true (own_selfstate.go).
//
// Normally the regular probes of other members prove the endpoints. If none has arrived for long, or the endpoints are new, the
// node runs a check: in a few attempts, it asks some members, the helpers, to probe it. If the check fails, Coordinator.Reach
// tells the driver, which can try other endpoints. Coordinator.Tick calls step.
type addressCheck struct {
	base
	// setAt is when the current generation began or the endpoints last changed.
	setAt Instant
	// hasMoved is true if the endpoints have ever changed.
	hasMoved bool
	// reachedAt is the time of the last proof that a member reaches the endpoints. New endpoints and a failed check reset it
	// to 0.
	reachedAt Instant
	// unprobedSince is since when the node has had no such proof, although it is up and has peers.
	unprobedSince Instant
	// hasFailed is true from the failure of a check until the next proof, or until the endpoints change.
	hasFailed bool

	// beganAt is the start of the current check. After a failure, it is the planned start of the next check.
	beganAt Instant
	// nextAt is when step makes the next attempt or ends the check. It is Never if no check runs or is planned.
	nextAt Instant
	// attempts counts the attempts of the current check, up to checkAttempts.
	attempts int
	// sequence is the random number in all requests of the check, which the replies repeat. A proof resets it to 0.
	sequence uint32
	// isAnswered is true if a helper has replied in this check, which shows that the node is not simply cut off.
	isAnswered bool
}

// The constants whose names end in Periods count probe intervals.
const (
	// oldEndpointPeriods is how long members may still probe the previous endpoints after a change.
	oldEndpointPeriods = 2
	// movedPeriods is how long a change of the endpoints explains that this node is declared dead.
	movedPeriods = 5
	// unprobedPeriods is how long a node goes without being probed before it begins a check.
	unprobedPeriods = 10
	// recheckPeriods is the pause after a failed check.
	recheckPeriods = 60
	// checkAttempts is the number of attempts in a check. Each takes half a probe interval.
	checkAttempts = 3
	// checkHelpers is the number of members that each attempt asks.
	checkHelpers = 3
)

// Reach describes how other members reach a node.
type Reach struct {
	// Peer is the source address of the last envelope of a live member, or the zero value.
	Peer netip.AddrPort
	// Observed is the node's address as the last answering seed or member saw it, and the network. It is the zero value before the
	// first answer.
	Observed Endpoint
	// Reached reports that a member has reached this node at its endpoints.
	Reached bool
	// Unreached reports that members answer this node, but none of them reaches it at its endpoints.
	Unreached bool
}

// Reach returns how other members reach this node. If they do not, the driver can look for other
// endpoints and call SetEndpoints.
func (c *Coordinator) Reach() Reach {
	observed := c.lifecycle.joining.observed
	return Reach{Peer: c.heard.address, Observed: observed, Reached: c.address.reachedAt != 0, Unreached: c.address.hasFailed}
}

// isReachable reports whether the node may assume that members reach its endpoints. A proof counts for the pause tolerance, since
// no member can rightly be declared dead sooner after it was reached. A node that is not up, or was just cut off, expects no
// probes, and gets the benefit of the doubt.
func (a *addressCheck) isReachable() bool {
	wasJustReached := a.reachedAt != 0 && a.now.Sub(a.reachedAt) < a.cfg.PauseTolerance
	return wasJustReached || a.stage != stageUp || a.silences.recent(a.now).length > 0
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
		a.attempts = 0
		a.nextAt = a.now
		a.sequence = a.random.sequence()
		a.beganAt = a.now
		a.isAnswered = false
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

// handleProbe handles a probe from a member, and reports whether it proves the endpoints.
//
// The probe may have been sent to this node's previous endpoints. A member that receives no updates can go on with that for
// ever. So a probe does not overrule a failed check, but only brings the next check forward.
func (a *addressCheck) handleProbe() bool {
	if a.hasFailed && len(a.table.Peers()) > 0 && !a.partition.IsIsolated() {
		if a.attempts == 0 && a.nextAt > a.afterPeriods(1) {
			a.nextAt = a.now
			a.beganAt = a.now
		}
		return false
	}
	if a.now.Sub(a.setAt) < oldEndpointPeriods*a.cfg.ProbeInterval {
		return false
	}
	a.succeed()
	return true
}

// handleProbeReply reports whether the reply of a member that was asked to probe this node proves the endpoints.
func (a *addressCheck) handleProbeReply(reply *hearsayv1.ProbeReply) bool {
	if reply.Target != a.key || reply.Sequence == 0 || reply.Sequence != a.sequence {
		return false
	}
	a.isAnswered = true
	if reply.Result != hearsayv1.ProbeResultAck || reply.Generation != a.nonce {
		return false
	}
	a.succeed()
	return true
}

// succeed records that a member has reached the endpoints, and ends any check.
func (a *addressCheck) succeed() {
	a.reachedAt = a.now
	a.unprobedSince = a.now
	a.nextAt = Never
	a.sequence = 0
	a.hasFailed = false
}

// isCutOff reports whether nothing at all comes back during the check, so that the missing probes say nothing about the
// endpoints.
func (a *addressCheck) isCutOff() bool {
	getsNoResponses := a.silences.isSilent(a.now) && !a.isAnswered
	hasEndedInSilence := a.attempts == checkAttempts && a.memberHeardAt < a.beganAt
	return getsNoResponses || hasEndedInSilence
}

// step does the due work of a check. It returns the time of the next call, and whether the
// check has ended without a probe.
func (a *addressCheck) step() (next Instant, hasFailed bool) {
	switch {
	case a.now < a.nextAt: // nothing is due
	case len(a.table.Peers()) == 0: // no member is left that could reach the node
		a.attempts = 0
		a.nextAt = Never
	case a.isCutOff():
		// Begin the check again later. Keep asking if the endpoints are in doubt, because the requests tell members
		// a new address. And if all members advertise wrong addresses, only these requests get any response.
		a.attempts = 0
		a.nextAt = a.afterPeriods(1)
		a.beganAt = a.now
		if a.reachedAt == 0 || a.hearsWithoutProbes() {
			a.requestProbes()
		}
	case a.attempts < checkAttempts:
		a.attempts++
		a.nextAt = a.now.Add(a.cfg.ProbeInterval / 2)
		a.requestProbes()
	default:
		a.attempts = 0
		a.nextAt = a.afterPeriods(recheckPeriods)
		a.beganAt = a.nextAt
		a.isAnswered = false
		a.hasFailed = true
		a.reachedAt = 0
		return a.nextAt, true
	}
	return a.nextAt, false
}

// hearsWithoutProbes reports whether a member's envelope has arrived long after the last proof of the endpoints. That
// happens when two nodes lose their endpoints together, and one of them still reaches the other at a configured seed
// address.
func (a *addressCheck) hearsWithoutProbes() bool {
	return a.memberHeardAt.Sub(a.reachedAt) >= unprobedPeriods*a.cfg.ProbeInterval
}

// requestProbes asks the helpers to probe this node, with an ordinary request for an indirect probe. The request carries this
// node's record, so that the helpers use its latest endpoints.
func (a *addressCheck) requestProbes() {
	timeout := a.rtt.Timeout()
	if a.hasFailed { // now only the helper's reply is proof (handleProbe), so give the helper ample time for the ack
		timeout = a.cfg.ProbeInterval + a.waitFor(a.distances.Farthest())
	}
	for _, to := range a.helpers() {
		d := a.newEnvelope(to)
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
	skip := func(e *records.Entry) bool { return !e.Live() || e.Accused() || e.Key() == a.heard.key }
	for _, e := range a.peers.pickPeers(checkHelpers, skip) {
		if to, ok := a.peers.route(e); ok && len(found) < checkHelpers {
			found = append(found, to)
		}
	}
	return found
}

// askForOwnAddress sends the helpers a Join after a failed check. Their responses name the source address that they saw, which
// the driver can read in Reach.Observed and advertise instead.
func (c *Coordinator) askForOwnAddress() {
	addresses := make([]netip.AddrPort, 0, checkHelpers)
	for _, to := range c.address.helpers() {
		addresses = append(addresses, to.address)
	}
	c.Rejoin(c.now, addresses)
}
