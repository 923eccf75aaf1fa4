package membership

import (
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// greeter makes first contact with this node's future overlay peers. Over QUIC and TCP, and while many nodes start, a node gossips
// with only a few members. It computes which members these should be, its "neighbours" (peers.neighbours), but uses a neighbour as
// an overlay peer only after it has received a message from it. A "greeting" is a probe that invites such a message.
//
// Normally the greeter sends one greeting per gossip interval. Over connections each costs a handshake, and the handshakes of a mass
// start can saturate the hosts. So package pace can restrict the greeter in two ways:
//
//   - One at a time: it waits for the answer to each greeting, and pauses before the next.
//   - Only the seed: it greets nobody, and probes the busy seed to learn when that is no longer busy.
//
// Coordinator.Tick calls takeAnswerTime and step.
type greeter struct {
	base
	// updates sends the probes.
	updates *broadcaster
	// slotTurn, modulo the length of the array of neighbours, is the index of the neighbour to consider next.
	slotTurn int
	// nextAt is the earliest time of the next probe.
	nextAt Instant
	// pending is the neighbour whose answer is awaited while greetings go one at a time. Its key is 0 if there is none.
	pending destination
	// pendingSince is when that neighbour was first greeted.
	pendingSince Instant
	// pausedAt is when the pause before the next greeting began, or 0 outside a pause.
	pausedAt Instant
	// share is the length of that pause, as a random fraction (0.25 to 1) of pace.BetweenGreetings.
	share float64
}

// greetingPeriods is the number of probe intervals after which the greeter stops waiting for the pending neighbour.
const greetingPeriods = 5

// takeAnswerTime ends the wait for the pending neighbour if it has answered, or if waiting is no longer useful. It returns the
// neighbour's key (the hash of its ID), and the time that the answer took, which is 0 without an answer.
func (g *greeter) takeAnswerTime() (key uint64, took time.Duration) {
	key = g.pending.key
	if key == 0 {
		return 0, 0
	}
	switch e := g.livePeer(key); {
	case e != nil && e.IsHeard():
		took = g.now.Sub(g.pendingSince)
		g.endPending()
	case e == nil || g.pace.MayContact(pace.SeveralNewPeers) || g.pendingSince <= g.afterPeriods(-greetingPeriods):
		g.endPending()
	}
	return key, took
}

func (g *greeter) endPending() {
	g.pending = destination{}
	g.nextAt = g.pendingSince.Add(g.cfg.GossipInterval)
}

// step sends the probe that is due, and returns when it must be called again. busySeed is the seed that has last said that it is
// busy. isIncomplete is true if this node may not know all members yet.
func (g *greeter) step(busySeed destination, isIncomplete bool) Instant {
	if !g.pace.MayContact(pace.OthersThanSeed) {
		if g.now >= g.nextAt {
			g.send(busySeed, g.pace.Wait(pace.BetweenSeedQuestions, g.cfg.ProbeInterval))
		}
		return g.nextAt
	}
	oneAtATime := !g.pace.MayContact(pace.SeveralNewPeers)
	lacksOverlayPeers := g.peers.usesOverlay() && g.peers.neighbours.idealOverlay != g.peers.neighbours.actualOverlay
	wouldWasteHandshakes := oneAtATime && isIncomplete // further members will change who the neighbours are
	if !lacksOverlayPeers || wouldWasteHandshakes {
		g.pausedAt = 0
		return Never
	}
	if g.now < g.nextAt {
		return g.nextAt
	}
	if g.pending.key != 0 {
		g.send(g.pending, g.cfg.ProbeInterval) // the transport drops a message that waits too long for its handshake
		return g.nextAt
	}
	if oneAtATime {
		end := g.pauseEnd()
		if g.now < end {
			return end
		}
	}
	g.greetNext()
	return g.nextAt
}

// pauseEnd begins a pause unless one is running, and returns its end. The end is computed anew each time, so that the pause
// shortens when the load falls.
func (g *greeter) pauseEnd() Instant {
	if g.pausedAt == 0 {
		g.pausedAt = g.now
		g.share = 0.25 + 0.75*g.random.jitter.Float64()
	}
	return g.pausedAt.Add(time.Duration(g.share * float64(g.pace.Wait(pace.BetweenGreetings, 0))))
}

// greetNext greets the next neighbour from which this node has never received a message.
func (g *greeter) greetNext() {
	known := &g.peers.neighbours.idealOverlay
	g.nextAt = g.now.Add(g.cfg.GossipInterval)
	g.pausedAt = 0
	for range known {
		e := g.livePeer(known[g.slotTurn%len(known)].key)
		g.slotTurn++
		if to, ok := g.peers.route(e); ok && !e.IsHeard() {
			wait := g.cfg.GossipInterval
			if !g.pace.MayContact(pace.SeveralNewPeers) {
				g.pending = to
				g.pendingSince = g.now
				wait = g.cfg.ProbeInterval
			}
			g.send(to, wait)
			return
		}
	}
}

// send sends a probe, and allows the next probe after wait.
func (g *greeter) send(to destination, wait time.Duration) {
	g.nextAt = g.now.Add(wait)
	g.updates.sendProbe(to, g.random.sequence())
}

// noteEnvelope is called with the key of the sender of each message from a member. Any message from the busy seed says whether it is
// still busy, so the greeter puts off its own probe. The failure detector's probes then mostly make that probe unnecessary.
func (g *greeter) noteEnvelope(busySeed destination, sender uint64) {
	if !g.pace.MayContact(pace.OthersThanSeed) && sender == busySeed.key {
		g.nextAt = max(g.nextAt, g.now.Add(g.cfg.ProbeInterval*5/4))
	}
}

// noteGone is called when the transport has found a closed port, or another node, at an address. No answer will come from there.
func (g *greeter) noteGone(address netip.AddrPort) {
	if g.pending.address == address {
		g.endPending()
	}
}
