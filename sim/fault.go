package sim

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// apply causes a fault now, unless the run has ended. An error of the fault ends the run.
func (c *Cluster) apply(name string, fault func() error) {
	if c.runErr == nil {
		c.end(c.wrap(c.sim.Apply(sim.Fault{Name: name, Apply: func(*sim.Cluster) error { return fault() }})))
		c.endFunctions()
	}
}

// checkOwned returns an error if a node belongs to another cluster, where the same
// addresses exist.
func (c *Cluster) checkOwned(nodes ...*Node) error {
	for _, n := range nodes {
		if n != nil && n.cluster != c {
			return fmt.Errorf("%v is a node of another cluster", n)
		}
	}
	return nil
}

// Split divides the network into sides that cannot reach each other. Nodes that are on
// none of the given sides form one more side. It replaces an earlier partition, and Heal
// undoes it. A node on two sides is an error, which the next Run returns.
func (c *Cluster) Split(sides ...[]*Node) {
	c.apply("split "+sidesText(sides), func() error {
		named := map[*Node]bool{}
		inner := make([][]*sim.Node, len(sides))
		for i, side := range sides {
			for _, n := range side {
				if n == nil || named[n] {
					return fmt.Errorf("side %d: %v is named twice, or nil: list each node once", i, n)
				}
				if err := c.checkOwned(n); err != nil {
					return err
				}
				named[n] = true
				inner[i] = append(inner[i], n.node)
			}
		}
		c.sim.Network().Split(inner...)
		return nil
	})
}

// sidesText returns the node IDs of each side, separated by "|".
func sidesText(sides [][]*Node) string {
	texts := make([]string, len(sides))
	for i, side := range sides {
		names := make([]string, len(side))
		for j, n := range side {
			names[j] = n.String()
		}
		texts[i] = strings.Join(names, " ")
	}
	return strings.Join(texts, " | ")
}

// Cut drops all datagrams from one node to another. The other direction still works. nil
// stands for all nodes. Restore or Heal undoes it.
func (c *Cluster) Cut(from, to *Node) {
	c.apply(fmt.Sprintf("cut %v to %v", from, to), func() error {
		if err := c.checkOwned(from, to); err != nil {
			return err
		}
		c.impair(from, to)
		c.sim.Network().Cut(from.address(), to.address())
		return nil
	})
}

// Restore undoes the Cut with the same arguments.
func (c *Cluster) Restore(from, to *Node) {
	c.apply(fmt.Sprintf("restore %v to %v", from, to), func() error {
		if err := c.checkOwned(from, to); err != nil {
			return err
		}
		c.sim.Network().Restore(from.address(), to.address())
		return nil
	})
}

// direction has the addresses of the sender and the receiver. A zero address stands for
// all nodes.
type direction struct{ from, to netip.AddrPort }

// SetLink sets latency, loss and duplication between two nodes, in this direction only.
// nil stands for all nodes. If several links apply, the one for both nodes wins, then the
// one for the sender, then the one for the receiver. It affects envelopes that are sent
// from now on. Heal undoes it. An invalid link is an error, which the next Run returns.
func (c *Cluster) SetLink(from, to *Node, link Link) {
	c.apply(fmt.Sprintf("link %v to %v: %+v", from, to, link), func() error {
		if err := c.checkOwned(from, to); err != nil {
			return err
		}
		if err := c.sim.Network().SetLink(from.address(), to.address(), link); err != nil {
			return err
		}
		c.changedLinks = append(c.changedLinks, direction{from.address(), to.address()})
		if !c.isHarmless(link) {
			c.impair(from, to)
		}
		return nil
	})
}

// Heal undoes the partition, every Cut and every SetLink. It does not affect envelopes in
// flight.
func (c *Cluster) Heal() {
	c.apply("heal", func() error {
		c.sim.Network().Heal()
		for _, d := range c.changedLinks {
			c.sim.Network().ResetLink(d.from, d.to)
		}
		c.changedLinks = c.changedLinks[:0]
		return nil
	})
}

// isHarmless reports whether a link cannot cause false deaths: it loses nothing, and a
// round trip takes at most a quarter of the probe interval.
func (c *Cluster) isHarmless(link Link) bool {
	longest := link.Latency + link.Spread
	if link.Jitter == memory.JitterExponential {
		longest = link.Latency + 20*link.Spread
	}
	return link.Loss == 0 && longest <= c.sim.Options().Period/8
}

// impair disables the rule against false deaths, and marks the given nodes as affected
// by a fault.
func (c *Cluster) impair(nodes ...*Node) {
	c.sim.Monitor().Disturbed = true
	for _, n := range nodes {
		if n != nil {
			n.node.Impair()
		}
	}
}

// Crash kills the process of the node. The other members are not notified. Like all
// faults of a node, it does nothing if the node does not run.
func (n *Node) Crash() {
	n.kill()
	n.cluster.exitCrashed()
}

func (n *Node) kill() {
	n.cluster.apply("crash "+n.ID(), func() error { n.node.Crash(); return nil })
}

// Start starts a new process on the node, which runs Options.Main. The process knows
// nothing of earlier ones, except for its state file and what they have synced to the
// simulated disk. Start does nothing if the node runs.
func (n *Node) Start() {
	if n.Running() {
		return
	}
	n.cluster.apply("start "+n.ID(), func() error {
		return n.node.Start(n.hasStateFile())
	})
}

// Restart is Crash and Start at the same instant.
func (n *Node) Restart() {
	n.kill()
	n.Start()
	n.cluster.exitCrashed()
}

// Leave starts a graceful exit. The process finishes its calls, runs the steps of its libraries, announces the
// leave and exits a moment later. Running reports true until then. The errors of the steps go to the event log;
// LeaveAndWait returns them.
//
// A member of package apptest first goes through the stop of its service, as on SIGTERM.
func (n *Node) Leave() { n.cluster.apply("leave "+n.ID(), n.beginExit) }

func (n *Node) beginExit() error {
	if n.process == nil {
		return nil
	}
	stop := nodeapi.Library[nodecore.SimulatedStop](n.process.machine)
	if stop == nil {
		return n.node.Leave()
	}
	n.Go(stop)
	return nil
}

// Pause stops the whole process for a time: protocol, timers and handlers. Afterwards
// the process does all due work late, as after a long garbage collection or the
// migration of a virtual machine.
func (n *Node) Pause(d time.Duration) { n.stopFor("pause", d, n.node.Pause) }

// stopFor causes a fault that stops the process for a time.
func (n *Node) stopFor(name string, d time.Duration, stop func(time.Duration)) {
	n.cluster.apply(fmt.Sprintf("%s %s for %v", name, n.ID(), d), func() error {
		if d < 0 {
			return errors.New("give a duration of 0 or more")
		}
		stop(d)
		return nil
	})
}

// Paused reports whether the process of the node is paused by Pause or Sleep.
func (n *Node) Paused() bool { return n.node.PausedUntil() > n.cluster.Now() }

// Block blocks input and output of the node while its timers run, as with a hanging
// network card or a full disk. The node delays its outgoing datagrams, and does not read
// incoming ones. Unblock undoes it.
func (n *Node) Block() {
	n.cluster.apply("block "+n.ID(), func() error { n.node.Block(); return nil })
}

// Unblock undoes Block. The node sends and reads everything that has waited.
func (n *Node) Unblock() {
	n.cluster.apply("unblock "+n.ID(), func() error { n.node.Unblock(); return nil })
}
