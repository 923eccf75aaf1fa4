package bind

import (
	"errors"
	"net"
	"net/netip"
	"os"
)

// MayChooseSource reports whether a node could send to target from its advertised address, by the addresses alone.
// A socket that is bound to one address has no choice. Nor does an address reach the other family or another scope.
func MayChooseSource(bound, advertised, target netip.Addr) bool {
	switch {
	case !bound.IsUnspecified(), !advertised.IsValid():
		return false
	case advertised.IsLinkLocalUnicast(), target.IsLinkLocalUnicast():
		return false
	}
	return advertised.Is4() == target.Is4() && advertised.IsLoopback() == target.IsLoopback()
}

// IsSecondSource reports whether this host can send to target from the advertised address, but would choose another one by
// itself. It sends nothing. An error means that the system cannot be asked now, as without a free file descriptor.
func IsSecondSource(advertised netip.Addr, target netip.AddrPort) (bool, error) {
	usual, err := route(nil, target)
	if err != nil || usual == advertised {
		return false, err
	}
	chosen, err := route(&net.UDPAddr{IP: advertised.AsSlice()}, target)
	return chosen.IsValid(), err
}

// route returns the source address of packets to target, or the zero value if there is no route. from may be nil.
func route(from *net.UDPAddr, target netip.AddrPort) (netip.Addr, error) {
	conn, err := net.DialUDP("udp", from, net.UDPAddrFromAddrPort(target))
	if err != nil {
		call, isCall := errors.AsType[*os.SyscallError](err)
		if isCall && call.Syscall == "socket" {
			return netip.Addr{}, err
		}
		return netip.Addr{}, nil
	}
	defer func() { _ = conn.Close() }() // no data was written
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}
