package memnet

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

// window is the number of unread bytes at which the writer of a connection waits.
const window = 64 << 10

// Listener accepts the connections of [Network.DialContext]. It implements net.Listener, with
// addresses of the type *net.TCPAddr.
type Listener struct {
	network *Network
	at      netip.AddrPort

	state    monitor
	backlog  []net.Conn
	isClosed bool
}

// Listen returns a listener with an address. For the port 0 it chooses a free one.
func (n *Network) Listen(at netip.AddrPort) (*Listener, error) {
	l := &Listener{network: n}
	l.state.init()
	n.mu.Lock()
	defer n.mu.Unlock()
	var err error
	if l.at, err = n.listeners.bind("tcp", at, l); err != nil {
		return nil, err
	}
	return l, nil
}

// DialContext connects to the listener with an address such as 127.0.0.1:80. As with TCP, it does
// not wait for Accept. It has the signature that http.Transport needs.
func (n *Network) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return n.dial(ctx, netip.Addr{}, network, address)
}

// DialFrom returns a DialContext whose connections come from an IP address other than loopback.
func (n *Network) DialFrom(ip netip.Addr) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return n.dial(ctx, ip, network, address)
	}
}

func (n *Network) dial(ctx context.Context, from netip.Addr, network, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l, ok := n.listeners.find(to)
	if !ok {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: net.TCPAddrFromAddrPort(to), Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	state := new(monitor)
	state.init()
	client := &conn{state: state, at: netip.AddrPortFrom(cmp.Or(from, loopback(to.Addr())), n.listeners.choose())}
	client.peer = &conn{state: state, at: to, peer: client}
	l.state.update(func() { l.backlog = append(l.backlog, client.peer) })
	return client, nil
}

// Accept waits for the next connection.
func (l *Listener) Accept() (net.Conn, error) {
	l.state.Lock()
	defer l.state.Unlock()
	for !l.isClosed && len(l.backlog) == 0 {
		l.state.changed.Wait()
	}
	if l.isClosed {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
	next := l.backlog[0]
	l.backlog = l.backlog[1:]
	return next, nil
}

// Close frees the address, and closes the connections that were not accepted.
func (l *Listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners.bound[l.at] != l {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
	delete(l.network.listeners.bound, l.at)
	l.state.update(func() {
		for _, waiting := range l.backlog {
			waiting.Close()
		}
		l.isClosed, l.backlog = true, nil
	})
	return nil
}

// Addr returns the address of the listener as a *net.TCPAddr.
func (l *Listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

// conn is one end of a connection. Unlike with net.Pipe, a short write does not wait for its reader.
type conn struct {
	at   netip.AddrPort
	peer *conn

	// state guards the other fields of both ends.
	state                       *monitor
	unread                      bytes.Buffer
	readDeadline, writeDeadline time.Time
	isClosed                    bool
}

func (c *conn) Read(buffer []byte) (int, error) {
	c.state.Lock()
	defer c.state.Unlock()
	err := c.state.await(&c.readDeadline, func() bool { return c.isClosed || c.peer.isClosed || c.unread.Len() > 0 })
	switch {
	case c.isClosed:
		return 0, c.failed("read", net.ErrClosed)
	case err != nil:
		return 0, c.failed("read", err)
	case c.unread.Len() == 0:
		return 0, io.EOF
	}
	c.state.changed.Broadcast()
	return c.unread.Read(buffer)
}

func (c *conn) Write(data []byte) (written int, _ error) {
	c.state.Lock()
	defer c.state.Unlock()
	for {
		err := c.state.await(&c.writeDeadline, func() bool { return c.isClosed || c.peer.isClosed || c.peer.unread.Len() < window })
		switch {
		case c.isClosed:
			return written, c.failed("write", net.ErrClosed)
		case err != nil:
			return written, c.failed("write", err)
		case c.peer.isClosed:
			return written, c.failed("write", os.NewSyscallError("write", syscall.EPIPE))
		}
		part := data[written:min(len(data), written+window-c.peer.unread.Len())]
		c.peer.unread.Write(part)
		c.state.changed.Broadcast()
		written += len(part)
		if written == len(data) {
			return written, nil
		}
	}
}

func (c *conn) Close() error {
	c.state.update(func() { c.isClosed = true })
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.at) }
func (c *conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }

func (c *conn) SetDeadline(deadline time.Time) error {
	c.state.update(func() { c.readDeadline, c.writeDeadline = deadline, deadline })
	return nil
}

func (c *conn) SetReadDeadline(deadline time.Time) error {
	c.state.update(func() { c.readDeadline = deadline })
	return nil
}

func (c *conn) SetWriteDeadline(deadline time.Time) error {
	c.state.update(func() { c.writeDeadline = deadline })
	return nil
}

func (c *conn) failed(operation string, err error) error {
	return &net.OpError{Op: operation, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}
