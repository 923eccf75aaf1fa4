package hearsaymemberlist

import (
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
)

// NewPacketConn is for a program that has dropped memberlist, but keeps its own memberlist.Transport. It returns that
// transport as a connection for udp.Config.Conn, which exchanges hearsay's datagrams with the nodes of [Create]. Of conf,
// it uses the transport, the addresses and the label. The connection has no deadlines, and Close shuts the transport down.
func NewPacketConn(conf *memberlist.Config) (net.PacketConn, error) {
	p, err := openPort(conf, false)
	if err != nil {
		return nil, err
	}
	return &conn{p, func(netip.AddrPort, bool) (string, bool) { return "", true }, p.stop}, nil
}

// conn is hearsay's side of a port.
type conn struct {
	port  *port
	admit func(peer netip.AddrPort, isSender bool) (name string, ok bool) // decides about each datagram
	close func() error
}

func (c *conn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		select {
		case datagram := <-c.port.datagrams:
			from := datagram.From.(*net.UDPAddr).AddrPort()
			if _, ok := c.admit(netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), true); ok {
				return copy(b, datagram.Buf), datagram.From, nil
			}
		case <-c.port.open.Done():
			return 0, nil, net.ErrClosed
		}
	}
}

func (c *conn) WriteTo(b []byte, to net.Addr) (int, error) {
	peer, err := netip.ParseAddrPort(to.String())
	if c.port.open.Err() != nil {
		return 0, net.ErrClosed
	} else if name, ok := c.admit(peer, false); ok && err == nil {
		err = c.port.send(b, memberlist.Address{Addr: to.String(), Name: name})
	}
	return len(b), err
}

func (c *conn) Close() error                   { return c.close() }
func (c *conn) LocalAddr() net.Addr            { return net.UDPAddrFromAddrPort(c.port.self) }
func (*conn) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (*conn) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (*conn) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }
