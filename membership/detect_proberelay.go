package membership

import (
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// relayedProbe is an indirect probe that this node sends as a helper.
type relayedProbe struct {
	subject  uint64
	sequence uint32
	address  netip.AddrPort
	deadline Instant
	timeout  time.Duration
	// prober is the member that requested the probe, and requestSequence the sequence
	// of its request.
	prober          destination
	requestSequence uint32
}

// handleProbeRequest probes a member for a prober that got no answer from it. A request
// about an unknown member gets no reply, because a nack would confirm a suspicion.
func (p *prober) handleProbeRequest(from *sender) {
	request := from.envelope.ProbeRequest
	if !from.isCurrent || !p.hasRecord() || request.Sequence == 0 || len(p.relayed) >= maxRelayedProbes {
		return
	}
	r := relayedProbe{
		subject: request.Target, prober: p.replyTo(from), requestSequence: request.Sequence, sequence: p.random.sequence(),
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
	if isOwn := request.Target == from.envelope.Sender; !ok && !isOwn {
		return
	}
	// Without a route, a member that asks about itself may have this node's address. And a member
	// that this node never heard probably does not exist, unless the node hears only its partners.
	if !ok || !p.takeContactPermit(subject, &p.nextUnheardRelayAt) {
		if !ok || !p.cfg.Partners {
			p.sendProbeReply(&r, hearsayv1.ProbeReply{Result: hearsayv1.ProbeResultNack})
		}
		return
	}
	r.timeout = time.Duration(request.TimeoutMicros) * time.Microsecond
	r.timeout = min(max(r.timeout, time.Millisecond), maxDistancePeriods*p.cfg.ProbeInterval)
	r.deadline, r.address = p.now.Add(r.timeout), to.address
	p.relayed = append(p.relayed, r)
	p.updates.sendProbe(to, r.sequence)
}

// sendProbeReply sends the result of a relayed probe to the prober.
func (p *prober) sendProbeReply(r *relayedProbe, reply hearsayv1.ProbeReply) {
	d := p.open(r.prober)
	d.probeReply = reply
	d.probeReply.Target, d.probeReply.Sequence = r.subject, r.requestSequence
	d.envelope.ProbeReply = &d.probeReply
	p.post(d)
}

// forwardAck forwards the ack of a relayed probe to the prober. It reports whether the
// envelope answers a relayed probe.
func (p *prober) forwardAck(env *hearsayv1.Envelope) bool {
	i := slices.IndexFunc(p.relayed, func(r relayedProbe) bool { return r.sequence == env.Ack })
	if i >= 0 && env.Sender == p.relayed[i].subject {
		p.sendProbeReply(&p.relayed[i], hearsayv1.ProbeReply{
			Result: hearsayv1.ProbeResultAck, Generation: env.Generation, Incarnation: env.Incarnation,
		})
		p.relayed = slices.Delete(p.relayed, i, i+1)
	}
	return i >= 0
}

// expireRelayed sends a nack for each relayed probe without an answer in time
// (Lifeguard). If this node missed the deadline, it sends nothing.
func (p *prober) expireRelayed() {
	p.relayed = slices.DeleteFunc(p.relayed, func(r relayedProbe) bool {
		if p.now >= r.deadline && !isMissed(p.now, r.deadline, r.timeout) {
			p.sendProbeReply(&r, hearsayv1.ProbeReply{Result: hearsayv1.ProbeResultNack})
		}
		return p.now >= r.deadline
	})
}
