package quic

import (
	"net"

	"golang.org/x/net/ipv4"

	"github.com/hearsay-gossip/hearsay/transport"
)

// Socket returns the socket of a transport that has one of the kernel.
func Socket(t transport.Transport) *net.UDPConn { return t.(*network).socket.(*systemSocket).UDPConn }

// ReadTrains lets conn receive trains, and returns the function that reads its packets.
func ReadTrains(conn *net.UDPConn) func([]ipv4.Message, int) (int, error) {
	raw, _ := conn.SyscallConn() // fails only for a nil conn
	r := &trainReader{conn: newMessageConn(conn, raw), raw: raw}
	r.begin()
	return r.readBatch
}
