package membership

import (
	"maps"
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// callGreeter tests whether the receiver of a call is there. While a member is silent or has never been heard from, calls.Caller
// holds back its messages, and asks the callRelay to send greetings instead. A greeting is a small probe with an empty
// AppMessage.
//
// Greetings only inform the caller. A missing ack is no evidence for the failure detector.
type callGreeter struct {
	base
	// caller gets the results. It is nil, and the fields below are zero, until the first call of this node.
	caller *calls.Caller
	// greetingSequence is the random sequence number that all greetings share, and by which their acks are recognised.
	greetingSequence uint32
	// indirectSequence is the random sequence number that all requests of askOthers share.
	indirectSequence uint32
	// greeted has the time of the last greeting to each address, for about two probe intervals: see explains.
	greeted map[netip.AddrPort]Instant
}

// start prepares for the greetings of a caller.
func (g *callGreeter) start(caller *calls.Caller) {
	g.caller = caller
	g.greeted = make(map[netip.AddrPort]Instant)
	g.greetingSequence = g.random.sequence()
	g.indirectSequence = g.random.sequence()
}

// greet sends a member a greeting, and tries its other networks if it has been silent. With asksOthers, it also has other members
// probe it.
func (g *callGreeter) greet(e *records.Entry, to destination, asksOthers bool) {
	g.send(to)
	if !g.table.IsTrusted(e) { // try other networks only if this greeting has to be repeated
		g.peers.routes.noteQuestion(to.key)
	} else {
		g.peers.routes.check(e)
	}
	if asksOthers {
		g.askOthers(e)
	}
}

// noteNewRoute handles a switch to another network for a member. If calls wait for the member, it is greeted there at once. That
// also makes the member check the network of its responses (routeCheck.noteGreeting).
func (g *callGreeter) noteNewRoute(e *records.Entry) {
	if g.caller != nil && g.caller.Awaits(processOf(e)) {
		g.send(g.peers.addressOf(e))
	}
}

func (g *callGreeter) send(to destination) {
	d := g.openProbe(to, g.greetingSequence)
	d.envelope.App = append(d.messages, hearsayv1.AppMessage{})
	g.greeted[to.address] = g.now
	g.post(d)
}

// handleAck handles any ack, and passes the ack of a greeting on to the caller.
func (g *callGreeter) handleAck(from *sender) {
	if env := from.envelope; env.Ack == g.greetingSequence {
		g.caller.Greeted(calls.Process{Key: env.Sender, Nonce: env.Generation})
	}
}

// handleProbeReply reports whether a reply belongs to askOthers. If the helper has reached the member, it tells the caller.
func (g *callGreeter) handleProbeReply(from *sender) bool {
	reply := from.envelope.ProbeReply
	if g.caller == nil || reply.Sequence != g.indirectSequence {
		return false
	}
	if from.isKnownProcess && reply.Result == hearsayv1.ProbeResultAck {
		g.caller.Witnessed(g.now, calls.Process{Key: reply.Target, Nonce: reply.Generation})
	}
	return true
}

// greetingHelpers is the number of members that askOthers asks.
const greetingHelpers = 2

// askOthers asks some members, the helpers, to probe a member that acknowledges no greeting. If they reach it, the caller
// can report that only the link between the two nodes is broken.
func (g *callGreeter) askOthers(e *records.Entry) {
	// An accused (suspected) member is being probed already. pace forbids extra contacts while many nodes start at once.
	if !e.Live() || e.Accused() || !g.pace.MayContact(pace.ExtraPeer) {
		return
	}
	cannotHelp := func(helper *records.Entry) bool { return !g.peers.canHelp(helper, e) }
	for _, helper := range g.peers.pickPeers(greetingHelpers, cannotHelp) {
		d := g.newEnvelope(g.peers.addressOf(helper))
		d.setProbeRequest(e.Subject(), g.indirectSequence, g.cfg.ProbeInterval/2)
		g.post(d)
	}
}

// explains reports whether the transport's notice of an expired datagram is probably about a greeting, so that the prober
// must not get it. The prober discards its probe after such a notice. Greetings to a crashed member expire several times in
// each probe interval while they wait for a connection, so the crash would never be detected.
func (g *callGreeter) explains(in *Inbound) bool {
	_, isGreeted := g.greeted[in.Source]
	return isGreeted && in.Notice == NoticeExpired
}

// sweep forgets old greetings. It runs once in each probe interval.
func (g *callGreeter) sweep() {
	maps.DeleteFunc(g.greeted, func(_ netip.AddrPort, at Instant) bool { return at < g.afterPeriods(-2) })
}
