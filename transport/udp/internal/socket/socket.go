package socket

import (
	"net"
	"net/netip"
)

// WriteBatch is the largest number of datagrams that one call of Socket.Write
// passes to the system. More than 32 save no measurable time.
const WriteBatch = 32

// Options configures a Socket.
type Options struct {
	// MaxBytes is the size of the largest datagram to receive.
	MaxBytes int
	// Lost is called with the number of datagrams that the system has discarded
	// since the last call because the receive buffer was full. The goroutine in
	// Read calls it. Only Linux reports this number. Lost may be nil.
	Lost func(datagrams uint32)
	// MayCoalesce lets the Socket set UDP_GRO on Linux when the first burst arrives.
	// Leave it unset for a socket that may outlive the Socket: its next reader would take
	// several datagrams for one. If the option is set already, the Socket uses it.
	MayCoalesce bool
}

// Datagram is one datagram to send.
type Datagram struct {
	Target netip.AddrPort
	Bytes  []byte
	// Source is an address of this host in the family of Target. With the zero value, the system chooses. See SetsSources.
	Source netip.Addr
	// IsExtra marks a datagram that is useless without its Source, and no loss. Only the caller reads it.
	IsExtra bool
}

// Received is one received datagram.
type Received struct {
	// Source is the sender's address. IPv4 addresses are never IPv6-mapped.
	Source netip.AddrPort
	// Bytes is valid until the deliver function returns. A datagram that is
	// larger than Options.MaxBytes is cut to Options.MaxBytes + 1 bytes.
	Bytes []byte
}

// Socket sends and receives datagrams. One goroutine may call Read. Another one
// may call Write or TryWrite at the same time. To end a call that waits, close
// the connection.
type Socket interface {
	// Read waits for datagrams and passes them to deliver in batches. It returns
	// only with an error.
	Read(deliver func(batch []Received)) error
	// Write waits until the system accepts datagrams. It returns how many of
	// batch were sent, counted from the first. An error concerns the next one.
	// Without an error, that may still be only a part of batch, or none. The caller
	// then calls ReadICMP, and passes the rest to Write again.
	Write(batch []*Datagram) (sent int, err error)
	// TryWrite sends d if the system accepts it without waiting. It reports
	// whether d was sent. If it was not, the caller passes d to Write.
	TryWrite(d *Datagram) (sent bool)
	// ReadICMP reads the ICMP errors that earlier datagrams have caused. It calls
	// unreachable with each target whose own host reports that the port is
	// closed. It returns the number of ICMP errors of any kind since the socket
	// was opened, as far as they were read. ReadICMP does not wait and is safe for
	// concurrent use. Systems other than Linux report no ICMP errors.
	ReadICMP(unreachable func(target netip.AddrPort)) (total uint64)
	// CanReach reports whether the socket can send to the address family of addr.
	CanReach(addr netip.Addr) bool
}

// LocalAddress returns the address to which conn is bound. It reports false if
// that is not a UDP address.
func LocalAddress(conn net.PacketConn) (netip.AddrPort, bool) {
	local, ok := conn.LocalAddr().(*net.UDPAddr)
	if !ok {
		return netip.AddrPort{}, false
	}
	bound := unmap(local.AddrPort())
	return bound, bound.IsValid()
}

// unmap converts an IPv6-mapped IPv4 address to the plain IPv4 address. Members
// are identified by address, so each address must have one form.
func unmap(address netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(address.Addr().Unmap(), address.Port())
}

// families are the address families to which a socket can send.
type families struct{ v4, v6 bool }

// familiesOf returns the families of a socket that is bound to an address. A
// socket that is bound to :: also sends to IPv4 addresses if it is dual-stack.
func familiesOf(bound netip.Addr, dualStack bool) families {
	switch {
	case bound.Unmap().Is4():
		return families{v4: true}
	case bound.IsUnspecified():
		return families{v4: dualStack, v6: true}
	default:
		return families{v6: true}
	}
}

// CanReach implements Socket.
func (f families) CanReach(addr netip.Addr) bool {
	return addr.Is4() && f.v4 || addr.Is6() && f.v6
}
