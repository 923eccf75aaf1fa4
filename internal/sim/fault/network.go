package fault

import (
	"fmt"
	"net/netip"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// anyone is the address that stands for every node in the methods of sim.Network.
var anyone netip.AddrPort

// Split divides the network into the selected sides. All other nodes form one more
// side.
func Split(sides ...string) sim.Fault {
	return sim.Fault{Name: fmt.Sprintf("split off %v", sides), Apply: func(c *sim.Cluster) error {
		var groups [][]*sim.Node
		for _, side := range sides {
			nodes, err := c.Group(side)
			if err != nil {
				return err
			}
			groups = append(groups, nodes)
		}
		c.Network().Split(groups...)
		return nil
	}}
}

// Heal ends splits and cuts.
func Heal() sim.Fault {
	return action("heal", func(c *sim.Cluster) { c.Network().Heal() })
}

// SetLink replaces the link between any two nodes.
func SetLink(link memory.Link) sim.Fault {
	return sim.Fault{Name: fmt.Sprintf("link %+v", link), Apply: func(c *sim.Cluster) error {
		if link.Loss > 0 {
			c.Monitor().Disturbed = true
		}
		return c.Network().SetLink(anyone, anyone, link)
	}}
}

// Direction selects the datagrams that a node receives, sends, or both.
type Direction struct{ In, Out bool }

// SetNodeLinks replaces the links between the selected nodes and all others.
func SetNodeLinks(nodes string, d Direction, link memory.Link) sim.Fault {
	name := fmt.Sprintf("links of %s: in %v, out %v, %+v", nodes, d.In, d.Out, link)
	return try(name, nodes, func(c *sim.Cluster, n *sim.Node) error {
		n.Impair()
		if d.In {
			if err := c.Network().SetLink(anyone, n.Address(), link); err != nil {
				return err
			}
		}
		if d.Out {
			return c.Network().SetLink(n.Address(), anyone, link)
		}
		return nil
	})
}

// ResetNodeLinks ends SetNodeLinks.
func ResetNodeLinks(nodes string) sim.Fault { return each("reset links of "+nodes, nodes, resetLinks) }

func resetLinks(c *sim.Cluster, n *sim.Node) {
	c.Network().ResetLink(anyone, n.Address())
	c.Network().ResetLink(n.Address(), anyone)
}

// Cut drops all datagrams from one selection of nodes to another, but not those in
// the other direction. Heal ends it.
func Cut(from, to string) sim.Fault {
	return try("cut "+from+" to "+to, from, func(c *sim.Cluster, a *sim.Node) error {
		return each("", to, func(c *sim.Cluster, b *sim.Node) {
			if a != b {
				a.Impair()
				c.Network().Cut(a.Address(), b.Address())
			}
		}).Apply(c)
	})
}

// CutToRing cuts all links except those between consecutive nodes. Heal ends it.
func CutToRing() sim.Fault {
	return cutExcept("cut to a ring", func(i, j, nodes int) bool {
		distance := (i - j + nodes) % nodes
		return distance == 1 || distance == nodes-1
	})
}

// CutToStar cuts all links except those of the first node. Heal ends it.
func CutToStar() sim.Fault {
	return cutExcept("cut to a star", func(i, j, _ int) bool { return i == 0 || j == 0 })
}

func cutExcept(name string, kept func(i, j, nodes int) bool) sim.Fault {
	return action(name, func(c *sim.Cluster) {
		for i, a := range c.Nodes() {
			a.Impair()
			for j, b := range c.Nodes() {
				if i != j && !kept(i, j, len(c.Nodes())) {
					c.Network().Cut(a.Address(), b.Address())
				}
			}
		}
	})
}

// Hold delays all datagrams that the selected nodes send until Release.
func Hold(nodes string) sim.Fault {
	return each("hold datagrams of "+nodes, nodes, func(c *sim.Cluster, n *sim.Node) {
		n.Impair()
		c.Network().Hold(n.Address(), anyone)
	})
}

// Release ends Hold. All held datagrams arrive at once.
func Release(nodes string) sim.Fault { return each("release datagrams of "+nodes, nodes, release) }

func release(c *sim.Cluster, n *sim.Node) { c.Network().Release(n.Address(), anyone) }

// Record starts to keep datagrams for Replay.
func Record() sim.Fault {
	return action("record datagrams", func(c *sim.Cluster) { c.Network().Record() })
}

// Replay sends recorded datagrams again.
func Replay(count int) sim.Fault {
	return action(fmt.Sprintf("replay %d datagrams", count), func(c *sim.Cluster) { c.Network().Replay(count) })
}

// ReplayChanged sends recorded datagrams again, with random changes.
func ReplayChanged(count int) sim.Fault {
	return action(fmt.Sprintf("replay %d changed datagrams", count), func(c *sim.Cluster) { c.Network().ReplayChanged(count) })
}
