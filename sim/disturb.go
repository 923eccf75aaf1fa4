package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
)

// The range of the faults that Disturb causes.
const (
	minDisturbance = 100 * time.Millisecond
	maxDisturbance = 5 * time.Minute
	// maxCalm is the maximum time between the beginnings of two faults.
	maxCalm = 20 * time.Second
)

// Disturb causes random faults from now on, until a time has passed. Each fault concerns a random
// node, and lasts 100 ms to 5 minutes. Several faults can overlap. All are over when the time has
// passed, but the nodes may not agree yet.
//
//	c.Disturb(time.Hour, (*sim.Node).Pause, (*sim.Node).CutOff, (*sim.Node).CrashFor)
//
// A fault is any function that begins a fault of a node with a duration. So a test can add faults of
// its service, such as a planned restart.
func (c *Cluster) Disturb(d time.Duration, faults ...func(n *Node, d time.Duration)) {
	if len(faults) == 0 || slices.ContainsFunc(faults, func(f func(*Node, time.Duration)) bool { return f == nil }) {
		c.end(fmt.Errorf("sim: Disturb(%v, …) needs faults, such as (*sim.Node).Pause", d))
		return
	}
	end := c.Now() + d
	var next func()
	next = func() {
		c.At(c.Now()+draw.Below(c.Rand(), maxCalm), func() {
			left := end - c.Now()
			if left < minDisturbance {
				return
			}
			n, fault := draw.One(c.Rand(), c.nodes...), draw.One(c.Rand(), faults...)
			fault(n, min(draw.Between(c.Rand(), minDisturbance, maxDisturbance), left))
			next()
		})
	}
	next()
}

// CrashFor kills the process of the node without a message, and starts the next one after a
// time.
func (n *Node) CrashFor(d time.Duration) {
	if n.Running() {
		n.Crash()
		n.cluster.At(n.cluster.Now()+d, n.Start)
	}
}

// CutOff cuts the links between the node and all others for a time.
func (n *Node) CutOff(d time.Duration) {
	n.cluster.cutFor(d, "cut off "+n.ID(), func(from, to *Node) bool { return from == n || to == n })
}

// CutOffOneWay drops for a time all that the node sends, or all that it receives.
func (n *Node) CutOffOneWay(d time.Duration) {
	if draw.OneIn(n.cluster.Rand(), 2) {
		n.cluster.cutFor(d, "mute "+n.ID(), func(from, _ *Node) bool { return from == n })
	} else {
		n.cluster.cutFor(d, "deafen "+n.ID(), func(_, to *Node) bool { return to == n })
	}
}

// SplitOff cuts for a time the links between a random part of the cluster, which contains the node, and
// the rest.
func (n *Node) SplitOff(d time.Duration) {
	side, name := map[*Node]bool{}, "split off"
	for _, member := range draw.Side(n.cluster.Rand(), n.cluster.nodes, n, 2) {
		side[member] = true
		name += " " + member.ID()
	}
	n.cluster.cutFor(d, name, func(from, to *Node) bool { return side[from] != side[to] })
}

// cutFor cuts some links for a time. If another fault has cut a link, too, the first end restores it.
func (c *Cluster) cutFor(d time.Duration, name string, isCut func(from, to *Node) bool) {
	var links []direction
	c.apply(fmt.Sprintf("%s for %v", name, d), func() error {
		for _, from := range c.nodes {
			for _, to := range c.nodes {
				if from != to && isCut(from, to) {
					links = append(links, direction{from.address(), to.address()})
					c.impair(from, to)
					c.sim.Network().Cut(from.address(), to.address())
				}
			}
		}
		return nil
	})
	c.At(c.Now()+d, func() {
		c.apply("end: "+name, func() error {
			for _, link := range links {
				c.sim.Network().Restore(link.from, link.to)
			}
			return nil
		})
	})
}
