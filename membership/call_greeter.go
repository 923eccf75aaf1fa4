package membership

import (
	"maps"
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// callGreeter sends the probes that replace the messages of calls while a member is silent or has never been heard.
type callGreeter struct {
	base
	// caller is nil before the first call.
	caller *calls.Caller
	// greetingSequence is the sequence of all greetings, and witnessing that of all requests for indirect probes. greeted has
	// the time of the last greeting to each address.
	greetingSequence, indirectSequence uint32
	greeted                            map[netip.AddrPort]Instant
}

// start prepares for the greetings of a caller.
func (g *callGreeter) start(caller *calls.Caller) {
	g.caller, g.greeted = caller, make(map[netip.AddrPort]Instant)
	g.greetingSequence, g.indirectSequence = g.random.sequence(), g.random.sequence()
}

// greet greets a member on its route, and looks for another route if the member is silent.
func (g *callGreeter) greet(e *records.Entry, to destination, asksOthers bool) {
	g.send(to)
	if g.table.IsDoubted(e) { // its first greeting follows no silence
		g.peers.routes.noteQuestion(to.key)
	} else {
		g.peers.routes.check(e)
	}
	if asksOthers {
		g.askOthers(e)
	}
}

// noteNewRoute greets a member on its new route if calls wait for it. That also makes the member check the route of its answers.
func (g *callGreeter) noteNewRoute(e *records.Entry) {
	if g.caller != nil && g.caller.Awaits(processOf(e)) {
		g.send(g.peers.addressOf(e))
	}
}

func (g *callGreeter) send(to destination) {
	d := g.open(to)
	d.envelope.Probe, d.envelope.Sequence = to.key, g.greetingSequence
	d.envelope.App = append(d.messages, hearsayv1.AppMessage{})
	g.greeted[to.address] = g.now
	g.post(d)
}

// handleAck handles the ack of a greeting.
func (g *callGreeter) handleAck(from *sender) {
	if env := from.envelope; env.Ack == g.greetingSequence {
		g.caller.Greeted(calls.Process{Key: env.Sender, Nonce: env.Generation}, hasFlag(from, hearsayv1.EnvelopeFlagCalls))
	}
}

// handleProbeReply reports whether a reply is for an indirect probe of askOthers.
func (g *callGreeter) handleProbeReply(from *sender) bool {
	reply := from.envelope.ProbeReply
	if g.caller == nil || reply.Sequence != g.indirectSequence {
		return false
	}
	if from.isCurrent && reply.Result == hearsayv1.ProbeResultAck {
		g.caller.Witnessed(g.now, calls.Process{Key: reply.Target, Nonce: reply.Generation})
	}
	return true
}

// greetingHelpers is the number of members that askOthers asks.
const greetingHelpers = 2

// askOthers asks for indirect probes of a member that answers no greeting. The result is no evidence for the detector.
func (g *callGreeter) askOthers(e *records.Entry) {
	if !e.Live() || e.Accused() || !g.pace.MayContact(pace.ExtraPeer) {
		return
	}
	for _, helper := range g.peers.pickPeers(greetingHelpers, func(helper *records.Entry) bool { return !g.peers.canHelp(helper, e) }) {
		d := g.open(g.peers.addressOf(helper))
		d.setProbeRequest(e.Subject(), g.indirectSequence, g.cfg.ProbeInterval/2)
		g.post(d)
	}
}

// explains reports whether a notice is probably about calls. Greetings to a crashed member expire in the queue of
// a connection several times in each period, and each notice would void the probes of that member.
func (g *callGreeter) explains(in *Inbound) bool {
	_, isGreeted := g.greeted[in.Source]
	return isGreeted && in.Notice == NoticeExpired
}

// sweep runs once per period.
func (g *callGreeter) sweep() {
	maps.DeleteFunc(g.greeted, func(_ netip.AddrPort, at Instant) bool { return at < g.afterPeriods(-2) })
}
