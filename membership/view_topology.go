package membership

import (
	"maps"
	"slices"
)

// topologyFeed produces the TopologyUpdated events. Users may want these less often than views (Config.TopologyInterval),
// so the feed collects the IDs of changed members over several views, and then reports the net difference from the last
// event. viewPublisher.publishMember adds the IDs, and viewPublisher.publish calls publishTopology.
type topologyFeed struct {
	// view is the view of the last event.
	view *View
	// changed has the IDs of the members that may have changed since the last event.
	changed map[string]bool
	// isStarted is true once an event was emitted. The first event is marked as Full.
	isStarted bool
	// hasNewQuarantines is true while the last event does not list the current quarantines.
	hasNewQuarantines bool
	// nextAt is the end of the topology interval that began with the last event.
	nextAt Instant
}

// hasEmittedAll reports whether no member differs from the last event.
func (f *topologyFeed) hasEmittedAll() bool { return len(f.changed) == 0 }

// lacks reports whether the members or the freshness of a view differ from the last event.
func (f *topologyFeed) lacks(view *View) bool {
	return !f.hasEmittedAll() || f.view.Freshness != view.Freshness
}

// hasShown reports whether the events emitted so far cover all changes of members up to the given view.
func (f *topologyFeed) hasShown(view *View) bool {
	return f.hasEmittedAll() || f.view.Version >= view.Version
}

// update returns the event for the changes from the last event to a view, and makes that view the base of the next event.
func (f *topologyFeed) update(view *View, quarantined []string) TopologyUpdated {
	update := TopologyUpdated{View: view, Full: !f.isStarted, Quarantined: quarantined}
	for _, id := range slices.Sorted(maps.Keys(f.changed)) {
		now, _ := view.Get(id)
		last, _ := f.view.Get(id)
		if now.Equal(last) {
			continue
		}
		now.ID = id
		update.Changed = append(update.Changed, now)
		switch {
		case now.Status.Live() && !last.Status.Live():
			update.Joined = append(update.Joined, now)
		case now.Status.Live() && now.Generation != last.Generation:
			update.Restarted = append(update.Restarted, now)
		case now.Status == StatusDead && last.Status != StatusDead:
			update.Dead = append(update.Dead, now)
		case now.Status == StatusRemoved && last.Status != StatusRemoved, now.Status == StatusUnknown && last.Status.Live():
			update.Left = append(update.Left, now)
		}
	}
	f.view = view
	f.isStarted = true
	f.hasNewQuarantines = false
	f.changed = make(map[string]bool) // clear would keep the memory of a large map
	return update
}

// publishTopology emits the topology event if it is due. It returns the time of the next
// call.
func (v *viewPublisher) publishTopology() Instant {
	// Without a longer interval of its own, the event comes with the view.
	isWithView := v.topology.lacks(v.view) && v.cfg.TopologyInterval <= v.cfg.GossipInterval
	if v.now < v.topology.nextAt && !isWithView && v.stage != stageStopped {
		return v.topology.nextAt
	}
	v.topology.nextAt = v.now.Add(v.cfg.TopologyInterval)
	update := v.topology.update(v.view, v.quarantine.names(v.table))
	if update.Full && len(update.Changed)+len(update.Quarantined) == 0 {
		v.topology.isStarted = false // skip an empty first event, so that the next event is Full
	} else {
		v.emit(update)
	}
	return Never
}
