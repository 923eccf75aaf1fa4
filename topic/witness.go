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
// sees only the second cannot tell that there was a first. And members compare only their live members, so one that was cut off
// during the whole life of a process never hears of it.
//
// The methods that do not lock the hub's mutex need it.
type witness struct {
	hub *hub
	// sightings is what this node gossips, and announced is the count up to which it has done so.
	sightings topicv1.Sightings
	announced uint64
	// accounted has generations that need no further notice, the oldest first.
	accounted []sighting
	// arrivals counts the generations that have appeared.
	arrivals uint64
}

// sighting is one generation of the member with a key. Among many members, two can have the same generation.
type sighting struct {
	member     uint64
	generation hearsay.Generation
	// death is 0, unless the generation was reported as dead. It may then still publish, so that its next death, or its
	// replacement, needs another notice.
	death uint32
}

// includes reports whether a sighting says all that another does.
func (s sighting) includes(other sighting) bool {
	return s.member == other.member && s.generation == other.generation && (s.death == 0 || s.death == other.death)
}

func (s sighting) encode() topicv1.Sighting {
	return topicv1.Sighting{Member: s.member, Generation: uint64(s.generation), Death: s.death}
}

// isRunOf reports whether the sighting belongs to the process that has an ID and a generation.
func (s sighting) isRunOf(id string, g hearsay.Generation) bool {
	return g.SameRun(s.generation) && wire.Key(id) == s.member
}

func sightingOf(p *peer) sighting { return sighting{member: wire.Key(p.id), generation: p.generation} }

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

// noteRestart handles the end of a peer's generation. It reports only those that others can have missed, because
// every member would write its state for each restart otherwise.
func (w *witness) noteRestart(p *peer) {
	if p.status == hearsay.StatusUnknown {
		return
	}
	w.account(sightingOf(p))
	if p.isDoubtful() {
		w.report(sightingOf(p))
	}
}

// noteDeath handles the death of a peer that this node has listed as live. Those that a joining node learns of are old.
func (w *witness) noteDeath(p *peer) {
	if p.isDoubtful() {
		s := sightingOf(p)
		s.death = p.incarnation + 1
		w.report(s)
	}
}

// noteRemoval handles a peer that has left, or that an operator has removed.
func (w *witness) noteRemoval(p *peer) {
	if p.isDoubtful() && !p.hasLeftInOrder() {
		w.report(sightingOf(p))
	}
}

// report adds a sighting, which the next tick gossips.
func (w *witness) report(s sighting) {
	w.sightings.Count++
	w.sightings.Latest = lastOf(append(w.sightings.Latest, s.encode()), maxSightings)
	w.hub.wake()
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

// announce gossips the sightings if there are new ones.
func (w *witness) announce() error {
	h := w.hub
	h.writing.Lock()
	defer h.writing.Unlock()
	h.mu.Lock()
	sightings, isDue := w.sightings, w.announced < w.sightings.Count
	h.mu.Unlock()
	if !isDue {
		return nil
	}
	err := h.SetSightings(&sightings)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.reportUnannounced("Subscribers", err)
		return err
	}
	w.announced = sightings.Count
	return nil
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
		s := sighting{reported.Member, hearsay.Generation(reported.Generation), reported.Death}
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

// isListed reports whether a generation belongs to the latest process of its member. The view then shows how that ends.
func (w *witness) isListed(s sighting) bool {
	for _, p := range w.hub.peers {
		if s.isRunOf(p.id, p.generation) {
			return true
		}
	}
	return s.isRunOf(w.hub.node.ID(), w.hub.node.Generation())
}

// lastOf returns at most count items from the end of a list.
func lastOf[T any](list []T, count int) []T { return list[max(0, len(list)-count):] }
