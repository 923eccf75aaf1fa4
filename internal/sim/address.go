package sim

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/node/address"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// system implements address.Host for the host of a node.
type system struct{ *Node }

// errNoRoute is the error of a host without a network.
var errNoRoute = errors.New("network is unreachable")

// localhost is the source of packets to loopback addresses.
var localhost = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// Route returns the source of packets to a target.
func (s system) Route(target netip.AddrPort) (netip.Addr, error) {
	h := s.host
	switch {
	case target.Addr().IsLoopback():
		return localhost, nil
	case s.Has(target.Addr()):
		return target.Addr(), nil
	case len(h.Interfaces) == 0:
		return netip.Addr{}, errNoRoute
	case slices.Contains(h.Interfaces, h.External.Addr()):
		return h.External.Addr(), nil
	}
	return h.Interfaces[0], nil
}

// Addresses returns the addresses of the interfaces.
func (s system) Addresses() []netip.Addr {
	return append([]netip.Addr{localhost}, s.host.Interfaces...)
}

// Has reports whether the host has an address.
func (s system) Has(ip netip.Addr) bool { return s.hasIP(ip) }

// chooseAddress makes the process choose its address as at its start. The node is bound to all
// addresses of its host.
func (n *Node) chooseAddress() *address.Chooser {
	return address.New(system{n}, []address.Network{{
		Name:       memory.NetworkName,
		Bound:      netip.AddrPortFrom(netip.IPv4Unspecified(), n.address.Port()),
		Configured: n.host.Advertise,
	}}, n.cluster.seedAddresses(n))
}

// advertised returns the address that the process has chosen, or the zero value on the usual host.
func (p *process) advertised() netip.AddrPort {
	if p.machine.Addresses == nil {
		return netip.AddrPort{}
	}
	return p.machine.Addresses.Endpoints()[0].Address
}

// endpoints returns the addresses in the record of a process that starts now.
func (n *Node) endpoints() []membership.Endpoint {
	if n.host != nil {
		return n.chooseAddress().Endpoints()
	}
	return []membership.Endpoint{{Network: memory.NetworkName, Address: n.address}}
}
