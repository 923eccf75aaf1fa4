package quic

import (
	"net"
	"net/netip"

	"golang.org/x/net/ipv4"

	"github.com/hearsay-gossip/hearsay/transport/internal/bind"
	"github.com/hearsay-gossip/hearsay/transport/internal/icmp"
)

// systemSocket is a UDP socket of the operating system. It drops filtered packets
// before QUIC processes them, and without an answer. quic-go's own hooks would send
// one.
type systemSocket struct {
	*net.UDPConn
	packetFilter
	errorFilter
	messages *messageConn
	batches  trainReader
}

// listenUDP binds a UDP socket. An IPv4 address gets an IPv4 socket, and :: a
// socket for both families.
func listenUDP(address netip.AddrPort) (*net.UDPConn, error) {
	conn, err := bind.UDP(address)
	return conn, bind.Explain(address, err)
}

// newPacketSocket returns a net.PacketConn for a connection. If it fails, the caller
// keeps the connection.
func newPacketSocket(conn net.PacketConn, filter packetFilter, reports socketReports) (net.PacketConn, error) {
	system, ok := conn.(*net.UDPConn)
	if !ok {
		return &customSocket{PacketConn: conn, packetFilter: filter, errorFilter: errorFilter{socketReports: reports}}, nil
	}
	raw, err := system.SyscallConn()
	if err != nil {
		return nil, err
	}
	// Without ICMP errors, a dial to a closed port ends by its timeout.
	bound := filter.bound.Addr()
	_ = icmp.Enable(raw, bound.Is4() || bound.IsUnspecified(), bound.Is6())
	messages := newMessageConn(system, raw)
	return &systemSocket{
		UDPConn: system, packetFilter: filter, messages: messages, batches: trainReader{conn: messages, raw: raw},
		errorFilter: errorFilter{socketReports: reports, raw: raw},
	}, nil
}

// ReadBatch is used by quic-go on systems with recvmmsg. A rejected packet stays in
// the batch with length 0, which quic-go skips. A reordered or empty batch would be
// an error for quic-go.
func (s *systemSocket) ReadBatch(messages []ipv4.Message, flags int) (n int, err error) {
	err = s.read(func() (err error) {
		n, err = s.batches.readBatch(messages, flags)
		return err
	})
	for i := range messages[:max(n, 0)] {
		if m := &messages[i]; !s.accepts(m.Addr, m.Buffers[0][:m.N]) {
			m.N = 0
		}
	}
	return n, err
}

// ReadFrom is used by quic-go on other systems.
func (s *systemSocket) ReadFrom(buffer []byte) (int, net.Addr, error) {
	return readAccepted(s.UDPConn, &s.packetFilter, &s.errorFilter, buffer)
}

// WriteMsgUDP is used by quic-go on systems with control messages.
func (s *systemSocket) WriteMsgUDP(packet, control []byte, to *net.UDPAddr) (n, controlled int, err error) {
	if err := s.send(packet, control, to); err != nil {
		return 0, 0, err
	}
	return len(packet), len(control), nil
}

// send sends a packet, or a train of them.
//
// The control message of an accepted connection names the local address at which the peer has
// connected. If this host no longer has it, the packet leaves from another address.
func (s *systemSocket) send(packet, control []byte, to *net.UDPAddr) error {
	err := s.write(func() error { return s.messages.write(packet, control, to) })
	switch {
	case isSplitError(err, control):
		return err // quic-go then sends the packets one by one
	case hasNoRoute(err) && len(control) > 0 && len(packet) <= packetBytes:
		if s.messages.write(packet, nil, to) == nil {
			err = errSourceGone
		}
	}
	return s.report(to, err)
}

// WriteTo is used by quic-go on other systems.
func (s *systemSocket) WriteTo(packet []byte, to net.Addr) (int, error) {
	return len(packet), s.report(to, s.write(func() error {
		_, err := s.UDPConn.WriteTo(packet, to)
		return err
	}))
}

// plainSocket hides the descriptor of a systemSocket from quic-go. That refuses a socket on which it cannot set
// the options for ECN, fragmentation and local addresses, although it works without them.
type plainSocket struct{ bufferedConn }

// bufferedConn is a socket whose buffers quic-go can enlarge.
type bufferedConn interface {
	net.PacketConn
	SetReadBuffer(bytes int) error
	SetWriteBuffer(bytes int) error
}

// customSocket is a Config.Conn that is not a *net.UDPConn.
type customSocket struct {
	net.PacketConn
	packetFilter
	errorFilter
}

// ReadFrom implements net.PacketConn for quic-go.
func (s *customSocket) ReadFrom(buffer []byte) (int, net.Addr, error) {
	return readAccepted(s.PacketConn, &s.packetFilter, &s.errorFilter, buffer)
}

// WriteTo implements net.PacketConn for quic-go.
func (s *customSocket) WriteTo(packet []byte, to net.Addr) (int, error) {
	_, err := s.PacketConn.WriteTo(packet, to)
	return len(packet), s.report(to, err)
}

// readAccepted reads the next packet that is for QUIC.
func readAccepted(conn net.PacketConn, packets *packetFilter, failures *errorFilter, buffer []byte) (n int, from net.Addr, err error) {
	for {
		err = failures.read(func() (err error) {
			n, from, err = conn.ReadFrom(buffer)
			return err
		})
		if err != nil || packets.accepts(from, buffer[:n]) {
			return n, from, err
		}
	}
}
