package membership

import (
	"github.com/hearsay-gossip/hearsay/internal/records"
	"github.com/hearsay-gossip/hearsay/internal/sendqueue"
)

// maxReusedCap is the largest capacity of a slice that is kept for reuse.
const maxReusedCap = 256

// emptied returns a slice without elements for the next use. It has the memory of used,
// unless that is larger than usual.
func emptied[T any](used []T) []T {
	clear(used)
	if cap(used) > maxReusedCap {
		return nil
	}
	return used[:0]
}

// quietPeriods is the time without a changed record after which a node releases memory.
const quietPeriods = 2

// releaseMemory releases the buffers that changes have filled, once they are over. Probes and acks need
// little of them.
func (c *Coordinator) releaseMemory() {
	if c.releasedAt > c.changedAt || c.now.Sub(c.changedAt) < quietPeriods*c.cfg.ProbeInterval || c.isDirty || c.updates.waiting() > 0 {
		return
	}
	c.releasedAt = c.now
	c.outbox.isOversized = true
	c.events.list, c.events.spare = append([]Event(nil), c.events.list...), nil
	c.updates.records = sendqueue.New()
	c.sync.sumAnswer, c.sync.tagsAnswer, c.sync.entries = records.BucketAnswer{}, records.RecordAnswer{}, nil
	c.views.changed = nil
	if c.views.topology.isCurrent() {
		c.views.topology.changed = idSet{}
	}
}
