package membership

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// recentDelays keeps a short overload from becoming a lasting one. In a large cluster over connections, a helper rarely has one to the
// member that it must probe. If all answers are late for a moment, each probe would cause several handshakes, which make the next
// answers later still. So a node waits longer before it asks helpers, the more the later its answers have just been.
//
// It lists the recent delays that no later one has reached, so the longest is first.
type recentDelays []recentDelay

// recentDelay counts until a time.
type recentDelay struct {
	delay time.Duration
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
	// minForHandshakes is that number for handshakes. A helper then has a connection to less than a third of the others.
	minForHandshakes = 33
	// After a late answer, the next ones may take overloadFactor times as long, but pace.MaxWaitPeriods at most.
	overloadFactor = 8
)

func (c *core) needsHandshakes() bool {
	return c.cfg.Partners && c.table.LiveCount() >= minForHandshakes
}

// isRoundOverloaded reports whether a gossip round is due, and so late that the host is short of CPU. Rounds mostly repeat what the
// eager push has spread, so they give way to probes and calls then.
func (c *broadcaster) isRoundOverloaded() bool {
	const lateShare = 20
	return c.needsHandshakes() && c.pace.IsEvidence(pace.OfFailure) && c.now.Sub(c.gossipAt) > c.cfg.GossipInterval/lateShare
}

// noteOverload notes by how much an answer, or this node itself, is late.
func (p *prober) noteOverload(delay time.Duration) {
	period := p.cfg.ProbeInterval
	delay = min(delay, pace.MaxWaitPeriods*period)
	if overloadFactor*delay <= period/2 {
		return
	}
	p.delays = slices.DeleteFunc(p.delays, func(r recentDelay) bool { return r.delay <= delay || p.now >= r.until })
	p.delays = append(p.delays, recentDelay{delay, p.afterPeriods(pace.CalmPeriods).Add(delay)})
}

// overloadWait returns the least time for the first answer of a member that nobody accuses. Delays count from the end of the
// wait for distance, which a lasting overload lengthens too.
//
// A node with a lease does not wait, because its accusations tell others of a split. It would save no handshakes either: after a
// missing answer, it polls all members.
func (p *prober) overloadWait(distanceWait time.Duration) time.Duration {
	if !p.needsHandshakes() || p.servesLease {
		return 0
	}
	period := p.cfg.ProbeInterval
	if r := p.delays.longest(p.now); r.delay > 0 {
		ofUnmeasured, _ := p.distances.Longest(0, p.cfg.Zone, true) // the member's own may be from before the overload
		return min(max(distanceWait, p.waitFor(ofUnmeasured))+overloadFactor*r.delay, pace.MaxWaitPeriods*period)
	}
	return period / 2
}

// extendForOverload prolongs the first attempt of a probe, and reports whether it has.
func (p *prober) extendForOverload(probe *pendingProbe) bool {
	dueAt := probe.attempts[0].sentAt.Add(p.overloadWait(probe.distanceWait))
	if !probe.mayBeOverloaded || probe.isIndirect || probe.attemptCount != 1 || p.now >= dueAt {
		return false
	}
	p.noteMiss()
	probe.deadline = min(dueAt, p.delays.longest(p.now).until) // the wait ends with its reason
	return true
}
