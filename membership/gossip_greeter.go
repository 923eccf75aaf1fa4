package membership

import (
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// greeter greets the neighbours that this node has not heard. An answer makes a neighbour a partner.
//
// Over connections, each greeting costs a handshake, and those of a crowd can keep its hosts busy for many seconds.
// A node of a crowd therefore has one open greeting, and pauses before each.
type greeter struct {
	base
	updates *broadcaster
	// places counts the places on the rings that the greeter has passed. The next probe is due at nextAt.
	places int
	nextAt Instant
	// open is the neighbour whose answer a node of a crowd awaits since openedAt.
	open     destination
	openedAt Instant
	// The pause before the next greeting began at pausedAt, or that is 0. It lasts a random share of the pace's wait.
	pausedAt Instant
	share    float64
}

// greetingPeriods is how long a node of a crowd repeats a greeting.
const greetingPeriods = 5

// takeAnswerTime ends the open greeting if that is due. It returns the neighbour, and the time that its answer has
// taken, or 0.
func (g *greeter) takeAnswerTime() (key uint64, took time.Duration) {
	key = g.open.key
	if key == 0 {
		return 0, 0
	}
	switch e := g.member(key); {
	case e != nil && e.IsHeard():
		took = g.now.Sub(g.openedAt)
		g.close()
	case e == nil || g.pace.MayContact(pace.SeveralNewPeers) || g.openedAt <= g.afterPeriods(-greetingPeriods):
		g.close()
	}
	return key, took
}

func (g *greeter) close() { g.open, g.nextAt = destination{}, g.openedAt.Add(g.cfg.GossipInterval) }

// step sends the greeting that is due, and returns the time of the next call. A node of a crowd greets nobody while
// its table is incomplete: its neighbours would be the wrong ones.
func (g *greeter) step(busySeed destination, isIncomplete bool) Instant {
	n := &g.peers.neighbours
	onlySeed, oneAtATime := !g.pace.MayContact(pace.OthersThanSeed), !g.pace.MayContact(pace.SeveralNewPeers)
	switch {
	case !onlySeed && (!g.peers.usesOverlay() || n.known == n.heard || oneAtATime && isIncomplete):
		g.pausedAt = 0
		return Never
	case g.now < g.nextAt:
	case onlySeed:
		g.send(busySeed, g.pace.Wait(pace.BetweenSeedQuestions, g.cfg.ProbeInterval)) // to learn whether it is still busy
	case g.open.key != 0:
		g.send(g.open, g.cfg.ProbeInterval) // the last one has expired during the handshake
	case oneAtATime && g.now < g.pauseEnd():
		return g.pauseEnd()
	default:
		g.greetNext()
	}
	return g.nextAt
}

// pauseEnd begins a pause unless there is one, and returns its end. That comes nearer when answers get quicker.
func (g *greeter) pauseEnd() Instant {
	if g.pausedAt == 0 {
		g.pausedAt, g.share = g.now, 0.25+0.75*g.random.jitter.Float64()
	}
	return g.pausedAt.Add(time.Duration(g.share * float64(g.pace.Wait(pace.BetweenGreetings, 0))))
}

// greetNext greets the next neighbour that this node has not heard.
func (g *greeter) greetNext() {
	known := &g.peers.neighbours.known
	g.nextAt, g.pausedAt = g.now.Add(g.cfg.GossipInterval), 0
	for range known {
		e := g.member(known[g.places%len(known)].key)
		g.places++
		if to, ok := g.peers.route(e); ok && !e.IsHeard() {
			gap := g.cfg.GossipInterval
			if !g.pace.MayContact(pace.SeveralNewPeers) {
				g.open, g.openedAt, gap = to, g.now, g.cfg.ProbeInterval
			}
			g.send(to, gap)
			return
		}
	}
}

// send sends a probe, and sets the time until the next one.
func (g *greeter) send(to destination, gap time.Duration) {
	g.nextAt = g.now.Add(gap)
	g.updates.sendProbe(to, g.random.sequence())
}

// noteEnvelope puts off the next question to a busy seed that has just said so. Regular probes mostly ask it anyway.
func (g *greeter) noteEnvelope(busySeed destination, sender uint64) {
	if !g.pace.MayContact(pace.OthersThanSeed) && sender == busySeed.key {
		g.nextAt = max(g.nextAt, g.now.Add(g.cfg.ProbeInterval*5/4))
	}
}

// noteGone ends the wait for a neighbour that is not at its address.
func (g *greeter) noteGone(address netip.AddrPort) {
	if g.open.address == address {
		g.close()
	}
}
