//go:build !linux

package quic

import (
	"net"
	"syscall"

	"golang.org/x/net/ipv4"
)

// messageConn reads and writes packets with their control messages.
type messageConn struct {
	conn    *net.UDPConn
	batches *ipv4.PacketConn // also reads IPv6
}

func newMessageConn(conn *net.UDPConn, _ syscall.RawConn) *messageConn {
	return &messageConn{conn, ipv4.NewPacketConn(conn)}
}

func (c *messageConn) readBatch(messages []ipv4.Message, flags int) (int, error) {
	return c.batches.ReadBatch(messages, flags)
}

func (c *messageConn) write(packet, control []byte, to *net.UDPAddr) error {
	_, _, err := c.conn.WriteMsgUDP(packet, control, to)
	return err
}
