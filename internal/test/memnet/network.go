package memnet

import (
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
)

// firstPort is the first port that a network chooses for the port 0.
const firstPort = 32768

// Network connects its sockets with each other, without loss or delay. The zero value is an empty
// network. It is safe for concurrent use.
type Network struct {
	mu        sync.Mutex
	sockets   ports[*PacketConn]
	listeners ports[*Listener]
}

// ports has the sockets of one protocol by their address.
type ports[T comparable] struct {
	bound map[netip.AddrPort]T
	// chosen is the number of ports that choose has returned.
	chosen int
}

// choose returns another port with each call. As in a kernel, a port that was just closed does not
// return soon.
func (p *ports[T]) choose() uint16 {
	p.chosen++
	return uint16(firstPort + (p.chosen-1)%(1<<16-firstPort))
}

// bind gives an address to a socket, and returns it. For the port 0 it chooses a free one.
func (p *ports[T]) bind(network string, at netip.AddrPort, socket T) (netip.AddrPort, error) {
	at = unmapped(at)
	for isAny := at.Port() == 0; isAny; _, isAny = p.find(at) {
		at = netip.AddrPortFrom(at.Addr(), p.choose())
	}
	if _, isTaken := p.find(at); isTaken {
		return at, &net.OpError{Op: "listen", Net: network, Addr: net.UDPAddrFromAddrPort(at), Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	if p.bound == nil {
		p.bound = make(map[netip.AddrPort]T)
	}
	p.bound[at] = socket
	return at, nil
}

// find returns the socket that receives what is sent to an address. A socket on 0.0.0.0 receives
// for all addresses of IPv4, and one on :: for all addresses.
func (p *ports[T]) find(to netip.AddrPort) (socket T, ok bool) {
	to = unmapped(to)
	if socket, ok = p.bound[to]; !ok && to.Addr().Is4() {
		socket, ok = p.bound[netip.AddrPortFrom(netip.IPv4Unspecified(), to.Port())]
	}
	if !ok {
		socket, ok = p.bound[netip.AddrPortFrom(netip.IPv6Unspecified(), to.Port())]
	}
	return socket, ok
}

func unmapped(address netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(address.Addr().Unmap(), address.Port())
}

// loopback returns the loopback address of the family of ip.
func loopback(ip netip.Addr) netip.Addr {
	if ip.Unmap().Is4() {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return netip.IPv6Loopback()
}
