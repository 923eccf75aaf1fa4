package membership

import (
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file serves the probes of other nodes, for Coordinator.handleRequests. This node has two roles in them. As the target of
// a probe, it sends an ack (answerProbe). As a helper, it probes a third member for a node that got no ack from that member, and
// replies with an ack or a nack (handleProbeRequest). detect_prober.go has the side of the node that asks.

// relayedProbe is an indirect probe that this node sends as a helper.
type relayedProbe struct {
	// subject is the key of the probed member.
	subject uint64
	// sequence is the random number that the member's ack must repeat.
	sequence uint32
	// address is where the probe went. Errors of the transport are matched against it.
	address netip.AddrPort
	// deadline is when this node gives up and replies with a nack.
	deadline Instant
	// timeout is the time that the ack was given.
	timeout time.Duration
	// prober is the member that requested the probe, and gets the reply.
	prober destination
	// requestSequence is the number in the request, which the reply repeats.
	requestSequence uint32
	// hasChecklist is true if the probe asks a question for a wait (sync_indirect.go). The reply then has the member's answer.
	hasChecklist bool
}

// handleProbeRequest probes a member for a prober that got no answer from it. A request
// about an unknown member gets no reply, because a nack would confirm a suspicion.
func (p *prober) handleProbeRequest(from *sender) {
	request := from.envelope.ProbeRequest
	isPermitted, limit := from.isKnownProcess, maxRelayedProbes
	if request.Checklist != nil {
		// Observers wait too, and pay for the reply with padding. Waits leave room for the probes of failure detection.
		isPermitted, limit = p.amplificationBudget(from) >= indirectAnswerBytes, maxRelayedProbes/2
		from.answeredBytes += indirectAnswerBytes
	}
	canHelp := p.hasRecord() && len(p.relayed) < limit
	if !isPermitted || request.Sequence == 0 || !canHelp {
		return
	}
	r := relayedProbe{
		subject: request.Target, prober: p.replyTo(from), requestSequence: request.Sequence, sequence: p.random.sequence(),
		hasChecklist: request.Checklist != nil,
	}
	if request.Target == p.key {
		p.sendProbeReply(&r, hearsayv1.ProbeReply{
			Result: hearsayv1.ProbeResultAck, Generation: p.nonce, Incarnation: uint32(p.table.Self().Incarnation()),
		})
		return
	}
	subject := p.table.Lookup(request.Target)
	if subject == nil {
		return
	}
	to, ok := p.peers.route(subject)
	if !ok {
		// A member that asks for a probe of itself is testing its address (addressCheck). It needs the nack: the reason
		// for the missing route may be that it advertises this node's address.
		if request.Target == from.envelope.Sender {
			p.sendProbeReply(&r, hearsayv1.ProbeReply{Result: hearsayv1.ProbeResultNack})
		}
		return
	}
	if !p.takeProbePermit(subject, &p.nextUntrustedRelayAt) {
		// This node has never heard from the member, which probably does not exist. With Config.Partners that proves
		// nothing, because the node hears only from its few overlay peers.
		if !p.cfg.Partners {
			p.sendProbeReply(&r, hearsayv1.ProbeReply{Result: hearsayv1.ProbeResultNack})
		}
		return
	}
	r.timeout = time.Duration(request.TimeoutMicros) * time.Microsecond
	r.timeout = min(max(r.timeout, time.Millisecond), maxDistancePeriods*p.cfg.ProbeInterval)
	r.deadline = p.now.Add(r.timeout)
	r.address = to.address
	p.relayed = append(p.relayed, r)
	if r.hasChecklist {
		p.forwardChecklist(to, r.sequence, request.Checklist)
	} else {
		p.updates.sendProbe(to, r.sequence)
	}
}

// forwardChecklist sends a probe with the question of another node. If that is too large for the path, the probe goes without
// it: the digest in the ack may be enough.
func (p *prober) forwardChecklist(to destination, sequence uint32, list *hearsayv1.Checklist) {
	d := p.openProbe(to, sequence)
	d.envelope.Checklist = list.Clone()
	if d.envelope.Size() > p.budget(to) {
		d.envelope.Checklist = nil
	}
	p.post(d)
}

func (p *prober) sendProbeReply(r *relayedProbe, reply hearsayv1.ProbeReply) {
	d := p.newEnvelope(r.prober)
	d.probeReply = reply
	d.probeReply.Target = r.subject
	d.probeReply.Sequence = r.requestSequence
	d.envelope.ProbeReply = &d.probeReply
	if r.hasChecklist && d.envelope.Size() > indirectAnswerBytes {
		d.probeReply.ChecklistReply = nil // no valid answer is that long
	}
	p.post(d)
}

// forwardAck forwards the ack of a relayed probe to the prober. It reports whether the
// envelope answers a relayed probe.
func (p *prober) forwardAck(env *hearsayv1.Envelope) bool {
	i := slices.IndexFunc(p.relayed, func(r relayedProbe) bool { return r.sequence == env.Ack })
	if i >= 0 && env.Sender == p.relayed[i].subject {
		reply := hearsayv1.ProbeReply{Result: hearsayv1.ProbeResultAck, Generation: env.Generation, Incarnation: env.Incarnation}
		if p.relayed[i].hasChecklist {
			reply.Digest = env.Digest
			reply.Flags = env.Flags
			reply.ChecklistReply = env.ChecklistReply.Clone()
		}
		p.sendProbeReply(&p.relayed[i], reply)
		p.relayed = slices.Delete(p.relayed, i, i+1)
	}
	return i >= 0
}

// expireRelayed sends a nack for each relayed probe that got no ack in time. The nack shows the prober that its own link works
// (Dadgar et al., Lifeguard). If this node is itself late for the deadline, the ack may be waiting unread, so it sends nothing.
func (p *prober) expireRelayed() {
	p.relayed = slices.DeleteFunc(p.relayed, func(r relayedProbe) bool {
		if p.now >= r.deadline && !isMissed(p.now, r.deadline, r.timeout) {
			p.sendProbeReply(&r, hearsayv1.ProbeReply{Result: hearsayv1.ProbeResultNack})
		}
		return p.now >= r.deadline
	})
}

// answerProbe acknowledges a probe, even if it was meant for another node: the prober then learns which node is at this
// address. The ack carries gossip only if the sender's address is proven (core_addressproof.go).
func (p *prober) answerProbe(from *sender) {
	env := from.envelope
	if env.Sequence == 0 {
		return
	}
	d := p.openAck(p.replyTo(from), env)
	if hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) && len(p.unreachableSuspects()) > 0 {
		// The sender is no member and gets no gossip. The flag tells an observer to fetch the reports of closed ports.
		d.envelope.Flags |= uint32(hearsayv1.EnvelopeFlagProof)
	}
	if p.hasValidatedAddress(from) {
		p.updates.fill(d, from.entry)
	}
	p.postTo(from, d)
	p.answerAtEndpoint(from)
}

// openAck starts the ack of a probe. A probe with an App part comes from a node that wants to call this node (call_greeter.go).
// Release 0.6 reads the flag in that ack: without it, its calls to this node fail.
func (p *prober) openAck(to destination, probe *hearsayv1.Envelope) *draft {
	d := p.openAnswer(to, probe.Sequence)
	if len(probe.App) > 0 {
		d.envelope.Flags |= uint32(hearsayv1.EnvelopeFlagCalls)
	}
	return d
}

// answerAtEndpoint repeats the ack at the endpoint of a member whose probe came from another address. The probe
// may be a copy that somebody on the path has sent first. The transport then drops the original as a replay, and
// the only ack would go to the sender of the copy.
func (p *prober) answerAtEndpoint(from *sender) {
	if p.hasValidatedAddress(from) || from.envelope.Probe != p.key {
		return
	}
	if !from.isKnownProcess || !p.table.IsTrusted(from.entry) { // there is no endpoint that can be trusted
		return
	}
	if to, ok := p.peers.routeVia(from.in.Network, from.entry); ok {
		p.post(p.openAck(to, from.envelope))
	}
}
