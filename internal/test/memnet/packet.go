package memnet

import (
	"bytes"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

const (
	// queueLength is the number of unread datagrams at which a socket drops further ones.
	queueLength = 4096
	// maxDatagram is the largest payload of UDP over IPv4.
	maxDatagram = 65507
)

// PacketConn is a datagram socket. It implements net.PacketConn, with addresses of the type
// *net.UDPAddr.
type PacketConn struct {
	network *Network
	at      netip.AddrPort

	state    monitor
	queue    []datagram
	deadline time.Time
	isClosed bool
}

type datagram struct {
	from    netip.AddrPort
	payload []byte
}

// ListenPacket returns a socket with an address. For the port 0 it chooses a free one. An address
// that is in use gives the error of a kernel.
func (n *Network) ListenPacket(at netip.AddrPort) (*PacketConn, error) {
	c := &PacketConn{network: n}
	c.state.init()
	n.mu.Lock()
	defer n.mu.Unlock()
	var err error
	if c.at, err = n.sockets.bind("udp", at, c); err != nil {
		return nil, err
	}
	return c, nil
}

// AddrPort returns the address of the socket.
func (c *PacketConn) AddrPort() netip.AddrPort { return c.at }

// LocalAddr returns the address of the socket as a *net.UDPAddr.
func (c *PacketConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(c.at) }

// ReadFromUDPAddrPort waits for a datagram. What does not fit into the buffer is lost.
func (c *PacketConn) ReadFromUDPAddrPort(buffer []byte) (int, netip.AddrPort, error) {
	c.state.Lock()
	defer c.state.Unlock()
	err := c.state.await(&c.deadline, func() bool { return c.isClosed || len(c.queue) > 0 })
	if c.isClosed {
		err = net.ErrClosed
	}
	if err != nil {
		return 0, netip.AddrPort{}, c.failed("read", err)
	}
	next := c.queue[0]
	c.queue[0], c.queue = datagram{}, c.queue[1:]
	return copy(buffer, next.payload), next.from, nil
}

// ReadFrom is ReadFromUDPAddrPort for net.PacketConn.
func (c *PacketConn) ReadFrom(buffer []byte) (int, net.Addr, error) {
	n, from, err := c.ReadFromUDPAddrPort(buffer)
	if err != nil {
		return 0, nil, err
	}
	return n, net.UDPAddrFromAddrPort(from), nil
}

// WriteToUDPAddrPort sends a datagram, and never waits. The datagram is lost if no socket has the
// address, or if its queue is full. A socket on all addresses sends from loopback.
func (c *PacketConn) WriteToUDPAddrPort(payload []byte, to netip.AddrPort) (int, error) {
	if len(payload) > maxDatagram {
		return 0, c.failed("write", os.NewSyscallError("sendto", syscall.EMSGSIZE))
	}
	from := c.at
	if from.Addr().IsUnspecified() {
		from = netip.AddrPortFrom(loopback(to.Addr()), from.Port())
	}
	c.network.mu.Lock()
	isOpen := c.network.sockets.bound[c.at] == c
	receiver, isKnown := c.network.sockets.find(to)
	c.network.mu.Unlock()
	if !isOpen {
		return 0, c.failed("write", net.ErrClosed)
	}
	if isKnown {
		receiver.state.update(func() {
			if len(receiver.queue) < queueLength {
				receiver.queue = append(receiver.queue, datagram{from, bytes.Clone(payload)})
			}
		})
	}
	return len(payload), nil
}

// WriteTo is WriteToUDPAddrPort for net.PacketConn.
func (c *PacketConn) WriteTo(payload []byte, to net.Addr) (int, error) {
	address, ok := to.(*net.UDPAddr)
	if !ok {
		return 0, c.failed("write", syscall.EINVAL)
	}
	return c.WriteToUDPAddrPort(payload, address.AddrPort())
}

// Close frees the address, and ends all reads.
func (c *PacketConn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.network.sockets.bound[c.at] != c {
		return c.failed("close", net.ErrClosed)
	}
	delete(c.network.sockets.bound, c.at)
	c.state.update(func() { c.isClosed, c.queue = true, nil })
	return nil
}

// SetDeadline is SetReadDeadline, because writes never wait.
func (c *PacketConn) SetDeadline(deadline time.Time) error { return c.SetReadDeadline(deadline) }

// SetReadDeadline sets the time at which reads fail, also those that are waiting.
func (c *PacketConn) SetReadDeadline(deadline time.Time) error {
	c.state.update(func() { c.deadline = deadline })
	return nil
}

// SetWriteDeadline does nothing, because writes never wait.
func (c *PacketConn) SetWriteDeadline(time.Time) error { return nil }

// SetReadBuffer does nothing. Without the method, quic-go logs a warning.
func (c *PacketConn) SetReadBuffer(int) error { return nil }

// SetWriteBuffer does nothing. Without the method, quic-go logs a warning.
func (c *PacketConn) SetWriteBuffer(int) error { return nil }

func (c *PacketConn) failed(operation string, err error) error {
	return &net.OpError{Op: operation, Net: "udp", Source: c.LocalAddr(), Err: err}
}
