package memnet

import (
	"net"
	"sync/atomic"
)

// Firewall drops all datagrams from and to some sockets while it is shut. The zero value is open.
type Firewall struct{ isShut atomic.Bool }

// Shut begins to drop datagrams.
func (f *Firewall) Shut() { f.isShut.Store(true) }

// Open lets them pass again.
func (f *Firewall) Open() { f.isShut.Store(false) }

// Guard returns a socket behind the firewall.
func (f *Firewall) Guard(socket net.PacketConn) net.PacketConn { return guardedConn{socket, f} }

type guardedConn struct {
	net.PacketConn
	firewall *Firewall
}

// ReadFrom implements net.PacketConn.
func (c guardedConn) ReadFrom(buffer []byte) (int, net.Addr, error) {
	for {
		n, from, err := c.PacketConn.ReadFrom(buffer)
		if err != nil || !c.firewall.isShut.Load() {
			return n, from, err
		}
	}
}

// WriteTo implements net.PacketConn.
func (c guardedConn) WriteTo(payload []byte, to net.Addr) (int, error) {
	if c.firewall.isShut.Load() {
		return len(payload), nil
	}
	return c.PacketConn.WriteTo(payload, to)
}
