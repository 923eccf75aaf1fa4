package topic

import (
	"cmp"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// witness tells subscribers of generations that they may never list. A process without a state file takes its counter
// from one seed. If that seed has not heard of the previous process, both get the same counter, and a member that
// sees only the second cannot tell that there was a first. And reconciliation covers only live members, so a subscriber that
// was cut off during the whole life of a process never hears of it.
//
// The methods that do not lock the hub's mutex need it.
type witness struct {
	hub *hub
	// sightings is what this node gossips, and announced is the count up to which it has done so.
	sightings topicv1.Sightings
	announced uint64
	// pending has the sightings that wait for this node's turn, and passes the turns that it has let pass.
	pending []sighting
	passes  int
	// accounted has generations that need no further notice, the oldest first.
	accounted []sighting
	// arrivals counts the generations that have appeared.
	arrivals uint64
}

// sighting is one generation of the member with a key. Among many members, two can have the same generation.
type sighting struct {
	member     uint64
	generation hearsay.Generation
	// stage is its incarnation plus 1 as long as it may run, even if it was declared dead, and then stageOver.
	stage uint32
}

// stageOver is the stage of a generation that has been removed or replaced.
const stageOver = 0

// includes reports whether a sighting says all that another does.
func (s sighting) includes(other sighting) bool {
	return s.member == other.member && s.generation == other.generation && (s.stage == stageOver || s.stage == other.stage)
}

func (s sighting) encode() topicv1.Sighting {
	return topicv1.Sighting{Member: s.member, Generation: uint64(s.generation), Stage: s.stage}
}

func decodeSighting(s topicv1.Sighting) sighting {
	return sighting{s.Member, hearsay.Generation(s.Generation), s.Stage}
}

// isRunOf reports whether the sighting belongs to the process that has an ID and a generation.
func (s sighting) isRunOf(id string, g hearsay.Generation) bool {
	return g.SameRun(s.generation) && wire.Key(id) == s.member
}

// outlives reports whether the process may have run after the death that this node knows of. If it has returned and ended
// while this node was cut off, the view never changes.
func (s sighting) outlives(p *peer) bool {
	if !p.isMissing() || s.generation < p.generation {
		return false
	}
	return s.generation > p.generation || p.status != hearsay.StatusRemoved && (s.stage == stageOver || s.stage > p.incarnation+1)
}

// endOf returns the sighting that says that a peer's generation is over.
func endOf(p *peer) sighting { return sighting{wire.Key(p.id), p.generation, stageOver} }

// sightingOf returns a peer as the view shows it.
func sightingOf(p *peer) sighting {
	s := endOf(p)
	if p.status != hearsay.StatusRemoved {
		s.stage = p.incarnation + 1
	}
	return s
}

// noteArrival makes a peer recent for a while.
func (w *witness) noteArrival(p *peer) {
	w.arrivals++
	h, arrival := w.hub, w.arrivals
	p.arrival = arrival
	h.node.After(recentPeriods*h.period, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if p.arrival == arrival {
			p.arrival = 0
		}
	})
}

// noteRestart handles the end of a peer's generation. It reports only those that others can have missed.
func (w *witness) noteRestart(p *peer) {
	if p.status == hearsay.StatusUnknown {
		return
	}
	w.account(endOf(p))
	if p.isDoubtful() {
		w.report(endOf(p))
	}
}

// noteGone handles the death or removal of a peer.
func (w *witness) noteGone(p *peer) {
	if p.isDoubtful() {
		w.report(sightingOf(p))
	}
}

// recent returns the generations for a farewell, after which this node reports no restart.
func (w *witness) recent() (generations []topicv1.Sighting) {
	peers := slices.DeleteFunc(inOrder(w.hub.peers), func(p *peer) bool { return !p.isDoubtful() })
	slices.SortFunc(peers, func(a, b *peer) int { return cmp.Compare(a.arrival, b.arrival) })
	for _, p := range lastOf(peers, maxSightings) {
		generations = append(generations, sightingOf(p).encode())
	}
	return generations
}

// read checks the generations that a peer has newly reported.
func (w *witness) read(before, after *topicv1.Sightings) {
	before = cmp.Or(before, &topicv1.Sightings{})
	if after == nil || after.Count <= before.Count {
		return
	}
	added := after.Count - before.Count
	fresh := lastOf(after.Latest, int(min(added, maxSightings)))
	if w.hasMissed(fresh) || uint64(len(fresh)) < added {
		w.hub.noticeAll()
	}
}

// readFarewell checks the generations in a farewell. Most of them still run, so they get time to appear in the view.
func (w *witness) readFarewell(farewell *topicv1.Farewell) {
	h := w.hub
	if len(farewell.Recent) == 0 || len(h.inboxes) == 0 {
		return
	}
	h.node.After(arrivalPeriods*h.period, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if w.hasMissed(lastOf(farewell.Recent, maxSightings)) {
			h.noticeAll()
		}
	})
}

// hasMissed reports whether this node has missed one of some generations. Each counts once, because many peers may report it.
func (w *witness) hasMissed(generations []topicv1.Sighting) (hasMissed bool) {
	for _, reported := range generations {
		s := decodeSighting(reported)
		if w.account(s) && !w.isListed(s) {
			hasMissed = true
		}
	}
	return hasMissed
}

// account remembers a generation, and reports whether it is new.
func (w *witness) account(s sighting) (isNew bool) {
	if slices.ContainsFunc(w.accounted, func(known sighting) bool { return known.includes(s) }) {
		return false
	}
	w.accounted = lastOf(append(w.accounted, s), maxAccounted)
	return true
}

// isListed reports whether the view has shown how a sighted process ends, or is sure to.
func (w *witness) isListed(s sighting) bool {
	for _, p := range w.hub.peers {
		if s.isRunOf(p.id, p.generation) {
			return !s.outlives(p)
		}
	}
	return s.isRunOf(w.hub.node.ID(), w.hub.node.Generation())
}

// lastOf returns at most count items from the end of a list.
func lastOf[T any](list []T, count int) []T { return list[max(0, len(list)-count):] }
