package sim

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
)

// maxRounds is the maximum number of rounds of steps at one instant. On links with
// latency, a greater number means that a node keeps itself busy.
const maxRounds = 10_000

// Run runs the cluster until a time since its beginning. It may be called several
// times. Its error is a *Failure, or the error of a Fault.
func (c *Cluster) Run(until time.Duration) error { return c.RunWhile(until, nil) }

// RunWhile is Run with a condition. It calls condition, unless that is nil, after
// the steps of each instant, and returns once the result is false.
func (c *Cluster) RunWhile(until time.Duration, condition func() bool) (err error) {
	defer c.log.fingerprint.Print()
	defer func() {
		if cause := recover(); cause != nil {
			c.Fail("panic", c.active, fmt.Errorf("%v\n%s", cause, debug.Stack()))
			err = c.failure
		}
	}()
	for c.failure == nil {
		next := c.next()
		if next > membership.Instant(until) {
			c.advance(membership.Instant(until))
			break
		}
		c.advance(next)
		for c.timeline.next() <= c.now {
			if err := c.Apply(c.timeline.pop()); err != nil {
				return err
			}
		}
		c.network.Advance(time.Duration(c.now))
		for c.agenda.next() <= c.now {
			c.wake(c.agenda.pop())
		}
		if c.options.CPU > 0 {
			c.stepOnSharedCore()
		} else {
			c.stepWoken()
		}
		if c.failure == nil && condition != nil && !condition() {
			break
		}
	}
	return c.err()
}

// next returns the next instant at which there is work.
func (c *Cluster) next() membership.Instant {
	next := min(c.agenda.next(), c.timeline.next())
	if due, ok := c.network.Next(); ok {
		next = min(next, membership.Instant(due))
	}
	if len(c.woken) > 0 {
		next = min(next, c.coreFreeAt)
	}
	return max(next, c.now)
}

// advance sets the time.
func (c *Cluster) advance(now membership.Instant) {
	if now == c.now {
		c.rounds++
		if c.rounds > maxRounds {
			c.Fail("progress", c.active, fmt.Errorf("nodes were stepped %d times at one instant", maxRounds))
		}
		return
	}
	c.traffic.advance(now.Sub(c.now), c.running)
	c.now, c.rounds = now, 0
}

// Apply causes a fault now.
func (c *Cluster) Apply(fault Fault) error {
	if fault.Name != "" {
		c.log.begin(c.now, "fault").word(fault.Name).end()
	}
	if err := fault.Apply(c); err != nil {
		return fmt.Errorf("%s: %w", cmp.Or(fault.Name, "timer"), err)
	}
	return nil
}

// wake schedules a step of the node at this instant.
func (c *Cluster) wake(n *Node) {
	if !n.woken {
		n.woken = true
		c.woken = append(c.woken, n)
	}
}

// stepWoken steps every woken node once, in the order of their indices. The order
// of arrivals would depend on the random latencies.
func (c *Cluster) stepWoken() {
	round := c.woken
	c.woken = c.spare[:0]
	slices.SortFunc(round, func(a, b *Node) int { return cmp.Compare(a.index, b.index) })
	for i, n := range round {
		n.woken = false
		if c.failure == nil {
			c.active = n
			n.step()
		}
		round[i] = nil
	}
	c.active = nil
	c.spare = round[:0]
}

// stepOnSharedCore steps the node that has waited longest, if the core is free.
func (c *Cluster) stepOnSharedCore() {
	if len(c.woken) == 0 || c.now < c.coreFreeAt {
		return
	}
	n := c.woken[0]
	c.woken = c.woken[1:]
	n.woken = false
	sent := n.sent.Packets
	c.active = n
	n.step()
	c.active = nil
	if n.Running() {
		work := 1 + time.Duration(maxAllowance-n.process.transport.allowance) + time.Duration(n.sent.Packets-sent)
		c.coreFreeAt = c.now.Add(work * c.options.CPU)
	}
}
