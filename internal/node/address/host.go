package address

import (
	"net"
	"net/netip"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
)

// Host gives access to the network configuration of a host.
type Host interface {
	// Route returns the local address from which the host reaches a target.
	Route(target netip.AddrPort) (netip.Addr, error)
	// Addresses returns the addresses of the network interfaces, or none if the host cannot be asked.
	Addresses() []netip.Addr
	// Has reports whether an address belongs to the host. It is true if the host cannot be asked.
	Has(netip.Addr) bool
}

// System is the host on which the program runs.
type System struct{}

// Route connects a UDP socket to the target, which sends nothing.
func (System) Route(target netip.AddrPort) (netip.Addr, error) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(target))
	if err != nil {
		return netip.Addr{}, err
	}
	defer func() { _ = conn.Close() }() // no data was written
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}

// Addresses omits interfaces without a connection, such as the bridge of a container engine that has
// no container.
func (System) Addresses() []netip.Addr {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil
	}
	var found []netip.Addr
	for _, i := range interfaces {
		addresses, err := i.Addrs()
		if err != nil || i.Flags&net.FlagUp == 0 || i.Flags&net.FlagRunning == 0 {
			continue
		}
		for _, address := range addresses {
			if prefix, err := netip.ParsePrefix(address.String()); err == nil {
				found = append(found, prefix.Addr().Unmap())
			}
		}
	}
	return found
}

// Has binds a socket to the address. That is faster than to list the addresses of all interfaces.
func (System) Has(ip netip.Addr) bool {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	if err != nil {
		// Other errors say nothing about the address: the process may have no free file descriptor, or the host no port.
		return !oserror.Is(err, syscall.EADDRNOTAVAIL)
	}
	_ = conn.Close() // no data was written
	return true
}
