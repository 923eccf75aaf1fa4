package records

import (
	"maps"
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay/state"
)

// AsideBytes is the size from which the state of a node is set aside before a greater GC version makes it
// void. The node publishes smaller state again if others hold false versions of it.
const AsideBytes = 16 << 10

// beginState moves the stored state of a node to its new generation, if that belongs to the same run.
// The versions go on, so nodes that have the state need no transfer. Otherwise the state is void.
//
// A false record can end a run, or claim that its state is shorter. The state is therefore set aside
// until the node answers with its next generation.
func (t *Table) beginState(e *Entry) {
	previous, aside := e.state, t.aside.byKey[e.key].state
	if previous == nil && aside == nil {
		return
	}
	best := previous
	if usable(e, aside) > usable(e, previous) {
		best = aside
	}
	isKept := aside == nil || previous != nil && previous.Bytes() > AsideBytes
	e.state = best
	switch {
	case e == t.self:
		e.state = nil
	case usable(e, best) == 0:
		e.state = nil
		if isKept {
			t.aside.set(e.key, previous, t.cfg.StateMemory-t.stateBytes)
		}
	case best.Exceeds(e.stateVersion):
		e.state = best.Clone() // without the versions that may be false
		if best == previous && isKept {
			t.aside.set(e.key, previous, t.cfg.StateMemory-t.stateBytes)
		}
	case best == aside:
		t.aside.set(e.key, nil, 0)
	}
	dropped := DroppedState{ID: e.id}
	if e.state != nil {
		dropped.Next, dropped.IsUnchanged = e.generation, e.state == previous && !previous.Exceeds(e.stateVersion)
		e.state.Continue(uint64(e.generation), e.stateVersion)
	}
	t.countState(e)
	t.droppedStates = append(t.droppedStates, dropped)
}

// usable rates state of an earlier generation by how much of it can go on in the present one. It is 0
// for state of another run. State without false versions is better than equal state with them.
func usable(e *Entry, s *state.Store) uint64 {
	if s == nil || !e.generation.SameRun(Generation(s.Generation())) || s.GCVersion() > e.stateVersion {
		return 0
	}
	rating := 2 + 2*min(s.ContiguousVersion(), e.stateVersion, math.MaxUint64/4)
	if s.Exceeds(e.stateVersion) {
		rating--
	}
	return rating
}

// asideStates is state of nodes that a message of another one has made void, perhaps a false one.
type asideStates struct {
	byKey map[uint64]asideState
	bytes int
}

type asideState struct {
	state *state.Store
	// until is the time from which the state is not needed. 0: expire sets it.
	until Instant
}

// set replaces the state that is set aside for a node, by none if s is nil or there is no room for it.
func (a *asideStates) set(key uint64, s *state.Store, room int) {
	if before := a.byKey[key]; before.state != nil {
		a.bytes -= before.state.Bytes()
		delete(a.byKey, key)
	}
	if s != nil && a.bytes+s.Bytes() <= room {
		a.bytes += s.Bytes()
		a.byKey[key] = asideState{state: s}
	}
}

// keepAsideFactor multiplies TableConfig.KeepAheadFor for state that is set aside.
const keepAsideFactor = 6

// expire removes state after a duration, and all of it if it exceeds the room.
func (a *asideStates) expire(now Instant, keepFor time.Duration, room int) {
	isFull, before := a.bytes > room, len(a.byKey)
	for key, s := range a.byKey { // the order leaves no trace
		switch {
		case isFull, s.until != 0 && now >= s.until:
			a.set(key, nil, 0)
		case s.until == 0:
			s.until = now.Add(keepFor)
			a.byKey[key] = s
		}
	}
	if len(a.byKey) < before/2 {
		a.byKey = maps.Collect(maps.All(a.byKey)) // a map keeps the memory of a burst
	}
}
