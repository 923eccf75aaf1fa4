package membership

import (
	"errors"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// WriteState writes the node's own member state and broadcasts the changes. A node
// that has not joined yet broadcasts them when it has. WriteState returns the errors of
// package state, ErrStopped or ErrObserver. After an error, no change was made.
func (c *Coordinator) WriteState(now Instant, changes []state.Change) error {
	c.begin(now)
	if c.stage == stageStopped {
		return ErrStopped
	}
	if c.cfg.Observer && len(changes) > 0 {
		return ErrObserver
	}
	err := c.writeOwn(changes)
	if err == nil && c.cfg.StartsUnhealthy && hasHealth(changes) && healthIn(c.state.own) != HealthUnhealthy {
		cfg := c.cfg
		cfg.StartsUnhealthy, cfg.keepsFeatures = false, true
		return c.reconfigure(now, cfg)
	}
	return err
}

// writeOwn writes the node's own state, in a new generation if its versions are exhausted.
func (c *Coordinator) writeOwn(changes []state.Change) error {
	err := c.state.write(changes)
	if errors.Is(err, state.ErrExhausted) && c.own.renew(0) {
		err = c.state.write(changes)
	}
	return err
}

// concernsView reports whether a change is one of the health or the service list.
func concernsView(ch state.Change) bool {
	return ch.Slot == healthSlot || ch.Slot == records.ServiceListSlot
}

// hasHealth reports whether changes set or remove the health.
func hasHealth(changes []state.Change) bool {
	return slices.ContainsFunc(changes, func(ch state.Change) bool { return ch.Slot == healthSlot })
}

// OwnState returns the node's own state. Callers must not change it.
func (c *Coordinator) OwnState() *state.Store { return c.state.own }

// write writes and broadcasts changes of the node's own state.
func (s *stateRelay) write(changes []state.Change) error {
	before := s.own.LatestVersion()
	applied, err := s.own.Write(changes, s.scratch[:0])
	s.scratch = applied
	s.noteChanges(s.cfg.ID, Generation(s.own.Generation()), applied)
	if s.own.LatestVersion() != before {
		s.broadcastOwn(before)
	}
	return err
}

// broadcastOwn broadcasts the node's own state above a version.
func (s *stateRelay) broadcastOwn(above uint64) {
	if self := s.table.Self(); self != nil && self.Live() {
		s.table.UpdateStateVersion(self, 0)
		s.noteChange()
		s.updates.broadcastState(s.key, above, 0)
		if above < self.StateVersion() {
			s.courier.deliver(above)
		}
	}
}

// bindOwn attaches the node's own state to its record after the start of a generation.
func (s *stateRelay) bindOwn() {
	self, own := s.table.Self(), s.own
	g := self.Generation()
	if own.Generation() != 0 && g.SameRun(Generation(own.Generation())) {
		own.Continue(uint64(g), own.LatestVersion())
		s.table.SetOwnState(own)
		s.table.UpdateStateVersion(self, 0)
		return
	}
	if own.Generation() != uint64(g) {
		own.StartGeneration(uint64(g))
		s.tombstoneAges = s.tombstoneAges[:0]
	}
	s.table.SetOwnState(own)
	s.broadcastOwn(0)
}

// tombstoneAge says that the tombstones up to a version are older than a time.
type tombstoneAge struct {
	version uint64
	at      Instant
}

// tombstoneSteps is the number of tombstoneAges in Config.TombstoneRetention. A
// tombstone is kept for up to one step longer than necessary.
const tombstoneSteps = 16

// collectTombstones collects the tombstones of the node's own state after their
// retention, and the expired fields of dead members.
func (s *stateRelay) collectTombstones() {
	s.noteDropped() // even if nothing is recorded: the table's list must not grow
	last := len(s.tombstoneAges) - 1
	if _, tombstones := s.own.Len(); tombstones > 0 &&
		(last < 0 || s.now.Sub(s.tombstoneAges[last].at) >= s.cfg.TombstoneRetention/tombstoneSteps) {
		s.tombstoneAges = append(s.tombstoneAges, tombstoneAge{s.own.LatestVersion(), s.now})
	}
	for len(s.tombstoneAges) > 0 && s.now.Sub(s.tombstoneAges[0].at) >= s.cfg.TombstoneRetention {
		before := s.own.LatestVersion()
		if s.own.CollectTombstones(s.tombstoneAges[0].version) {
			s.broadcastOwn(before)
		}
		s.tombstoneAges = slices.Delete(s.tombstoneAges, 0, 1)
	}
	for _, e := range s.table.Gone() {
		if e.State() != nil {
			s.scratch, _ = e.State().Prune(s.now.Sub(e.VerdictChangedAt()), s.scratch[:0])
			s.table.UpdateStateVersion(e, 0)
			s.noteChanges(e.ID(), e.Generation(), s.scratch)
		}
	}
}
