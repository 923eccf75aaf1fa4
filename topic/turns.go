package topic

import "slices"

// Usually all members make the same sighting. If each gossiped it, the traffic would grow with the square of their number.
// So they take turns at random, and drop what enough others have reported.

// report queues a sighting for this node's turn.
func (w *witness) report(s sighting) {
	w.pending = append(w.pending, s)
	w.hub.wake()
}

// takeTurn adds the pending sightings to those that this node gossips, or leaves them for the next tick.
func (w *witness) takeTurn() {
	if len(w.pending) == 0 {
		return
	}
	witnesses, reports := w.countReports()
	w.pending = slices.DeleteFunc(w.pending, func(s sighting) bool { return reports[s] >= enoughReports })
	places := firstReporters << (2 * w.passes)
	if len(w.pending) > 0 && !w.hub.isClosed && witnesses > places && w.hub.rand.IntN(witnesses) >= places {
		w.passes++
		w.hub.wake()
		return
	}
	for _, s := range w.pending {
		w.sightings.Count++
		w.sightings.Latest = lastOf(append(w.sightings.Latest, s.encode()), maxSightings)
	}
	w.pending, w.passes = nil, 0
}

// countReports returns the number of peers that use topics and stay, and how many of them gossip each sighting.
func (w *witness) countReports() (witnesses int, reports map[sighting]int) {
	reports = map[sighting]int{}
	for _, p := range w.hub.peers { // the order does not matter
		if !p.usesTopics || !p.status.Live() || p.hasFinished {
			continue
		}
		witnesses++
		if p.state.Sightings != nil {
			for _, s := range lastOf(p.state.Sightings.Latest, maxSightings) {
				reports[decodeSighting(s)]++
			}
		}
	}
	return witnesses, reports
}

// announce gossips the sightings if there are new ones.
func (w *witness) announce() error {
	h := w.hub
	h.writing.Lock()
	defer h.writing.Unlock()
	h.mu.Lock()
	w.takeTurn()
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
