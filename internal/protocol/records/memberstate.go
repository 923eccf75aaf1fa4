package records

import (
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/state"
)

// maxStateBytes limits the replicated state that a table stores for one member. It is twice
// the largest budget, because the table can hold old and new writes at the same time.
const maxStateBytes = 2 * bounds.MaxStateBudget

// DefaultStateMemory is the default of TableConfig.StateMemory.
const DefaultStateMemory = 256 << 20

// storeOverhead is about the memory of a store without contents.
const storeOverhead = 1 << 10

// State returns the stored replicated state of the node, or nil if there is none. Callers
// must not change it.
func (e *Entry) State() *state.Store { return e.state }

// StateVersion returns the greatest known count of the node's writes of replicated state.
func (e *Entry) StateVersion() uint64 { return e.stateVersion }

// ContiguousVersion returns the state version up to which the table holds every write of
// the node.
func (e *Entry) ContiguousVersion() uint64 {
	if e.state == nil {
		return 0
	}
	return e.state.ContiguousVersion()
}

// HasStateGap reports whether the node is live and the table holds its state only in part.
func (e *Entry) HasStateGap() bool { return e.Live() && e.ContiguousVersion() < e.stateVersion }

// HasSeenState reports whether the table holds the state of the node, apart from writes that came after it had all. A node that stops
// often leaves such writes behind.
func (e *Entry) HasSeenState() bool {
	hasHadAll := e.state != nil && e.hasHadWholeState
	return hasHadAll || e.ContiguousVersion() >= e.stateVersion
}

// stateRoom returns how many bytes the state of another node may take. Half of
// TableConfig.StateMemory is reserved for nodes that have sent an envelope. A member can
// therefore not use up the memory with the state of nodes that it has invented.
func (t *Table) stateRoom(e *Entry) int {
	limit := t.cfg.StateMemory
	if !e.isHeard {
		limit /= 2
	}
	free := limit - storeOverhead - (t.stateBytes - int(e.stateBytes))
	return min(maxStateBytes, free-free/8)
}

// StateMemory returns the memory for the replicated state of all other nodes.
func (t *Table) StateMemory() int { return t.stateBytes + t.aside.bytes }

// ApplyState applies a delta of another node's state in its current generation. It appends
// the changed contents to out.
func (t *Table) ApplyState(e *Entry, d *state.Delta, out []state.Change) ([]state.Change, state.Result) {
	room, result := t.stateRoom(e), state.Result{Refused: len(d.Changes), ExceedsLimit: true}
	if e.state == nil && room > 0 {
		e.state = state.NewStore(state.Config{Owner: e.key, Generation: uint64(e.generation)})
		e.hasHadWholeState = false
	}
	if e.state != nil && e.state.Bytes() > AsideBytes && e.state.Restarts(d) {
		t.aside.set(e.key, e.state.Clone(), t.cfg.StateMemory-t.stateBytes)
	}
	latest := max(d.To, d.LatestVersion)
	// Without room, the store must not remember further gaps.
	if e.state != nil && (room > 0 || d.From <= e.state.ContiguousVersion()) {
		e.state.SetLimit(room)
		out, result = e.state.Apply(d, out)
		latest = max(latest, e.state.LatestVersion())
	}
	t.UpdateStateVersion(e, latest)
	e.hasHadWholeState = e.HasSeenState()
	return out, result
}

// SetOwnState makes s the state of the table's own node.
func (t *Table) SetOwnState(s *state.Store) { t.self.state = s }

// UpdateStateVersion must be called after each change of a stored state. It updates the
// digest, which contains the contiguous version and the hash of the state. It also raises
// the state version to the given one, if that is greater.
func (t *Table) UpdateStateVersion(e *Entry, version uint64) {
	t.countState(e)
	fingerprint := t.fingerprintOf(e)
	version = max(version, e.stateVersion, e.ContiguousVersion())
	if version == e.stateVersion && (!e.Live() || fingerprint == t.digest.fingerprint(e)) {
		return
	}
	e.stateVersion = version
	if e.Live() {
		t.digest.update(e, fingerprint)
	}
	t.MarkChanged(e)
}

// countState updates the memory for the state of a node.
func (t *Table) countState(e *Entry) {
	bytes := 0
	if e.state != nil && e != t.self {
		bytes = e.state.Bytes()
		bytes += storeOverhead + e.state.GapBytes() + bytes/7 // large allocations are rounded up by up to an eighth
	}
	t.stateBytes += bytes - int(e.stateBytes)
	e.stateBytes = uint32(bytes)
}

func (t *Table) dropState(e *Entry) {
	e.state = nil
	t.countState(e)
	t.droppedStates = append(t.droppedStates, DroppedState{ID: e.id})
}

// DroppedState is a node whose stored state of a generation is void.
type DroppedState struct {
	ID string
	// Next is the generation in which the state goes on, or 0. IsUnchanged: its contents are the same.
	Next        Generation
	IsUnchanged bool
}

// maxKeptDropped is the largest number of DroppedStates whose memory is reused.
const maxKeptDropped = 256

// TakeDroppedState returns the nodes whose stored state has become void since the last call. The
// slice is valid until the next change of the table.
func (t *Table) TakeDroppedState() []DroppedState {
	dropped := t.droppedStates
	t.droppedStates = dropped[:0]
	if cap(dropped) > maxKeptDropped {
		t.droppedStates = nil
	}
	return dropped
}
