package fault

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
)

// setHost changes the hosts of nodes. change gets the usual host of each.
func setHost(name, nodes string, change func(*sim.Cluster, *sim.Node, *sim.Host)) sim.Fault {
	return try(name+" of "+nodes, nodes, func(c *sim.Cluster, n *sim.Node) error {
		h := n.UsualHost()
		change(c, n, &h)
		return n.SetHost(h)
	})
}

// unused is an address of TEST-NET-1 (RFC 5737), which no host has.
var unused = netip.MustParseAddr("192.0.2.1")

// Misconfigure sets a wrong address in the configuration of nodes, and restarts them. No host has the
// address, or another node if isTaken is true.
func Misconfigure(nodes string, isTaken bool) sim.Fault {
	return setHost("wrong address in the configuration", nodes, func(c *sim.Cluster, n *sim.Node, h *sim.Host) {
		h.Advertise = netip.AddrPortFrom(unused, n.Address().Port())
		if isTaken {
			other := c.Nodes()[(n.Index()+1)%len(c.Nodes())]
			h.Advertise = other.External()
		}
	})
}

// container is the private address of every node behind an address translation, as in the network of
// a container engine.
var container = netip.AddrFrom4([4]byte{172, 17, 0, 2})

// Translation is an address translation between a node and all others.
type Translation struct {
	// Mapped: datagrams to the external address reach the node. Otherwise only answers do.
	Mapped bool
	// OtherPort: the external port differs from the port of the node.
	OtherPort bool
}

// Translate puts nodes behind an address translation. Their hosts know only a private address.
func Translate(nodes string, t Translation) sim.Fault {
	return setHost(fmt.Sprintf("address translation %+v", t), nodes, func(_ *sim.Cluster, n *sim.Node, h *sim.Host) {
		h.Interfaces, h.AnswersOnly = []netip.Addr{container}, !t.Mapped
		if t.OtherPort {
			h.External = netip.AddrPortFrom(h.External.Addr(), 30_000+uint16(n.Index()%30_000))
		}
	})
}

// Firewall lets only answers pass to nodes.
func Firewall(nodes string) sim.Fault {
	return setHost("firewall", nodes, func(_ *sim.Cluster, _ *sim.Node, h *sim.Host) {
		h.AnswersOnly = true
	})
}

// AddInterface adds an interface to hosts, which is the first one and has the same private address on
// all of them, as in virtual machines. Their own names stand for a loopback address.
func AddInterface(nodes string) sim.Fault {
	return setHost("additional interface", nodes, func(_ *sim.Cluster, _ *sim.Node, h *sim.Host) {
		h.OwnName = true
		h.Interfaces = slices.Insert(h.Interfaces, 0, netip.AddrFrom4([4]byte{10, 0, 2, 15}))
	})
}

// Disconnect takes the network and the address from hosts.
func Disconnect(nodes string) sim.Fault {
	return setHost("no network", nodes, func(_ *sim.Cluster, _ *sim.Node, h *sim.Host) {
		*h = sim.Host{}
	})
}

// Renumber gives hosts a new address, as a DHCP server or another network does. Unlike Move, it does
// not tell the processes.
func Renumber(nodes string) sim.Fault {
	return setHost("new address", nodes, func(_ *sim.Cluster, n *sim.Node, h *sim.Host) {
		h.Interfaces = []netip.Addr{n.NewIP()}
		h.External = netip.AddrPortFrom(h.Interfaces[0], h.External.Port())
	})
}

// ShareAddress gives hosts the address of another node, which keeps it. The network delivers to the
// host that claimed the address last.
func ShareAddress(nodes, owner string) sim.Fault {
	return try("address of "+owner+" also of "+nodes, nodes, func(c *sim.Cluster, n *sim.Node) error {
		owners, err := c.Group(owner)
		if err != nil {
			return err
		}
		external := owners[0].External()
		if err := owners[0].SetHost(owners[0].UsualHost()); err != nil {
			return err
		}
		return n.SetHost(sim.Host{Interfaces: []netip.Addr{external.Addr()}, External: external})
	})
}

// ClaimAddress makes the network deliver to these nodes, and not to others with the same address.
func ClaimAddress(nodes string) sim.Fault {
	return each("claim address of "+nodes, nodes, func(_ *sim.Cluster, n *sim.Node) { n.ClaimAddress() })
}

// RepairHosts gives nodes usual hosts with their first addresses.
func RepairHosts(nodes string) sim.Fault {
	return setHost("usual host", nodes, func(*sim.Cluster, *sim.Node, *sim.Host) {})
}

// Sleep suspends hosts for a time. Their monotonic clocks stand still.
func Sleep(nodes string, d time.Duration) sim.Fault {
	return each(fmt.Sprintf("sleep %s for %v", nodes, d), nodes, func(_ *sim.Cluster, n *sim.Node) { n.Sleep(d) })
}
