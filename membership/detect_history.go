package membership

import (
	"maps"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// history has the processes that were slow lately. Pauses and outages tend to repeat, so these get more time to refute.
//
// Each node keeps its own, and the least patient one declares the death. So a node that was itself cut off, and has
// found all others slow, delays nothing. For the same reason, a node that cannot know assumes that a member which
// has refuted is slow.
type history struct {
	slow     map[uint64]slowProcess
	expireAt Instant
}

type slowProcess struct {
	generation Generation
	at         Instant
}

// historyExpiryPeriods is the time between two searches for old entries.
const historyExpiryPeriods = 10

// noteSlow notes that a member has refuted late, or has returned soon after its death.
func (c *core) noteSlow(e *records.Entry) {
	if c.history.slow == nil {
		c.history.slow = make(map[uint64]slowProcess)
	}
	c.history.slow[e.Key()] = slowProcess{e.Generation(), c.now}
}

// hasMissedSuspicion reports whether a member has refuted a suspicion whose length this node cannot know, because it is
// new, or was away too.
func (c *core) hasMissedSuspicion(e *records.Entry) bool {
	if e.Incarnation() == 0 && e.OwnStatus() != StatusDead { // a member can step out before it refutes
		return false
	}
	shown, isKnown := c.view.find(e.ID())
	if !isKnown {
		return true
	}
	hasDiedUnseen := shown.status.Live() && e.OwnStatus() == StatusDead
	return hasDiedUnseen || shown.Incarnation() != e.Incarnation() && c.silences.recent(c.now).length > 0
}

func (c *core) wasSlow(e *records.Entry) bool { return c.wasSlowWithin(e, suspicion.SlowPeriods) }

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
