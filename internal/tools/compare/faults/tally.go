package main

import (
	"slices"
	"time"
)

// truth is what really happened in a run.
type truth struct {
	members  int
	impaired map[hostID]bool      // members that run, and are the target of a fault
	gone     map[hostID]time.Time // members that have crashed or left
	began    time.Time            // when the cluster had settled
	healed   time.Time            // when the fault ended, or zero
}

func (t truth) isGone(id hostID) bool { return !t.gone[id].IsZero() }

func (t truth) wasGone(id hostID, at time.Time) bool { return t.isGone(id) && !at.Before(t.gone[id]) }

func (t truth) isHealthy(id hostID) bool { return !t.isGone(id) && !t.impaired[id] }

// observers returns the healthy members. Only their views count.
func (t truth) observers() (healthy []hostID) {
	for id := range hostID(t.members) {
		if t.isHealthy(id) {
			healthy = append(healthy, id)
		}
	}
	return healthy
}

// tally compares a history with the truth.
type tally struct {
	// A drop lasts from the first view that drops a running member until all show it again.
	impairedDrops, healthyDrops int

	absence     time.Duration // for which the average view lacked running members, summed over these
	detection   time.Duration // from a crash or leave until the last view dropped the member
	recovery    time.Duration // from the end of the fault to the last change
	viewChanges int           // of the view that changed most often; changes at one instant count once
}

// tally evaluates a history that ends now.
func (t truth) tally(h *history) (result tally) {
	changes := slices.DeleteFunc(h.since(t.began), func(c change) bool { return !t.isHealthy(c.observer) })
	var ofRunning []change
	for _, c := range changes {
		if t.wasGone(c.subject, c.at) {
			result.detection = max(result.detection, c.at.Sub(t.gone[c.subject]))
		} else {
			ofRunning = append(ofRunning, c)
		}
		if !t.healed.IsZero() {
			result.recovery = max(0, c.at.Sub(t.healed))
		}
	}
	result.impairedDrops, result.healthyDrops = t.countDrops(ofRunning)
	result.absence = t.absence(ofRunning)
	result.viewChanges = mostViewChanges(changes)
	return result
}

func (t truth) countDrops(changes []change) (impaired, healthy int) {
	droppedBy := map[hostID][]hostID{}
	for _, c := range changes {
		observers := droppedBy[c.subject]
		if c.isShown {
			droppedBy[c.subject] = slices.DeleteFunc(observers, func(id hostID) bool { return id == c.observer })
			continue
		}
		droppedBy[c.subject] = append(observers, c.observer)
		switch {
		case len(observers) > 0: // the same drop reaches another view
		case t.impaired[c.subject]:
			impaired++
		default:
			healthy++
		}
	}
	return impaired, healthy
}

func (t truth) absence(changes []change) (total time.Duration) {
	droppedAt := map[sight]time.Time{}
	for _, c := range changes {
		if !c.isShown {
			droppedAt[c.sight] = c.at
		} else if begin, ok := droppedAt[c.sight]; ok {
			total += c.at.Sub(begin)
			delete(droppedAt, c.sight)
		}
	}
	for s, begin := range droppedAt {
		if t.isGone(s.subject) {
			total += t.gone[s.subject].Sub(begin)
		} else {
			total += time.Since(begin)
		}
	}
	return total / time.Duration(len(t.observers()))
}

func mostViewChanges(changes []change) (most int) {
	counts, last := map[hostID]int{}, map[hostID]time.Time{}
	for _, c := range changes {
		if !c.at.Equal(last[c.observer]) {
			last[c.observer] = c.at
			counts[c.observer]++
			most = max(most, counts[c.observer])
		}
	}
	return most
}
