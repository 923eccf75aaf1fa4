package membership

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/records"
	"github.com/hearsay-gossip/hearsay/internal/rtt"
	"github.com/hearsay-gossip/hearsay/wire"
)

// RoundTrip returns the round trip to a member of the view, as hearsay.Node.RoundTrip describes it. Unlike all other
// methods, any goroutine may call it.
func (c *Coordinator) RoundTrip(m Member) (time.Duration, bool) {
	return c.distances.RoundTrip(wire.Key(m.ID), m.Zone)
}

// noteRoundTrip notes that a member has answered a probe which was sent at a time. In a crowd, the delay is one of load.
func (c *core) noteRoundTrip(key uint64, sentAt Instant) {
	if e := c.member(key); e != nil && !c.pace.isInCrowd {
		c.distances.Observe(rtt.Answer{Key: key, Zone: e.Zone(), SentAt: time.Duration(sentAt), ArrivedAt: time.Duration(c.now)})
	}
}

// distanceSweepPeriods is the time between two calls of sweepDistances that do their work.
const distanceSweepPeriods = 60

// sweepDistances forgets the members that the table has forgotten, and the zones without a live member.
func (c *core) sweepDistances() {
	if c.now < c.distancesSweepAt {
		return
	}
	c.distancesSweepAt = c.afterPeriods(distanceSweepPeriods)
	c.distances.Keep(
		func(key uint64) bool { return c.table.Lookup(key) != nil },
		func(zone string) bool {
			return slices.ContainsFunc(c.table.Peers(), func(e *records.Entry) bool { return e.Zone() == zone })
		})
}
