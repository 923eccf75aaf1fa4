package memnet

import (
	"net"
	"time"
)

// SlowConn is a socket on a slow link: each write waits before it sends.
type SlowConn struct {
	*PacketConn
	// Delay returns the time that a datagram of size bytes takes.
	Delay func(size int, to net.Addr) time.Duration
}

// WriteTo implements net.PacketConn.
func (c SlowConn) WriteTo(payload []byte, to net.Addr) (int, error) {
	time.Sleep(c.Delay(len(payload), to))
	return c.PacketConn.WriteTo(payload, to)
}
