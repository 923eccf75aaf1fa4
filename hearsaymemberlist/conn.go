package hearsaymemberlist

import (
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
)

// NewPacketConn adapts the transport in conf to a udp.Config.Conn that can exchange datagrams with nodes started by
// [Create]. Use it in a program that has dropped memberlist but keeps a custom Transport. Deadlines are not supported.
// Close shuts the transport down.
func NewPacketConn(conf *memberlist.Config) (net.PacketConn, error) {
	p, err := openPort(conf)
	if err != nil {
		return nil, err
	}
	go drain(p.stopped, p.packets, func(*memberlist.Packet) {})                 // no original reads them
	go drain(p.stopped, p.StreamCh(), func(stream net.Conn) { stream.Close() }) // so that a Join of the original fails at once
	return &conn{port: p, local: p.self, keeper: admitAll{}, ownsPort: true}, nil
}

// conn is hearsay's side of a port, as a net.PacketConn.
type conn struct {
	port     *port
	local    netip.AddrPort // with the unspecified address of IPv6, hearsay sends to both families
	keeper   gatekeeper
	ownsPort bool // no original shares the port, so Close stops it
}

// gatekeeper decides about each datagram of a conn.
type gatekeeper interface {
	// admitOutgoing returns the packet to send, or nil, and the name of the receiver if that is known.
	admitOutgoing(datagram []byte, to netip.AddrPort) (packet []byte, name string)
	// admitIncoming returns the datagram for hearsay, or nil.
	admitIncoming(packet []byte, from netip.AddrPort) (datagram []byte)
}

// admitAll is the gatekeeper of a node without memberlist.
type admitAll struct{}

func (admitAll) admitOutgoing(datagram []byte, _ netip.AddrPort) ([]byte, string) {
	return datagram, ""
}

func (admitAll) admitIncoming(packet []byte, _ netip.AddrPort) []byte {
	_, datagram, _ := cutHail(packet)
	return datagram
}

func (c *conn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		select {
		case packet := <-c.port.datagrams:
			from := packet.From.(*net.UDPAddr).AddrPort()
			datagram := c.keeper.admitIncoming(packet.Buf, netip.AddrPortFrom(from.Addr().Unmap(), from.Port()))
			if datagram != nil {
				return copy(b, datagram), packet.From, nil
			}
		case <-c.port.open.Done():
			return 0, nil, net.ErrClosed
		}
	}
}

func (c *conn) WriteTo(b []byte, to net.Addr) (int, error) {
	peer, err := netip.ParseAddrPort(to.String())
	if err != nil {
		return 0, err
	}
	packet, name := c.keeper.admitOutgoing(b, peer)
	if packet == nil {
		return len(b), nil // as if it were lost
	}
	return len(b), c.port.send(packet, memberlist.Address{Addr: to.String(), Name: name})
}

func (c *conn) Close() error {
	if c.ownsPort {
		return c.port.stop()
	}
	c.port.close()
	return nil
}

func (c *conn) LocalAddr() net.Addr            { return net.UDPAddrFromAddrPort(c.local) }
func (*conn) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (*conn) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (*conn) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }
