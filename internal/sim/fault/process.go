package fault

import (
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
)

// action returns a fault that cannot fail.
func action(name string, do func(*sim.Cluster)) sim.Fault {
	return sim.Fault{Name: name, Apply: func(c *sim.Cluster) error { do(c); return nil }}
}

// withNodes returns a fault that calls do with the selected nodes.
func withNodes(name, nodes string, do func(*sim.Cluster, []*sim.Node) error) sim.Fault {
	return sim.Fault{Name: name, Apply: func(c *sim.Cluster) error {
		selected, err := c.Group(nodes)
		if err != nil {
			return err
		}
		return do(c, selected)
	}}
}

// try returns a fault that applies do to every selected node, until an error.
func try(name, nodes string, do func(*sim.Cluster, *sim.Node) error) sim.Fault {
	return withNodes(name, nodes, func(c *sim.Cluster, selected []*sim.Node) error {
		for _, n := range selected {
			if err := do(c, n); err != nil {
				return err
			}
		}
		return nil
	})
}

// each is try for actions that cannot fail.
func each(name, nodes string, do func(*sim.Cluster, *sim.Node)) sim.Fault {
	return try(name, nodes, func(c *sim.Cluster, n *sim.Node) error { do(c, n); return nil })
}

// Crash kills processes.
func Crash(nodes string) sim.Fault {
	return each("crash "+nodes, nodes, func(_ *sim.Cluster, n *sim.Node) { n.Crash() })
}

// StartOptions select how a process starts.
type StartOptions struct {
	// Persisted gives the process the state file of the node's previous process.
	Persisted bool
	// Moved gives the node a new address before the start.
	Moved bool
}

// Start starts the selected nodes that do not run.
func Start(nodes string, o StartOptions) sim.Fault {
	name := "start " + nodes
	if o.Persisted {
		name += " with persisted state"
	}
	if o.Moved {
		name += " at new addresses"
	}
	return try(name, nodes, func(_ *sim.Cluster, n *sim.Node) error {
		if n.Running() {
			return nil
		}
		if o.Moved {
			if err := n.Move(); err != nil {
				return err
			}
		}
		return n.Start(o.Persisted)
	})
}

// Restart kills processes, and starts the nodes again after a delay.
func Restart(nodes string, delay time.Duration, o StartOptions) sim.Fault {
	return sim.Fault{Name: fmt.Sprintf("restart %s after %v", nodes, delay), Apply: func(c *sim.Cluster) error {
		c.After(delay, Start(nodes, o))
		return Crash(nodes).Apply(c)
	}}
}

// Leave starts graceful leaves.
func Leave(nodes string) sim.Fault {
	return try("leave "+nodes, nodes, func(_ *sim.Cluster, n *sim.Node) error { return n.Leave() })
}

// Pause stops whole processes for a time, including their timers.
func Pause(nodes string, d time.Duration) sim.Fault {
	return each(fmt.Sprintf("pause %s for %v", nodes, d), nodes, func(_ *sim.Cluster, n *sim.Node) { n.Pause(d) })
}

// Block blocks the input and output of processes for a time, while their timers
// run. This is the anomaly in the Lifeguard paper.
func Block(nodes string, d time.Duration) sim.Fault {
	return sim.Fault{Name: fmt.Sprintf("block %s for %v", nodes, d), Apply: func(c *sim.Cluster) error {
		c.After(d, each("unblock "+nodes, nodes, func(_ *sim.Cluster, n *sim.Node) { n.Unblock() }))
		return each("", nodes, func(_ *sim.Cluster, n *sim.Node) { n.Block() }).Apply(c)
	}}
}

// Slow sets the time that nodes take for each received envelope. 0 ends the fault.
func Slow(nodes string, cost time.Duration) sim.Fault {
	return each(fmt.Sprintf("slow %s: %v per envelope", nodes, cost), nodes,
		func(_ *sim.Cluster, n *sim.Node) { n.Slow(cost) })
}

// ClockChange changes the clocks of a node.
type ClockChange struct {
	// Jump moves the monotonic clock forward, WallOffset moves the wall clock
	// forward or back.
	Jump, WallOffset time.Duration
	// Rate is the new speed, in local seconds per second. 0 keeps the old one.
	Rate float64
}

// Clock changes the clocks of nodes.
func Clock(nodes string, change ClockChange) sim.Fault {
	name := fmt.Sprintf("clocks of %s: jump %v, rate %g, wall offset %v", nodes, change.Jump, change.Rate, change.WallOffset)
	return each(name, nodes, func(_ *sim.Cluster, n *sim.Node) {
		n.JumpClock(change.Jump)
		n.SetClockRate(change.Rate)
		n.ShiftWall(change.WallOffset)
	})
}

// Wake steps nodes before their next deadline.
func Wake(nodes string) sim.Fault {
	return each("wake "+nodes, nodes, func(_ *sim.Cluster, n *sim.Node) { n.Wake() })
}

// Move gives nodes new addresses. Their processes continue there.
func Move(nodes string) sim.Fault {
	name := "move " + nodes
	return withNodes(name, nodes, func(c *sim.Cluster, selected []*sim.Node) error {
		if len(selected) > 1 {
			c.Monitor().Disturbed = true // nodes that move at once cannot find each other
		}
		return try(name, nodes, func(_ *sim.Cluster, n *sim.Node) error { return n.Move() }).Apply(c)
	})
}

// SwapAddresses exchanges the addresses of two nodes. Neither of them may run.
func SwapAddresses(a, b string) sim.Fault {
	return try("swap addresses of "+a+" and "+b, a, func(c *sim.Cluster, first *sim.Node) error {
		return try("", b, func(_ *sim.Cluster, second *sim.Node) error { return first.SwapAddress(second) }).Apply(c)
	})
}

// Duplicate starts a second process with the ID of a node. With takeover it replaces the
// first one.
func Duplicate(nodes string, takeover bool) sim.Fault {
	return try("start a second process with the ID of "+nodes, nodes, func(c *sim.Cluster, n *sim.Node) error {
		n.Impair()
		second := c.AddNode(n.ID())
		second.Configure(sim.Settings{Takeover: takeover})
		return second.Start(false)
	})
}

// Recover ends all pauses, sleeps, blocks and slowness, releases held datagrams, and resets
// the links and the hosts of single nodes.
func Recover() sim.Fault {
	return try("recover", sim.GroupAll, func(c *sim.Cluster, n *sim.Node) error {
		n.Recover()
		release(c, n)
		resetLinks(c, n)
		if n.HasUsualHost() {
			return nil
		}
		return n.SetHost(n.UsualHost())
	})
}
