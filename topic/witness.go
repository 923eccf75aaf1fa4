package topic

import (
	"cmp"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// witness tells subscribers of generations that they may never list. A process without a state file takes its counter
// from one seed. If that seed has not heard of the previous process, both get the same counter, and a member that
// sees only the second cannot tell that there was a first.
//
// The methods that do not lock the hub's mutex need it.
type witness struct {
	hub *hub
	// sightings is what this node gossips, and announced is the count up to which it has done so.
	sightings topicv1.Sightings
	announced uint64
	// accounted has generations that need no further notice, the oldest first.
	accounted []hearsay.Generation
	// arrivals counts the generations that have appeared.
	arrivals uint64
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

// noteRestart handles the end of a peer's generation. It reports only those that others can have missed, because
// every member would write its state for each restart otherwise.
func (w *witness) noteRestart(p *peer) {
	if p.status == hearsay.StatusUnknown {
		return
	}
	w.account(p.generation)
	if p.isDoubtful() {
		w.sightings.Count++
		w.sightings.Latest = lastOf(append(w.sightings.Latest, uint64(p.generation)), maxSightings)
		w.hub.wake()
	}
}

// recent returns the generations for a farewell, after which this node reports no restart.
func (w *witness) recent() (generations []uint64) {
	peers := slices.DeleteFunc(inOrder(w.hub.peers), func(p *peer) bool { return !p.isDoubtful() })
	slices.SortFunc(peers, func(a, b *peer) int { return cmp.Compare(a.arrival, b.arrival) })
	for _, p := range lastOf(peers, maxSightings) {
		generations = append(generations, uint64(p.generation))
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

// hasMissed reports whether this node has never listed one of some generations. Each counts once, because many peers
// may report it.
func (w *witness) hasMissed(generations []uint64) (hasMissed bool) {
	for _, number := range generations {
		if g := hearsay.Generation(number); w.account(g) && !w.isListed(g) {
			hasMissed = true
		}
	}
	return hasMissed
}

// account remembers a generation, and reports whether it is new.
func (w *witness) account(g hearsay.Generation) (isNew bool) {
	if slices.Contains(w.accounted, g) {
		return false
	}
	w.accounted = lastOf(append(w.accounted, g), maxAccounted)
	return true
}

// isListed reports whether a generation belongs to the latest process of a member. The view then shows how that ends.
func (w *witness) isListed(g hearsay.Generation) bool {
	for _, p := range w.hub.peers {
		if p.generation.SameRun(g) {
			return true
		}
	}
	return w.hub.node.Generation().SameRun(g)
}

// lastOf returns at most count items from the end of a list.
func lastOf[T any](list []T, count int) []T { return list[max(0, len(list)-count):] }
