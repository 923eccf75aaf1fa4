//go:build !linux

package socket

import (
	"net"
	"runtime"
)

// New returns a Socket that uses conn.
func New(conn net.PacketConn, options Options) (Socket, error) {
	return NewSingle(conn, options), nil
}

// isDualStack reports whether a socket that is bound to :: also sends to IPv4
// addresses. Package net asks for that on every system. OpenBSD and DragonFly BSD
// do not support it.
func isDualStack(*net.UDPConn) bool {
	return runtime.GOOS != "openbsd" && runtime.GOOS != "dragonfly"
}

// SetsSources reports whether a socket obeys Datagram.Source.
func SetsSources(Socket) bool { return false }
