package membership

import (
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// The largest lengths of prober.probes, prober.relayed and prober.expired.
const (
	maxPendingProbes   = 64
	maxRelayedProbes   = 256
	maxExpiredAttempts = 64
)

// indirectProbes is the number of helpers that probe a member which did not answer.
const indirectProbes = 3

// roundTimeouts is the duration of a round in probe timeouts: one for the direct probe,
// one for the helper's probe, and one for the datagrams between the prober and the
// helper.
const roundTimeouts = 3

// prober finds out whether a member responds (SWIM §3.1). It only produces a suspicion.Outcome for each probe. The
// detector (detect_detector.go) decides whether to accuse the member, that is, to gossip that it suspects it.
//
// A probe has up to suspicion.MaxRounds rounds, each with two halves:
//
//  1. The prober sends an attempt: a datagram that asks the member directly for an ack.
//  2. If no ack arrives in time, it sends a second attempt, and asks other members, the helpers, to probe the member too.
//     A helper replies with an ack, or with a nack if it got no response either.
//
// Any ack ends the probe. A further round follows only after a nack, because without one the fault may be this node's own.
// Hard evidence (a closed port, or another node at the address) needs no further round. A probe is void, and has no outcome,
// if this node was too late to judge it, or if many nodes are starting at once (pace).
//
// The timeout follows this node's load, and is the same for all members. Distance (core_distance.go) adds two waits: the first
// ack gets the round trip to the member, and the probe does not fail before distant responses can have arrived. The rounds in
// between are not extended, so the detection of a crash pays for the distance once, and not in each round.
//
// This file takes a probe through its rounds: start begins it, and Coordinator.Tick calls expire. The other jobs are in
// detect_probeorder.go (whom to probe), detect_proberesponse.go (acks, replies and transport errors) and
// detect_proberelay.go (serving the probes of other nodes).
type prober struct {
	base
	// updates sends the probes, and fills their spare room with gossip.
	updates *broadcaster

	// probes are this node's own probes that have no outcome yet, oldest first. There is at most one for each member.
	probes []pendingProbe
	// relayed are the probes that this node has sent as a helper of other nodes.
	relayed []relayedProbe
	// expired are the attempts of probes that ended without an ack, oldest first. A late ack still measures a round trip.
	expired []probeAttempt
	// nextAttempt is an attempt that was in flight when the ack of the previous attempt ended its probe: see awaitNextAck.
	nextAttempt probeAttempt
	// lastAnswerer is the key of the member that responded to a probe or request last, or 0. It is the preferred helper.
	lastAnswerer uint64

	// order is the random order of the regular probes, of which there is one in each probe interval.
	order probeOrder
	// turn counts the regular probes. probeNext alternates between its choices by this number.
	turn int
	// nextUntrustedProbeAt is the earliest time at which this node may again probe an untrusted member: see takeProbePermit.
	nextUntrustedProbeAt Instant
	// nextUntrustedRelayAt is the same limit for the probes that this node sends as a helper.
	nextUntrustedRelayAt Instant
	// testedSuccessor is the key of the last member that testSuccessor has asked to prove that it exists, or 0.
	testedSuccessor uint64
	// reservedFor is the key of a member whose probe starts as soon as nextUntrustedProbeAt allows, or 0: see reserveProbe.
	reservedFor uint64

	// report counts the probes and responses of the current probe interval. The detector reads it when the interval ends.
	report suspicion.Report
	// links records which probes succeeded only after a loss.
	links linkLog
	// delays records how late recent responses were, which tells of overload (detect_overload.go).
	delays recentDelays
}

// pendingProbe is a probe that has started and has no outcome yet.
type pendingProbe struct {
	// Outcome names the probed member (Subject), and collects the evidence so far.
	suspicion.Outcome
	// address is where the first attempt went. It is the zero value if only helpers share a network with the member.
	address netip.AddrPort
	// network is the name of the transport that carried the first attempt.
	network string
	// attempts has the direct attempts in the order in which they were sent.
	attempts [2 * suspicion.MaxRounds]probeAttempt
	// attemptCount is the number of elements of attempts that are in use.
	attemptCount int
	// second is the last attempt on another network. It is the zero value if there is none, or the transport has reported its failure.
	second secondAttempt

	// round is the number of the current round, from 0.
	round int
	// isIndirect is true in the second half of a round, once helpers have been asked.
	isIndirect bool
	// deadline is when the current half of the round ends.
	deadline Instant
	// timeout is the probe timeout of the current round. It never falls from one round to the next.
	timeout time.Duration
	// mayBeOverloaded is true if overload could explain a late ack: the member was not accused when the probe began, and the
	// transport has reported no error. Only then does extendForOverload wait longer.
	mayBeOverloaded bool

	// distanceWait is how long distance alone can delay an ack of the member.
	distanceWait time.Duration
	// distantAnswerAt is when the last response that distance delays beyond its round should have arrived, or 0 if none is that slow.
	distantAnswerAt Instant
	// isSingleRound is true if the member is so far away that three rounds would outlast the pause tolerance. The probe then
	// sends all its attempts in one round, while it waits for the helpers.
	isSingleRound bool
	// retryAt is when a probe with a single round sends its next attempt, or Never.
	retryAt Instant

	// helperSequences has, for each round, the sequence number of the requests to helpers. It differs from the numbers of the
	// attempts, so that a helper cannot fake a direct ack.
	helperSequences [suspicion.MaxRounds]uint32
	// helpers has the keys of the helpers of all rounds, in the order in which they were asked.
	helpers []uint64
	// roundStart is the index in helpers at which the current round begins.
	roundStart int
	// replied has bit i set if helpers[roundStart+i] has replied.
	replied uint32
	// lastStart is the value that roundStart had in the previous round.
	lastStart int
	// lastReplied is the value that replied had at the end of the previous round.
	lastReplied uint32
}

// secondAttempt is an attempt on another network than the preferred one.
type secondAttempt struct {
	to Endpoint
	// failsAt is when even a handshake no longer explains that the ack is missing.
	failsAt Instant
}

// probeAttempt is one datagram that asks a member directly for an ack.
type probeAttempt struct {
	// sequence is the random number that the ack must repeat. It is never 0.
	sequence uint32
	sentAt   Instant
	// subject is the key of the probed member.
	subject uint64
}

// isAckedBy reports whether an envelope is the probed member's ack of this attempt.
func (a probeAttempt) isAckedBy(env *hearsayv1.Envelope) bool {
	return a.sequence == env.Ack && a.subject == env.Sender
}

// beginPeriod starts the report of a new probe interval.
func (p *prober) beginPeriod() { p.report = suspicion.Report{} }

// nextAt returns the time at which expire has work next, or Never.
func (p *prober) nextAt() Instant {
	next := Never
	for i := range p.probes {
		next = min(next, p.probes[i].deadline, p.probes[i].retryAt)
	}
	for i := range p.relayed {
		next = min(next, p.relayed[i].deadline)
	}
	return next
}

// isPending reports whether this node's own probe of a member is under way.
func (p *prober) isPending(e *records.Entry) bool {
	return slices.ContainsFunc(p.probes, func(probe pendingProbe) bool { return probe.Subject.Key == e.Key() })
}

// start begins a probe of a member, unless one is pending or a limit forbids it. The outcome normally comes later, from
// expire, handleAck or handleProbeReply. isOver is true, and o is valid, only if the result is certain without a datagram.
func (p *prober) start(e *records.Entry) (o suspicion.Outcome, isOver bool) {
	to, ok := p.peers.preferredRoute(e)
	if !ok && p.peers.claimsOwnAddress(e) {
		// This node has taken over the member's address. No probe goes out, so the lack of a response must not make
		// the node think that it is cut off.
		p.silences.answered(p.now)
		return suspicion.Outcome{Subject: e.Subject(), HasHardEvidence: hearsayv1.EvidenceWrongIdentity}, true
	}
	if p.quarantine.has(e) || len(p.probes) >= maxPendingProbes {
		p.stats.ProbesSkipped++
		return o, false
	}
	if p.isPending(e) {
		return o, false
	}
	if !p.takeProbePermit(e, &p.nextUntrustedProbeAt) {
		return o, false
	}
	timeout := p.rtt.Timeout()
	wait := timeout // until helpers are asked
	if !e.Accused() {
		// pace lengthens the wait while many nodes are starting.
		wait = p.pace.Wait(pace.ForFirstAck, timeout)
	}
	probe := pendingProbe{
		Outcome:         suspicion.Outcome{Subject: e.Subject()},
		address:         to.address,
		network:         to.network,
		deadline:        p.now.Add(max(wait, p.firstDistanceWait(e))),
		timeout:         timeout,
		distanceWait:    p.distanceWait(e),
		isSingleRound:   p.distanceWait(e) > p.rtt.MaxTimeout(),
		retryAt:         Never,
		mayBeOverloaded: !e.Accused(),
	}
	// The member has refuted a suspicion before, and its round trip is unknown. Allow it a whole probe interval.
	if p.mayBeFar(e) {
		probe.distantAnswerAt = p.now.Add(p.waitFor(p.cfg.ProbeInterval))
	}
	p.stats.ProbesSent++
	p.report.Sent++
	p.sendAttempt(&probe, to)
	p.probes = append(p.probes, probe)
	return o, false
}

// sendAttempt sends a direct attempt. It does nothing for the zero destination, which means that only helpers reach the member.
func (p *prober) sendAttempt(probe *pendingProbe, to destination) {
	if to == (destination{}) {
		return
	}
	sequence := p.random.sequence()
	probe.attempts[probe.attemptCount] = probeAttempt{sequence, p.now, probe.Subject.Key}
	probe.attemptCount++
	p.updates.sendProbe(to, sequence)
}

// silentFor returns for how long this node has waited for any response: the age of the oldest pending probe that was sent after
// the last response. It returns 0 if there is no such probe.
func (p *prober) silentFor() time.Duration {
	for i := range p.probes {
		if sentAt := p.probes[i].attempts[0].sentAt; sentAt > p.silences.answeredAt {
			return p.now.Sub(sentAt)
		}
	}
	return 0
}

// minVoidLateness is how late this node must at least be for a deadline before it blames itself, and voids the probe.
const minVoidLateness = 100 * time.Millisecond

// isMissed reports whether this node is so late for a deadline that the response may be waiting unread in its socket. wait is
// the time that the response was given.
func isMissed(now, deadline Instant, wait time.Duration) bool {
	return now.Sub(deadline) > max(wait, minVoidLateness)
}

// expire advances the probes whose deadline has passed. It returns one outcome at a time, so call it until isOver is false.
func (p *prober) expire() (o suspicion.Outcome, isOver bool) {
	for i := 0; i < len(p.probes); {
		probe := &p.probes[i]
		switch {
		case p.now >= probe.retryAt:
			p.retry(probe)
		case p.now < probe.deadline:
			i++
		case !p.pace.MayInfer(pace.Failure) && probe.HasHardEvidence == hearsayv1.EvidenceUnspecified:
			// The load of a mass start explains the silence, so the probe is void.
			p.noteMiss()
			fallthrough
		case isMissed(p.now, probe.deadline, probe.timeout):
			p.stats.ProbesVoided++
			p.report.Voided++
			p.drop(i)
		default:
			if p.continueRound(probe) {
				i++
				continue
			}
			o, isOver = p.finishRound(i)
			if isOver {
				return o, true
			}
		}
	}
	p.expireRelayed()
	return o, false
}

// continueRound gives a probe whose deadline has passed a new deadline in the same round. It reports false if the round is over.
func (p *prober) continueRound(probe *pendingProbe) bool {
	if !probe.isIndirect {
		if p.extendForOverload(probe) {
			return true
		}
		return p.probeIndirectly(probe)
	}
	if p.awaitsDistantAnswers(probe) {
		probe.deadline = probe.distantAnswerAt
		return true
	}
	if p.awaitsSecondNetwork(probe) {
		probe.deadline = probe.second.failsAt
		return true
	}
	return false
}

// awaitsDistantAnswers reports whether the end of a round must wait for responses that distance may still delay. Two are worth
// the wait: the first nack, without which the probe proves nothing, and any ack before silence makes the probe fail.
func (p *prober) awaitsDistantAnswers(probe *pendingProbe) bool {
	if p.now >= probe.distantAnswerAt {
		return false
	}
	wouldFailBySilence := probe.HasHardEvidence == hearsayv1.EvidenceUnspecified && p.isLastRound(probe)
	return probe.Nacks == 0 || wouldFailBySilence
}

// isLastRound reports whether a probe fails if this round does.
func (p *prober) isLastRound(probe *pendingProbe) bool {
	return probe.round+1 == suspicion.MaxRounds || probe.isSingleRound || p.onlyConfirms(probe)
}

// onlyConfirms reports whether the member is a suspect already, and a failure of the probe would only add one more accuser
// rather than declare it dead. One round is enough then. A wrong accusation costs nothing, since a running suspect refutes all
// accusations at once. Further datagrams would hurt, since a paused suspect must read them all before it can refute.
func (p *prober) onlyConfirms(probe *pendingProbe) bool {
	w := p.trackingOf(probe.Subject.Key)
	// From LonePeriods on, a death needs no further accusers.
	return w.isSuspect && w.ageInPeriods < suspicion.LonePeriods(p.cfg.tolerancePeriods())
}

// helperCount returns the number of helpers to ask in the current round.
func (p *prober) helperCount(probe *pendingProbe, subject *records.Entry) int {
	if probe.FoundPortClosed() && !p.peers.getsProbes(subject) {
		// This node does not probe the member regularly, so a call has found the closed port. Many other callers may
		// be asking helpers too.
		return 1
	}
	if !p.onlyConfirms(probe) {
		return indirectProbes
	}
	// A confirmation makes do with one helper, unless the suspect still has too few accusers after a probe interval.
	if p.trackingOf(subject.Key()).ageInPeriods == 0 || p.hasEnoughAccusers(subject) {
		return 1
	}
	return indirectProbes
}

// retry repeats the direct attempt of a probe with a single round.
func (p *prober) retry(probe *pendingProbe) {
	if to, ok := p.peers.routeTo(probe.Subject.Key); ok {
		p.sendAttempt(probe, to)
	}
	p.scheduleRetry(probe)
}

// scheduleRetry sets retryAt. A probe with a single round spreads the attempts after its first two over one round trip, so that
// their acks can arrive before the helpers' replies.
func (p *prober) scheduleRetry(probe *pendingProbe) {
	probe.retryAt = Never
	if probe.isSingleRound && probe.attemptCount < len(probe.attempts) && !p.onlyConfirms(probe) {
		probe.retryAt = p.now.Add(probe.distanceWait / time.Duration(len(probe.attempts)-2))
	}
}

// isProbing reports whether a probe of an address is pending, either this node's own or one that it sent as a helper.
func (p *prober) isProbing(address netip.AddrPort) bool {
	return slices.ContainsFunc(p.probes, func(probe pendingProbe) bool { return probe.address == address }) ||
		slices.ContainsFunc(p.relayed, func(r relayedProbe) bool { return r.address == address })
}

// noteMiss records that a response did not come in time. The linkCheck and the gossip of member state react to that.
func (p *prober) noteMiss() { p.ackMissedAt = p.now }

// probeIndirectly starts the second half of a round. It reports false if there is nothing to wait for: the member is no longer
// live, or neither this node nor any helper shares a network with it.
func (p *prober) probeIndirectly(probe *pendingProbe) bool {
	subject := p.livePeer(probe.Subject.Key)
	if subject == nil {
		return false
	}
	if !p.peers.isReachable(subject) {
		probe.HasHardEvidence = hearsayv1.EvidenceUnreachable
		return false
	}
	p.noteMiss()
	probe.isIndirect = true
	probe.helperSequences[probe.round] = p.random.sequence()
	probe.deadline = p.now.Add((roundTimeouts - 1) * probe.timeout)
	if to, ok := p.peers.alternateRoute(subject); ok {
		if probe.timeout >= p.rtt.Timeout() { // probes that time out together double the timeout only once
			p.rtt.BackOff()
		}
		p.sendAttempt(probe, to)
		p.scheduleRetry(probe)
		p.expectAnswer(probe, probe.distanceWait)
		p.noteSecondAttempt(probe, to)
	}
	p.askHelpers(probe, subject)
	return true
}

// askHelpers chooses the helpers of a round, and sends them the requests.
func (p *prober) askHelpers(probe *pendingProbe, subject *records.Entry) {
	count := p.helperCount(probe, subject)
	// With the overlay (peers_ring.go), each member keeps in contact with only a few others.
	if p.peers.usesOverlay() {
		p.askLastHelpers(probe)
	}
	// The member that responded last is likely to respond again. In a partition, random members may all be on the other side.
	if e := p.livePeer(p.lastAnswerer); e != nil && probe.Helpers < count {
		if p.peers.canHelp(e, subject) && !e.Accused() && !slices.Contains(probe.helpers, e.Key()) {
			p.requestProbe(probe, e)
		}
	}
	// Prefer members that no round has asked yet. If they are too few, ask the helpers of earlier rounds again.
	p.requestProbes(probe, count, probe.helpers)
	if probe.round > 0 && probe.Helpers < count {
		p.requestProbes(probe, count, probe.helpers[probe.roundStart:])
	}
}

// noteSecondAttempt notes the second attempt of a round, if it goes over another network than the first.
func (p *prober) noteSecondAttempt(probe *pendingProbe, to destination) {
	if to.network == probe.network {
		return
	}
	// A handshake also computes, which round trips do not show. Hence the probe interval.
	wait := max(p.cfg.ProbeInterval, (roundTimeouts+pace.HandshakeTrips)*max(probe.timeout, probe.distanceWait))
	probe.second = secondAttempt{Endpoint{Network: to.network, Address: to.address}, p.now.Add(wait)}
}

// awaitsSecondNetwork reports whether a probe that has found a closed port must wait for its attempt on another network. A firewall
// may reject only the first one. The attempt can need a handshake, and no further round will follow.
func (p *prober) awaitsSecondNetwork(probe *pendingProbe) bool {
	return probe.FoundPortClosed() && p.now < probe.second.failsAt
}

// askLastHelpers asks the helpers again that have replied in the previous round. If the member runs, they have a connection to
// it by now, while new helpers would need a handshake first.
func (p *prober) askLastHelpers(probe *pendingProbe) {
	for i, key := range probe.helpers[probe.lastStart:probe.roundStart] {
		if e := p.livePeer(key); e != nil && probe.lastReplied&(1<<i) != 0 {
			p.requestProbe(probe, e)
		}
	}
}

// requestProbes asks random members for an indirect probe until the round has count helpers. excluded has keys not to ask.
func (p *prober) requestProbes(probe *pendingProbe, count int, excluded []uint64) {
	subject := p.table.Lookup(probe.Subject.Key)
	isUnfit := func(e *records.Entry) bool {
		mayNotReply := !p.table.IsTrusted(e) || e.Accused() || !e.Live()
		return mayNotReply || !p.peers.canHelp(e, subject) || slices.Contains(excluded, e.Key())
	}
	for _, helper := range p.peers.pickPeers(count-probe.Helpers, isUnfit) {
		p.requestProbe(probe, helper)
	}
}

func (p *prober) requestProbe(probe *pendingProbe, helper *records.Entry) {
	to, ok := p.peers.route(helper)
	if !ok {
		return
	}
	probe.helpers = append(probe.helpers, helper.Key())
	probe.Helpers++
	probe.Requests++
	// The helper is about as far from the member as the farther of the two is from this node.
	helperWait := p.distanceWait(helper)
	timeout := max(probe.timeout, probe.distanceWait, helperWait)
	// The probe of a near member waits for distant helpers only if they were asked in the first round.
	if probe.round == 0 || probe.distanceWait > probe.timeout {
		p.expectAnswer(probe, helperWait+timeout)
	}
	d := p.newEnvelope(to)
	d.setProbeRequest(probe.Subject, probe.helperSequences[probe.round], timeout)
	p.updates.postFilled(d, helper)
}

// expectAnswer raises probe.distantAnswerAt if a response that takes wait from now would arrive after the deadline.
func (p *prober) expectAnswer(probe *pendingProbe, wait time.Duration) {
	if at := p.now.Add(wait); at > probe.deadline {
		probe.distantAnswerAt = max(probe.distantAnswerAt, at)
	}
}

// finishRound ends the current round of p.probes[i], and either begins the next round or removes the probe. isOver reports
// whether o is an outcome for the detector. There is none if the member has meanwhile gone, restarted or changed its address.
func (p *prober) finishRound(i int) (o suspicion.Outcome, isOver bool) {
	probe := &p.probes[i]
	subject := p.livePeer(probe.Subject.Key)
	isOver = subject != nil && subject.Generation() == probe.Subject.Generation
	if isOver && !probe.Acked {
		to, ok := p.peers.preferredRoute(subject)
		mayBePacketLoss := probe.HasHardEvidence == hearsayv1.EvidenceUnspecified && probe.Nacks > 0
		if to.address == probe.address && mayBePacketLoss && !p.isLastRound(probe) {
			p.beginNextRound(probe, to)
			return o, false
		}
		isOver = !ok || to.address == probe.address
		if isOver {
			p.stats.ProbesFailed++
		}
	}
	o = probe.Outcome
	o.Answers = p.report.Acks + p.report.Nacks
	p.drop(i)
	return o, isOver
}

// beginNextRound starts another round of a probe with a direct attempt.
func (p *prober) beginNextRound(probe *pendingProbe, to destination) {
	probe.round++
	probe.isIndirect = false
	probe.lastStart = probe.roundStart
	probe.lastReplied = probe.replied
	probe.roundStart = len(probe.helpers)
	probe.replied = 0
	probe.Helpers = 0
	probe.timeout = max(probe.timeout, p.rtt.Timeout())
	probe.deadline = p.now.Add(probe.timeout)
	p.sendAttempt(probe, to)
}

// drop removes p.probes[i]. If the probe got no ack, its attempts move to p.expired.
func (p *prober) drop(i int) {
	if probe := &p.probes[i]; !probe.Acked {
		excess := max(0, len(p.expired)+probe.attemptCount-maxExpiredAttempts)
		p.expired = append(slices.Delete(p.expired, 0, excess), probe.attempts[:probe.attemptCount]...)
	}
	p.probes = slices.Delete(p.probes, i, i+1)
}
