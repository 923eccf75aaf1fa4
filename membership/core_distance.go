package membership

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/rtt"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/wire"
)

// RoundTrip returns the round trip to a member of the view, as hearsay.Node.RoundTrip describes it. Unlike all other
// methods, any goroutine may call it.
func (c *Coordinator) RoundTrip(m Member) (time.Duration, bool) {
	return c.distances.RoundTrip(wire.Key(m.ID), m.Zone)
}

// noteRoundTrip notes that a member has answered a probe which was sent at a time. In a crowd, the delay is one of load.
func (c *core) noteRoundTrip(key uint64, sentAt Instant) {
	if e := c.member(key); e != nil && c.pace.IsEvidence(pace.OfDistance) {
		c.distances.Observe(rtt.Answer{Key: key, Zone: e.Zone(), SentAt: time.Duration(sentAt), ArrivedAt: time.Duration(c.now)})
	}
}

// distanceSweepPeriods is the time between two calls of sweepDistances that do their work.
const distanceSweepPeriods = 60

// sweepDistances forgets the members that the table has forgotten, and the zones without a live member. It
// also forgets the old round trips to a zone whose path has become longer: a large cluster would take hours to replace them.
func (c *core) sweepDistances() {
	if c.now < c.distancesSweepAt {
		return
	}
	c.distancesSweepAt = c.afterPeriods(distanceSweepPeriods)
	c.distances.Keep(
		func(key uint64) bool {
			e := c.table.Lookup(key)
			return e != nil && (e.Zone() == c.cfg.Zone || e.Zone() == "" || !c.distances.IsOutdated(key, e.Zone()))
		},
		func(zone string) bool {
			return slices.ContainsFunc(c.table.Peers(), func(e *records.Entry) bool { return e.Zone() == zone })
		})
}

// maxDistancePeriods limits the wait for a distant member.
const maxDistancePeriods = 2

// waitFor returns how long to wait for an answer that distance can delay by a round trip.
func (c *core) waitFor(roundTrip time.Duration) time.Duration {
	return min(roundTrip+roundTrip/8, maxDistancePeriods*c.cfg.ProbeInterval)
}

// longestRoundTrip returns the longest round trip to a member that distance explains, and whether the member itself has
// shown it. The own zone can have near and far members, because it is the only one in a cluster without zones.
func (c *core) longestRoundTrip(e *records.Entry) (longest time.Duration, isMeasured bool) {
	return c.distances.Longest(e.Key(), e.Zone(), e.Zone() == c.cfg.Zone)
}

// distanceWait returns how long the answer of a member can take because of its distance alone. On a local network,
// that is less than any probe timeout.
func (c *core) distanceWait(e *records.Entry) time.Duration {
	longest, _ := c.longestRoundTrip(e)
	return c.waitFor(longest)
}

// firstDistanceWait is distanceWait for the first answer to a probe. Another zone counts as a period away until it is
// measured.
func (c *core) firstDistanceWait(e *records.Entry) time.Duration {
	wait := c.distanceWait(e)
	if wait == 0 && e.Zone() != c.cfg.Zone {
		return c.waitFor(c.cfg.ProbeInterval)
	}
	return wait
}

// mayBeFar reports whether this node has not measured a member that was accused in vain. Distance may have been the cause,
// and each other node would then accuse it once more.
func (c *core) mayBeFar(e *records.Entry) bool {
	_, isMeasured := c.longestRoundTrip(e)
	return !isMeasured && e.Incarnation() > 0
}

// majorityWait returns how long the answers of more than half of the other members take because of their distance.
func (c *core) majorityWait() time.Duration {
	peers := c.table.Peers()
	if len(peers) == 0 {
		return 0
	}
	roundTrips := make([]time.Duration, len(peers))
	for i, e := range peers {
		var isMeasured bool
		roundTrips[i], isMeasured = c.longestRoundTrip(e)
		if !isMeasured {
			roundTrips[i], _ = c.distances.RoundTrip(e.Key(), e.Zone()) // one slow member must not stand for all others
		}
	}
	slices.Sort(roundTrips)
	return c.waitFor(roundTrips[len(peers)/2])
}

// excessiveRoundTrip returns the round trip to the farthest zone if it is too long for the probe interval, and else 0.
// A lease outlasts a lost answer only if the wait for it and a poll fit into one period.
func (c *core) excessiveRoundTrip(hasLease bool) time.Duration {
	limit := c.cfg.ProbeInterval
	if hasLease {
		limit = limit * 2 / 5
	}
	if farthest := c.distances.Farthest(); farthest > limit {
		return farthest
	}
	return 0
}
