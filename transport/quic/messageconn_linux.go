package quic

import (
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/transport/internal/mmsg"
	"github.com/hearsay-gossip/hearsay/transport/internal/sockio"
)

// messageConn reads and writes packets with their control messages. Unlike packages net and ipv4, it uses a sockio.Window,
// and allocates only when the sender changes.
type messageConn struct {
	raw    syscall.RawConn
	domain int // AF_INET or AF_INET6

	// Only the reading goroutine uses these. quic-go keeps addresses, and changes none.
	in         *mmsg.Batch
	receive    func(fd uintptr) bool
	source     netip.AddrPort
	sourceAddr *net.UDPAddr

	// Each connection of quic-go writes from its own goroutine.
	outMu sync.Mutex
	out   *mmsg.Batch
	send  func(fd uintptr) bool
}

func newMessageConn(conn *net.UDPConn, raw syscall.RawConn) *messageConn {
	window := new(sockio.Window)
	c := &messageConn{raw: raw, domain: unix.AF_INET6, in: mmsg.New(0, window), out: mmsg.New(1, window)}
	if local, ok := conn.LocalAddr().(*net.UDPAddr); ok && len(local.IP) == net.IPv4len {
		c.domain = unix.AF_INET
	}
	c.receive, c.send, c.out.Count = c.in.Receive, c.out.Send, 1
	return c
}

// readBatch reads at least one message, unless it fails. Each has one buffer.
func (c *messageConn) readBatch(messages []ipv4.Message, _ int) (int, error) {
	c.in.Count = len(messages)
	if len(c.in.Messages) != len(messages) {
		c.in.Resize(len(messages))
	}
	for i := range messages {
		c.in.SetBuffers(i, messages[i].Buffers[0], messages[i].OOB)
		c.in.Messages[i].Header.Namelen = unix.SizeofSockaddrInet6
	}
	if err := c.raw.Read(c.receive); err != nil {
		return 0, err
	}
	if c.in.Errno != 0 {
		return 0, os.NewSyscallError("recvmmsg", c.in.Errno)
	}
	for i := range c.in.Transferred {
		if source := c.in.Source(i); source != c.source || c.sourceAddr == nil {
			c.source, c.sourceAddr = source, net.UDPAddrFromAddrPort(source)
		}
		m, got := &messages[i], &c.in.Messages[i]
		m.N, m.NN, m.Flags, m.Addr = int(got.Bytes), int(got.Header.Controllen), int(got.Header.Flags), c.sourceAddr
	}
	return c.in.Transferred, nil
}

// write is safe for concurrent use. It waits while the socket's buffer is full.
func (c *messageConn) write(packet, control []byte, to *net.UDPAddr) error {
	target := addrPort(to)
	if c.domain == unix.AF_INET && !target.Addr().Is4() {
		return os.NewSyscallError("sendmmsg", unix.EAFNOSUPPORT)
	}
	c.outMu.Lock()
	defer c.outMu.Unlock()
	c.out.SetTarget(0, target, c.domain)
	c.out.SetBuffers(0, packet, control)
	if err := c.raw.Write(c.send); err != nil || c.out.Errno == 0 {
		return err
	}
	return &net.OpError{Op: "write", Net: "udp", Addr: to, Err: os.NewSyscallError("sendmmsg", c.out.Errno)}
}
