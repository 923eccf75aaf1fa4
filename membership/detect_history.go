package membership

import (
	"maps"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// history remembers which members were slow lately: they refuted a suspicion late, or returned soon after being declared dead.
// Pauses and outages tend to repeat, so the detector gives such members more time to refute (suspicion.Case.Patience).
//
// Each node keeps its own history, and the node with the shortest wait declares the death. Wrongly taking a member for slow is
// therefore harmless, while a single node that does not know of its slowness defeats the patience of all others. So a node in
// doubt assumes that a member is slow (hasMissedSuspicion).
type history struct {
	// slow has the slow members by key. It is nil while there are none.
	slow map[uint64]slowProcess
	// expireAt is when expireHistory next looks for old entries.
	expireAt Instant
}

// slowProcess is the latest occasion on which a member was slow.
type slowProcess struct {
	// generation identifies the slow process. After a restart, the entry no longer counts.
	generation Generation
	// at is when this node noticed the slowness.
	at Instant
}

// historyExpiryPeriods is the number of probe intervals between two searches for old entries.
const historyExpiryPeriods = 10

// noteSlow notes that a member has refuted late, or has returned soon after its death.
func (c *core) noteSlow(e *records.Entry) {
	if c.history.slow == nil {
		c.history.slow = make(map[uint64]slowProcess)
	}
	c.history.slow[e.Key()] = slowProcess{e.Generation(), c.now}
}

// hasMissedSuspicion reports whether a member's changed record shows that it has been suspect or dead for a time that this node
// could not measure. It compares the record with the view, which does not have the change yet.
func (c *core) hasMissedSuspicion(e *records.Entry) bool {
	// A member that delays its return publishes itself as dead. That record can precede its first refutation.
	isReturning := e.OwnStatus() == StatusDead
	// A process with incarnation 0 has never refuted anything.
	if e.Incarnation() == 0 && !isReturning {
		return false
	}
	shown, isKnown := c.view.find(e.ID())
	if !isKnown {
		return true // the suspicion was over before this node knew the member
	}
	hasDiedUnseen := shown.status.Live() && isReturning
	hasRefutedWhileCutOff := shown.Incarnation() != e.Incarnation() && c.silences.recent(c.now).length > 0
	return hasDiedUnseen || hasRefutedWhileCutOff
}

// wasSlow reports whether a member still gets the longer time to refute.
func (c *core) wasSlow(e *records.Entry) bool { return c.wasSlowWithin(e, suspicion.SlowPeriods) }

// wasSlowWithin reports whether the member's current process was slow within a number of probe intervals.
func (c *core) wasSlowWithin(e *records.Entry, periods time.Duration) bool {
	p, ok := c.history.slow[e.Key()]
	return ok && p.generation == e.Generation() && p.at > c.afterPeriods(-periods)
}

// expireHistory releases the entries that no longer count.
func (c *core) expireHistory() {
	h := &c.history
	if c.now < h.expireAt {
		return
	}
	h.expireAt = c.afterPeriods(historyExpiryPeriods)
	maps.DeleteFunc(h.slow, func(key uint64, _ slowProcess) bool {
		e := c.table.Lookup(key)
		return e == nil || !c.wasSlow(e)
	})
	if len(h.slow) == 0 {
		h.slow = nil
	}
}
