package bind

import (
	"context"
	"net"
	"net/netip"
)

// listenUDP is a variable for tests.
var listenUDP = net.ListenUDP

// UDP binds a socket to an address of this host. An IPv4 address gets an IPv4 socket, also
// 0.0.0.0. The address :: stands for all addresses of the host: the socket uses IPv6 and IPv4.
// On a system without IPv6, it is an IPv4 socket. On OpenBSD and DragonFly BSD, a socket has one
// family, and :: stands for the IPv6 addresses.
func UDP(address netip.AddrPort) (*net.UDPConn, error) {
	if address.Addr().Unmap().Is4() {
		// On the network "udp", package net binds 0.0.0.0 to both families.
		return listenUDP("udp4", net.UDPAddrFromAddrPort(address))
	}
	conn, err := listenUDP("udp", net.UDPAddrFromAddrPort(address))
	if err != nil && address.Addr() == netip.IPv6Unspecified() && !hasIPv6() {
		return listenUDP("udp4", &net.UDPAddr{IP: net.IPv4zero, Port: int(address.Port())})
	}
	return conn, err
}

// hasIPv6 reports whether the system has IPv6 sockets. Linux has none if it was started with
// ipv6.disable=1 or was built without IPv6.
func hasIPv6() bool {
	conn, err := listenUDP("udp6", &net.UDPAddr{IP: net.IPv6unspecified})
	if err != nil {
		return false
	}
	_ = conn.Close() // it was never used
	return true
}

// TCP listens at an address of this host, with the address families of UDP.
func TCP(address netip.AddrPort) (net.Listener, error) {
	network := "tcp"
	if address.Addr() == netip.IPv6Unspecified() && !hasIPv6() {
		address = netip.AddrPortFrom(netip.IPv4Unspecified(), address.Port())
	}
	if address.Addr().Unmap().Is4() {
		network = "tcp4"
	}
	// The kernel's keep-alive would reach only the nearest proxy.
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	return config.Listen(context.Background(), network, net.TCPAddrFromAddrPort(address).String())
}
