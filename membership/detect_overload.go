package membership

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// This file keeps a short overload from becoming a lasting one, in a large cluster over QUIC or TCP.
//
// When an ack is late, the prober asks other members, the helpers, to probe the member too. A helper rarely has a
// connection to that member. So if all acks are late for a moment, each probe causes several handshakes, whose CPU time
// makes the next acks later still. To break that cycle, a node waits longer before it asks helpers, in proportion to the
// delays that it has just seen. The coordinator reports the delays to noteOverload, and prober.continueRound calls
// extendForOverload.

// recentDelays yields the longest delay in a sliding window of time. A new delay removes all that are not longer, so the list
// is sorted from the oldest and longest to the newest and shortest.
type recentDelays []recentDelay

// recentDelay is one observation of lateness.
type recentDelay struct {
	// delay is by how much an ack, or a tick of this node, was late.
	delay time.Duration
	// until is when the observation stops counting.
	until Instant
}

// longest returns the longest delay that still counts. Without one, it returns a delay of 0 that never expires.
func (s recentDelays) longest(now Instant) recentDelay {
	for _, r := range s {
		if now < r.until {
			return r
		}
	}
	return recentDelay{until: Never}
}

const (
	// largeClusterSize is the number of members from which accusations and retries can feed an overload.
	largeClusterSize = 100
	// minForHandshakes is the number of members from which handshakes can feed an overload. A helper then has a connection to
	// less than a third of the other members.
	minForHandshakes = 33
	// overloadFactor is how many times as long as the longest recent delay the next ack may take.
	overloadFactor = 8
)

// needsHandshakes reports whether contacting a random member usually costs a handshake.
func (c *core) needsHandshakes() bool {
	// Config.Partners is set if the transport keeps a connection for each peer.
	return c.cfg.Partners && c.table.LiveCount() >= minForHandshakes
}

// isRoundOverloaded reports whether a gossip round is so overdue that the host must be short of CPU. New updates are pushed
// at once, and rounds mostly repeat them, so the round then gives way to probes and calls. A mass start has its own
// slowdown (pace).
func (c *broadcaster) isRoundOverloaded() bool {
	const lateShare = 20 // a round may be late by 1/lateShare of the gossip interval
	return c.needsHandshakes() && c.pace.MayInfer(pace.Failure) && c.now.Sub(c.gossipAt) > c.cfg.GossipInterval/lateShare
}

// noteOverload notes by how much an answer, or this node itself, is late.
func (p *prober) noteOverload(delay time.Duration) {
	period := p.cfg.ProbeInterval
	delay = min(delay, pace.MaxWaitPeriods*period)
	if overloadFactor*delay <= period/2 {
		return // the usual wait of overloadWait covers this delay
	}
	p.delays = slices.DeleteFunc(p.delays, func(r recentDelay) bool { return r.delay <= delay || p.now >= r.until })
	// The delay counts for pace.CalmPeriods probe intervals plus its own length.
	p.delays = append(p.delays, recentDelay{delay, p.afterPeriods(pace.CalmPeriods).Add(delay)})
}

// overloadWait returns how long a probe must at least wait for its first ack before it asks helpers. distanceWait is the
// time that the member's distance explains. Delays are measured beyond that time, so the two are added.
func (p *prober) overloadWait(distanceWait time.Duration) time.Duration {
	if !p.needsHandshakes() {
		return 0
	}
	period := p.cfg.ProbeInterval
	if r := p.delays.longest(p.now); r.delay > 0 {
		// A lasting overload raises the measured round trips too, but this member may have been measured before it began.
		// No member has the key 0, so this yields the longest recent round trip in this node's zone.
		zoneRoundTrip, _ := p.distances.Longest(0, p.cfg.Zone, true)
		return min(max(distanceWait, p.waitFor(zoneRoundTrip))+overloadFactor*r.delay, pace.MaxWaitPeriods*period)
	}
	return period / 2
}

// extendForOverload postpones the deadline of a probe's first attempt by overloadWait, and reports whether it has.
func (p *prober) extendForOverload(probe *pendingProbe) bool {
	dueAt := probe.attempts[0].sentAt.Add(p.overloadWait(probe.distanceWait))
	if !probe.mayBeOverloaded || probe.attemptCount != 1 || p.now >= dueAt {
		return false
	}
	// The ack counts as late for the test of this node's link (linkCheck), although the probe goes on waiting.
	p.noteMiss()
	probe.deadline = min(dueAt, p.delays.longest(p.now).until) // decide again when the longest delay stops counting
	return true
}
