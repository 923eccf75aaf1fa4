package membership

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/rtt"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file lets a cluster span regions. The probe timeout is at most a quarter of the probe interval, and the round trip to a
// distant member can be longer. So core.distances (rtt.Table) measures the round trips to each member and each zone, and the
// functions here turn them into additional waits for the prober and the detector. "Distance" means the lasting
// part of a round trip, as opposed to a passing delay by load or a pause.

// RoundTrip returns the round trip to a member of the view, as hearsay.Node.RoundTrip describes it. Unlike all other
// methods, any goroutine may call it.
func (c *Coordinator) RoundTrip(m Member) (time.Duration, bool) {
	return c.distances.RoundTrip(wire.Key(m.ID), m.Zone)
}

// noteRoundTrip measures a member's ack of a probe that was sent at sentAt. It ignores acks while many nodes start, when load
// rather than distance delays them.
func (c *core) noteRoundTrip(key uint64, sentAt Instant) {
	if e := c.livePeer(key); e != nil && c.pace.MayInfer(pace.Distance) {
		c.distances.Observe(rtt.Answer{Key: key, Zone: e.Zone(), SentAt: time.Duration(sentAt), ArrivedAt: time.Duration(c.now)})
	}
}

// distanceSweepPeriods is the number of probe intervals between two sweeps of core.distances.
const distanceSweepPeriods = 60

// sweepDistances removes measurements that are of no more use: of forgotten members, and of zones without a live member. If
// the path to another zone has become longer, it also removes the old measurements of that zone's members, which a large
// cluster would take hours to replace.
func (c *core) sweepDistances() {
	if c.now < c.distancesSweepAt {
		return
	}
	c.distancesSweepAt = c.afterPeriods(distanceSweepPeriods)
	c.distances.Keep(
		func(key uint64) bool {
			e := c.table.Lookup(key)
			if e == nil {
				return false
			}
			isInOtherZone := e.Zone() != c.cfg.Zone && e.Zone() != ""
			return !isInOtherZone || !c.distances.IsOutdated(key, e.Zone())
		},
		func(zone string) bool {
			return slices.ContainsFunc(c.table.Peers(), func(e *records.Entry) bool { return e.Zone() == zone })
		})
}

// maxDistancePeriods is the longest wait for a distant member, in probe intervals.
const maxDistancePeriods = 2

// waitFor returns how long to wait for a response that is expected after roundTrip. It adds a margin for jitter.
func (c *core) waitFor(roundTrip time.Duration) time.Duration {
	return min(roundTrip+roundTrip/8, maxDistancePeriods*c.cfg.ProbeInterval)
}

// longestRoundTrip returns the longest round trip to expect for a member, or 0 if nothing is known. isMeasured is false if
// the value is only inferred from other members of its zone.
func (c *core) longestRoundTrip(e *records.Entry) (longest time.Duration, isMeasured bool) {
	// In a cluster without configured zones, all members share this node's zone, however far away they are.
	mayMixNearAndFar := e.Zone() == c.cfg.Zone
	return c.distances.Longest(e.Key(), e.Zone(), mayMixNearAndFar)
}

// distanceWait returns how long the answer of a member can take because of its distance alone. On a local network,
// that is less than any probe timeout.
func (c *core) distanceWait(e *records.Entry) time.Duration {
	longest, _ := c.longestRoundTrip(e)
	return c.waitFor(longest)
}

// firstDistanceWait is distanceWait for the first datagram of a probe. If the member is in another zone that has never been
// measured, it assumes a round trip of a whole probe interval, so that the first contact raises no suspicion.
func (c *core) firstDistanceWait(e *records.Entry) time.Duration {
	wait := c.distanceWait(e)
	if wait == 0 && e.Zone() != c.cfg.Zone {
		return c.waitFor(c.cfg.ProbeInterval)
	}
	return wait
}

// mayBeFar reports whether a member has refuted a suspicion, and this node has not measured its round trip. Its distance may have
// caused that suspicion. The prober then waits longer, or every node would suspect the member in turn at its first probe.
func (c *core) mayBeFar(e *records.Entry) bool {
	_, isMeasured := c.longestRoundTrip(e)
	// A member's incarnation starts at 0, and rises with each refutation.
	return !isMeasured && e.Incarnation() > 0
}

// excessiveRoundTrip returns the round trip to the farthest zone if it is too long for the probe interval, and otherwise 0.
func (c *core) excessiveRoundTrip() time.Duration {
	if farthest := c.distances.Farthest(); farthest > c.cfg.ProbeInterval {
		return farthest
	}
	return 0
}
