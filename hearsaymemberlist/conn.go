package hearsaymemberlist

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
)

// NewPacketConn is for a program that has dropped memberlist, and keeps its own memberlist.Transport. It returns that
// transport as a connection for udp.Config.Conn, which exchanges hearsay's datagrams with nodes of [Create]. Of conf, it
// uses the transport, the addresses and the label. The connection has no deadlines, and Close shuts the transport down.
func NewPacketConn(conf *memberlist.Config) (net.PacketConn, error) {
	p, err := openPort(conf, loggerOf(conf))
	if err != nil {
		return nil, fmt.Errorf("hearsaymemberlist: %w", err)
	}
	p.admit = func(netip.AddrPort) (string, bool) { return "", true }
	go func() { // a Join of the original fails at once
		for {
			select {
			case stream := <-p.StreamCh():
				if stream == nil {
					return
				}
				stream.Close()
			case <-p.stopped:
				return
			}
		}
	}()
	return conn{p, p.stop}, nil
}

// conn is hearsay's side of a port.
type conn struct {
	port  *port
	close func() error
}

func (c conn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		select {
		case datagram := <-c.port.datagrams:
			if _, ok := c.port.admit(unmapped(datagram.From)); ok {
				return copy(b, datagram.Buf), datagram.From, nil
			}
		case <-c.port.closed:
			return 0, nil, net.ErrClosed
		}
	}
}

func (c conn) WriteTo(b []byte, to net.Addr) (int, error) {
	if isClosed(c.port.closed) {
		return 0, net.ErrClosed
	} else if name, ok := c.port.admit(unmapped(to)); ok {
		return len(b), c.port.send(b, memberlist.Address{Addr: to.String(), Name: name})
	}
	return len(b), nil
}

func (c conn) Close() error                   { return c.close() }
func (c conn) LocalAddr() net.Addr            { return net.UDPAddrFromAddrPort(c.port.self) }
func (conn) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (conn) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (conn) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

func unmapped(a net.Addr) netip.AddrPort {
	udp, _ := a.(*net.UDPAddr)
	return netip.AddrPortFrom(udp.AddrPort().Addr().Unmap(), udp.AddrPort().Port())
}
