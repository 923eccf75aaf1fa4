package sim

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Host is the machine of a node and its place in the network. Other nodes reach it at one address,
// the external one. The host itself may know another one, and the node's record may have a third.
//
// A node without a Host has a usual one: the three addresses are equal, and no other node has them.
type Host struct {
	// Interfaces are the addresses of the network interfaces. Packets to other hosts leave from the
	// external address if it is one of them, and otherwise from the first.
	Interfaces []netip.Addr
	// External is the address from which other hosts receive the node's datagrams, and at which the
	// network delivers to it. Behind an address translation, it is not an address of an interface.
	// If several hosts have it, the one that claimed it last receives the datagrams. The zero value
	// means that the host has no network.
	External netip.AddrPort
	// AnswersOnly: a firewall, or an address translation without a mapping, lets a datagram to the
	// node pass only if the node has sent one to its sender in the last 30 seconds.
	AnswersOnly bool
	// OwnName: the host's own name stands for 127.0.1.1 in /etc/hosts, so a seed does not find itself
	// at its external address.
	OwnName bool
	// Advertise is the address in the node's configuration. The zero value means that the node
	// chooses the address.
	Advertise netip.AddrPort
}

// flowTimeout is the time after the last datagram between two addresses during which a firewall lets
// datagrams of both pass.
const flowTimeout = 30 * time.Second

// host is the Host of a node with its state.
type host struct {
	Host
	// flows has the time until which a firewall lets datagrams from an address pass.
	flows  map[netip.AddrPort]membership.Instant
	change HostChange
}

// HostChange describes the last change of a node's host.
type HostChange struct {
	// At is a time since the beginning of the run. It is in the future while the host sleeps.
	At time.Duration
	// Before and After report whether other nodes reached the node before and after the change, at an
	// address that it can find out.
	Before, After bool
}

// hosts are the hosts that differ from the usual one. It is nil in a run without any, in which
// datagrams take the direct way.
type hosts struct {
	// owners are the nodes that receive the datagrams for an external address.
	owners map[netip.AddrPort]*Node
	// attached are the nodes with a Host, by their address in the memory network. Other nodes never
	// see that address, unless it is also the external one.
	attached map[netip.AddrPort]*Node
}

// useHosts makes all datagrams pass the hosts from now on.
func (nw *Network) useHosts() *hosts {
	if nw.hosts == nil {
		nw.hosts = &hosts{make(map[netip.AddrPort]*Node), make(map[netip.AddrPort]*Node)}
	}
	return nw.hosts
}

// HasHosts reports whether a node has had another host than the usual one.
func (nw *Network) HasHosts() bool { return nw.hosts != nil }

// Host returns the node's host.
func (n *Node) Host() Host {
	if n.host == nil {
		return n.UsualHost()
	}
	return n.host.Host
}

// UsualHost returns the Host of a node without one.
func (n *Node) UsualHost() Host {
	return Host{Interfaces: []netip.Addr{n.address.Addr()}, External: n.address}
}

// HasUsualHost reports whether the node never had another host at its present link.
func (n *Node) HasUsualHost() bool { return n.host == nil }

// NewIP returns an address that no host has had, from the upper half of 10.0.0.0/8.
func (n *Node) NewIP() netip.Addr {
	n.newIPs++
	return netip.AddrFrom4([4]byte{10, byte(128 | n.newIPs%64<<1 | n.index>>16), byte(n.index >> 8), byte(n.index)})
}

// SetHost replaces the node's host, and claims its external address. A running process is not told,
// but a change of Advertise restarts it, because it reads its configuration at its start.
func (n *Node) SetHost(h Host) error {
	c, p := n.cluster, n.process
	c.network.useHosts()
	n.impaired = true
	if n.host == nil {
		n.host = &host{Host: n.UsualHost()}
	}
	if p != nil {
		p.transport.connections.closeAll()
		if p.machine.Addresses == nil { // the process has the address of its usual host
			p.machine.Addresses = n.chooseAddress()
		}
	}
	isConfigured, before := h.Advertise != n.host.Advertise, n.isReachable()
	at := max(c.Now(), n.PausedUntil()) // a process that sleeps notices the change when it wakes
	c.network.leave(n)
	n.host = &host{Host: h, flows: make(map[netip.AddrPort]membership.Instant)}
	c.network.hosts.attached[n.address] = n
	n.ClaimAddress()
	n.host.change = HostChange{at, before, n.isReachable()}
	c.moved(n)
	if p == nil || !isConfigured {
		return nil
	}
	n.Crash()
	return n.Start(true)
}

// ClaimAddress makes the network deliver the datagrams for the node's external address to this node,
// although another one may have it, too. Hosts do this when they answer an ARP request last.
func (n *Node) ClaimAddress() {
	external, owners := n.External(), n.cluster.network.useHosts().owners
	last := owners[external]
	if !external.IsValid() || last == n {
		return
	}
	owners[external] = n
	for _, changed := range []*Node{last, n} {
		if changed != nil && changed.host != nil {
			changed.host.change = HostChange{n.cluster.Now(), changed == last, changed.isReachable()}
		}
	}
}

// isReachable reports whether other nodes reach the node at an address that it can find out.
func (n *Node) isReachable() bool {
	h, owner := n.host, n.cluster.network.hosts.owners[n.External()]
	return h.External.IsValid() && !h.AnswersOnly && (owner == nil || owner == n) && (!h.Advertise.IsValid() || h.Advertise == h.External)
}

// HostChange returns the last change of the node's host. ok is false if there was none.
func (n *Node) HostChange() (change HostChange, ok bool) {
	if n.host == nil {
		return HostChange{}, false
	}
	return n.host.change, true
}

// leave removes the node's Host. Another node with its external address receives the datagrams.
func (nw *Network) leave(n *Node) {
	if nw.hosts == nil {
		return
	}
	external := n.External()
	n.host = nil
	delete(nw.hosts.attached, n.address)
	if nw.hosts.owners[external] != n {
		return
	}
	delete(nw.hosts.owners, external)
	for _, other := range nw.cluster.nodes {
		if other != n && other.External() == external {
			other.ClaimAddress()
		}
	}
}

// External returns the address at which the network delivers to the node. It is the zero value if
// the host has no network.
func (n *Node) External() netip.AddrPort {
	if n.host == nil {
		return n.address
	}
	return n.host.External
}

// hasIP reports whether an address belongs to the node's own host.
func (n *Node) hasIP(ip netip.Addr) bool {
	if n.host == nil {
		return ip == n.address.Addr() || ip.IsLoopback()
	}
	return slices.Contains(n.host.Interfaces, ip) || ip.IsLoopback()
}

// locate returns the address in the memory network to which a datagram goes, and whether it arrives.
func (nw *Network) locate(from *Node, target netip.AddrPort) (at netip.AddrPort, ok bool) {
	if from.hasIP(target.Addr()) {
		return from.address, target.Port() == from.address.Port()
	}
	source, now := from.External(), nw.cluster.now
	if !source.IsValid() {
		return target, false
	}
	if from.host != nil && from.host.AnswersOnly {
		from.host.flows[target] = now.Add(flowTimeout)
	}
	to := nw.hosts.owners[target]
	if to == nil {
		if nw.hosts.attached[target] != nil {
			return target, false // the node that was there has another address
		}
		to = nw.nodes[target]
		if to == nil {
			return target, true
		}
	}
	if to.host != nil && to.host.AnswersOnly {
		if to.host.flows[source] <= now {
			return target, false
		}
		to.host.flows[source] = now.Add(flowTimeout)
	}
	return to.address, !to.clock.isFrozen(now)
}

// loopbackLatency is the latency of datagrams to the own host.
const loopbackLatency = 20 * time.Microsecond

// send passes an envelope on to the host that the network finds at the target.
func (nw *Network) send(t *nodeTransport, out transport.Outbound) error {
	if nw.hosts == nil {
		return t.Transport.Send(out)
	}
	n := t.process.node
	at, ok := nw.locate(n, out.Target)
	switch {
	case !ok:
		return nil
	case at == n.address:
		nw.Inject(out.Target, at, ClusterName, max(out.Version, transport.MinWireVersion), out.Envelope.AppendTo(nil), loopbackLatency)
		return nil
	}
	out.Target = at
	return t.Transport.Send(out)
}

// sourceOf returns the address that receivers see as the source of a datagram.
func (h *hosts) sourceOf(at netip.AddrPort) netip.AddrPort {
	if n := h.attached[at]; n != nil && n.External().IsValid() {
		return n.External()
	}
	return at
}

// peer returns the running node that answers a node at an address, or nil.
func (nw *Network) peer(from *Node, target netip.AddrPort) *Node {
	if nw.hosts != nil {
		at, ok := nw.locate(from, target)
		if !ok {
			return nil
		}
		target = at
	}
	return nw.nodes[target]
}

// TravelBetween draws the travel time of a message between the hosts of two nodes, over the same links
// as the datagrams of the protocol. ok is false if the message does not arrive.
func (nw *Network) TravelBetween(from, to *Node, rng *rand.Rand) (delay time.Duration, ok bool) {
	if from == to {
		return loopbackLatency, true
	}
	for _, end := range []*Node{from, to} {
		if !end.External().IsValid() || end.Running() && (end.process.blocked || end.clock.isFrozen(nw.cluster.now)) {
			return 0, false
		}
	}
	return nw.Travel(from.address, to.address, rng)
}

// DialError returns the error of package net for a connection that was not made.
func DialError(cause error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: cause} }
