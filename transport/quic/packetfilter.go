package quic

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/hearsay-gossip/hearsay/transport"
)

// packetFilter selects the received packets that reach QUIC, and the addresses to which
// the socket can send.
type packetFilter struct {
	bound      netip.AddrPort
	addresses  transport.Filter
	permitsAll bool // the address filter has no rules
	// countDrop is called for each packet that does not reach QUIC.
	countDrop func(transport.DropCause)
	// reportUDP is called for each packet that looks like one of the transport udp. It may be nil.
	reportUDP func(from netip.AddrPort)
}

// quicBits are the header form bit and the fixed bit in the first byte of a packet.
// A QUIC packet sets at least one of them (RFC 9000 §17).
const quicBits = 0xc0

// notUDPBits are 0 in the first byte of each datagram of the transport udp. They include the fixed bit of QUIC.
const notUDPBits = 0x70

// accepts reports whether a packet is for QUIC. It counts a rejected packet.
func (f *packetFilter) accepts(from net.Addr, packet []byte) bool {
	if !f.permitsAll && !f.addresses.Permits(addrPort(from).Addr()) {
		f.countDrop(transport.DropFiltered)
		return false
	}
	if len(packet) > 0 && packet[0]&notUDPBits == 0 && f.reportUDP != nil {
		f.reportUDP(addrPort(from))
	}
	if len(packet) > 0 && packet[0]&quicBits == 0 {
		f.countDrop(transport.DropMalformed)
		return false
	}
	return true
}

// addrPort converts an address of this socket. It returns IPv4 addresses without
// the IPv6 mapping.
func addrPort(address net.Addr) netip.AddrPort {
	udp, ok := address.(*net.UDPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	mapped := udp.AddrPort()
	return netip.AddrPortFrom(mapped.Addr().Unmap(), mapped.Port())
}

// localAddress returns the address to which a connection is bound.
func localAddress(conn net.PacketConn) (netip.AddrPort, error) {
	if bound := addrPort(conn.LocalAddr()); bound.IsValid() {
		return bound, nil
	}
	return netip.AddrPort{}, fmt.Errorf("Conn has the local address %T %[1]v: give a connection whose LocalAddr is a *net.UDPAddr", conn.LocalAddr())
}
