package membership

import (
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// This file handles what comes back for this node's own probes. Coordinator.Handle passes in three kinds of input: the probed
// member's ack of an attempt (a direct probe datagram), the reply of a helper (a member that was asked to probe it too), and
// errors of the transport. detect_prober.go describes the rounds of a probe.
//
// Hard evidence is a closed port, or another process at the member's address. A void probe is dropped without an outcome.
// In the results (o, isOver), isOver is true if the input has ended a probe, and o is then its outcome for the detector.

// handleAck handles any ack. An ack of a pending attempt from the probed process ends the probe. The same ack from another
// process is hard evidence that the member is no longer at its address. The probe then stays pending, because an attacker on
// the path may have copied the attempt to that process: the member's own ack still counts.
func (p *prober) handleAck(from *sender) (o suspicion.Outcome, isOver bool) {
	env := from.envelope
	for i := range p.probes {
		probe := &p.probes[i]
		attempt := slices.IndexFunc(probe.attempts[:probe.attemptCount], func(a probeAttempt) bool { return a.sequence == env.Ack })
		if attempt < 0 {
			continue
		}

		p.report.Acks++
		p.silences.answered(p.now)
		if env.Sender != probe.Subject.Key || env.Generation != probe.Subject.Generation.Nonce() {
			probe.HasHardEvidence = hearsayv1.EvidenceWrongIdentity
			return o, false
		}
		p.noteDirectAck(probe, attempt, from)
		return p.finishRound(i)
	}
	if p.partition.SilentPeriods() > 0 && from.isKnownProcess {
		p.lastAnswerer = env.Sender // after a silence, any member that responds is the best helper
	}
	if !p.forwardAck(env) {
		p.handleLateAck(env)
	}
	return o, false
}

// noteDirectAck passes on what the member's ack of probe.attempts[attempt] tells about its route, its distance and the link.
func (p *prober) noteDirectAck(probe *pendingProbe, attempt int, from *sender) {
	sentAt := probe.attempts[attempt].sentAt
	probe.Acked = true
	p.lastAnswerer = probe.Subject.Key
	if subject := p.livePeer(probe.Subject.Key); subject != nil {
		p.peers.noteAnswerVia(subject, from.in.Network)
	}
	p.rtt.Observe(p.now.Sub(sentAt))
	p.noteRoundTrip(probe.Subject.Key, sentAt)
	isFirstAttemptLost := attempt > 0
	p.logLink(probe, isFirstAttemptLost)
	p.awaitNextAck(probe, attempt)
}

// awaitNextAck remembers the attempt that followed probe.attempts[answered], so that its ack is measured although the probe is
// over. Two equally slow acks show that the member is far away. Two acks that arrive together show that it was paused.
// Without this, the crash of a single distant member is detected about three seconds later.
func (p *prober) awaitNextAck(probe *pendingProbe, answered int) {
	if answered+1 < probe.attemptCount {
		p.nextAttempt = probe.attempts[answered+1]
	}
}

// handleLateAck measures the round trip of an ack that came after the end of its probe. A delay beyond the longest possible
// round does not raise the probe timeout, which all members share: it comes from the pause or the distance of one member.
func (p *prober) handleLateAck(env *hearsayv1.Envelope) {
	if next := p.nextAttempt; next.isAckedBy(env) {
		p.nextAttempt = probeAttempt{}
		p.noteRoundTrip(env.Sender, next.sentAt)
	}
	for i, attempt := range p.expired {
		if attempt.isAckedBy(env) {
			p.expired = slices.Delete(p.expired, i, i+1)
			p.noteRoundTrip(env.Sender, attempt.sentAt)
			if rtt := p.now.Sub(attempt.sentAt); rtt <= roundTimeouts*p.rtt.MaxTimeout() {
				p.rtt.Observe(rtt)
			}
			return
		}
	}
}

// roundTripOf returns the time since the direct probe that an envelope acknowledges, or 0 if there is none.
func (p *prober) roundTripOf(env *hearsayv1.Envelope) time.Duration {
	attempts := p.expired
	if i := slices.IndexFunc(p.probes, func(probe pendingProbe) bool { return probe.Subject.Key == env.Sender }); i >= 0 {
		attempts = slices.Concat(attempts, p.probes[i].attempts[:p.probes[i].attemptCount])
	}
	for _, attempt := range attempts {
		if attempt.isAckedBy(env) {
			return p.now.Sub(attempt.sentAt)
		}
	}
	return 0
}

// logLink adds a successful probe to the linkLog, and reports whether it has. isLost is true if the first attempt got no ack.
// Probes that say nothing about packet loss are left out.
func (p *prober) logLink(probe *pendingProbe, isLost bool) bool {
	if probe.attemptCount == 0 || !p.pace.MayInfer(pace.PoorLink) {
		return false // nothing was sent directly, or the load of starting nodes explains a loss
	}
	if isLost && p.peers.hasFallbackRoute(probe.Subject.Key) {
		return false // the first attempt went over a network that is known to be blocked
	}
	p.links.noteAnswer(probe.attempts[0], isLost, p.afterPeriods(-linkPeriods))
	return true
}

// handleProbeReply handles a helper's reply. An ack ends the probe. A nack is only counted, since another helper may still
// succeed.
func (p *prober) handleProbeReply(from *sender) (o suspicion.Outcome, isOver bool) {
	reply := from.envelope.ProbeReply
	for i := range p.probes {
		probe := &p.probes[i]
		round := slices.Index(probe.helperSequences[:], reply.Sequence)
		if round < 0 || reply.Sequence == 0 || probe.Subject.Key != reply.Target {
			continue
		}
		if !probe.takeReply(round, from.envelope.Sender, reply.Result) {
			return o, false
		}
		p.silences.answered(p.now)
		p.lastAnswerer = from.envelope.Sender
		switch {
		case reply.Result == hearsayv1.ProbeResultNack:
			probe.Nacks++
			p.report.Nacks++
			if probe.Nacks == 1 && probe.deadline == probe.distantAnswerAt { // the round was extended to get a first nack
				probe.deadline = p.now
			}
			return o, false
		case reply.Result != hearsayv1.ProbeResultAck:
			return o, false
		case reply.Generation == probe.Subject.Generation.Nonce():
			probe.Acked = true
			if p.logLink(probe, true) {
				p.links.noteIndirectAck(probe.Subject, p.now)
			}
		default: // the helper has reached another process of the member
			probe.HasHardEvidence = hearsayv1.EvidenceWrongIdentity
		}
		p.report.Acks++
		return p.finishRound(i)
	}
	return o, false
}

// takeReply records a helper's reply to the request of a round, and reports whether the reply counts. In the current round, the
// first reply of each helper counts. From earlier rounds only an ack does, and only if distance explains its delay.
func (probe *pendingProbe) takeReply(round int, helper uint64, result hearsayv1.ProbeResult) bool {
	if round < probe.round {
		isDistantAck := probe.distantAnswerAt != 0 && result == hearsayv1.ProbeResultAck
		return isDistantAck && slices.Contains(probe.helpers[:probe.roundStart], helper)
	}
	i := slices.Index(probe.helpers[probe.roundStart:], helper)
	if i < 0 || probe.replied&(1<<i) != 0 {
		return false
	}
	probe.replied |= 1 << i
	return true
}

// handleNotice applies a notice, which is a transport's report that it could not deliver to an address, to the probes of
// that address:
//
//   - NoticeUnreachable and NoticeWrongIdentity are hard evidence, unless the member is known to respond only on another network.
//   - After NoticeRefused and NoticeBackoff the attempt has failed, but the fault may be this node's. So only a helper's nack
//     leads to an accusation. If the probe were void, a dead member would never be detected while its address refuses this
//     node or the transport backs off.
//   - NoticeExpired is ignored if round trips are long. A probe then lasts longer than a datagram may wait for a connection,
//     so each probe of a dead member would be void.
//   - All other notices have a local cause. The attempt may not have been sent, so the probe is void.
func (p *prober) handleNotice(in *Inbound) {
	if in.Notice == NoticeExpired && p.hasLongLinks(in.Source) {
		return
	}
	p.failSecondAttempts(in)
	if p.isOfOtherNetwork(in) {
		return
	}
	evidence := hearsayv1.EvidenceUnspecified
	switch in.Notice {
	case NoticeUnreachable:
		evidence = hearsayv1.EvidenceUnreachable
	case NoticeWrongIdentity:
		evidence = hearsayv1.EvidenceWrongIdentity
	case NoticeRefused:
		p.report.LocalErrors++
		fallthrough
	case NoticeBackoff:
		for i := range p.relayed {
			if p.relayed[i].address == in.Source {
				p.relayed[i].deadline = p.now // no answer will come
			}
		}
	default:
		p.report.LocalErrors++
		p.cancelProbesTo(in.Source)
		return
	}
	for i := range p.probes {
		probe := &p.probes[i]
		if probe.address != in.Source {
			continue
		}
		if evidence != hearsayv1.EvidenceUnspecified && !p.peers.hasFallbackRoute(probe.Subject.Key) {
			probe.HasHardEvidence = evidence
		}
		if !probe.isIndirect {
			// No ack will come, so ask the helpers at once.
			probe.deadline = p.now
			probe.mayBeOverloaded = false
		}
	}
}

// failSecondAttempts ends the wait for the attempts on another network that a notice is about. So a crash, which closes both
// ports, is noticed as soon as with one network.
func (p *prober) failSecondAttempts(in *Inbound) {
	if in.Notice == NoticeExpired { // it may be about an earlier envelope, while the handshake goes on
		return
	}
	for i := range p.probes {
		probe := &p.probes[i]
		if probe.second.to != (Endpoint{Network: in.Network, Address: in.Source}) {
			continue
		}
		if probe.deadline == probe.second.failsAt { // the round was extended for this attempt alone
			probe.deadline = p.now
		}
		probe.second = secondAttempt{}
	}
}

// isOfOtherNetwork reports whether a notice names the address of a pending probe, but comes from another transport than the
// probe used. A member can listen on the same port number for TCP and UDP.
func (p *prober) isOfOtherNetwork(in *Inbound) bool {
	if len(p.cfg.Endpoints) < 2 || in.Network == "" {
		return false
	}
	return slices.ContainsFunc(p.probes, func(probe pendingProbe) bool {
		return probe.address == in.Source && probe.network != in.Network
	})
}

// hasLongLinks reports whether long round trips can extend the probe of an address: either its member is far away, or some zone
// is, and with it possible helpers.
func (p *prober) hasLongLinks(address netip.AddrPort) bool {
	if !p.pace.MayInfer(pace.PoorLink) {
		return false // many nodes are starting, so load rather than distance makes responses slow
	}
	long := p.cfg.ProbeInterval / 20
	isOfFarMember := func(probe pendingProbe) bool { return probe.address == address && probe.distanceWait > long }
	return p.distances.Farthest() > long || slices.ContainsFunc(p.probes, isOfFarMember)
}

// cancelProbesTo drops all probes of an address, including the relayed ones.
func (p *prober) cancelProbesTo(address netip.AddrPort) {
	for i := len(p.probes) - 1; i >= 0; i-- {
		if p.probes[i].address == address {
			p.stats.ProbesVoided++
			p.drop(i)
		}
	}
	p.relayed = slices.DeleteFunc(p.relayed, func(r relayedProbe) bool { return r.address == address })
}
