package icmp

import (
	"cmp"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/transport/internal/sockaddr"
)

// Types and codes of the ICMP error "port unreachable" (RFC 792, RFC 4443
// §3.1).
const (
	unreachable4     = 3
	portUnreachable4 = 3
	unreachable6     = 1
	portUnreachable6 = 4
)

const (
	// errorBytes is the size of the kernel's struct sock_extended_err: errno (4
	// bytes, native order), origin, type, code, padding, two numbers (4 bytes
	// each). The address of the host that sent the error follows.
	errorBytes = 16
	// maxErrors is the maximum number of errors that one call of Read reads.
	maxErrors = 64
)

// Enable makes the kernel queue the ICMP errors of a socket, for IPv4, IPv6 or
// both.
func Enable(conn syscall.RawConn, v4, v6 bool) error {
	var err4, err6 error
	err := conn.Control(func(fd uintptr) {
		if v4 {
			err4 = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_RECVERR, 1)
		}
		if v6 {
			err6 = unix.SetsockoptInt(int(fd), unix.SOL_IPV6, unix.IPV6_RECVERR, 1)
		}
	})
	return cmp.Or(err, err4, err6)
}

// Queue reads the ICMP errors that the kernel has queued for one socket. The
// zero value is ready to use. It is safe for concurrent use.
type Queue struct {
	mu      sync.Mutex
	payload [1]byte // first byte of the failed datagram; ignored
	control [512]byte
	zones   sockaddr.Zones
	closed  []netip.AddrPort // targets with a closed port; reused
	seen    atomic.Uint64
}

// Seen returns the last result of Read without reading. The caller of a system call can
// thus find out whether its error was an ICMP error of an earlier datagram: Read then
// returns more than Seen did before the call.
func (q *Queue) Seen() uint64 { return q.seen.Load() }

// Read reads up to 64 errors of conn. It calls report with each target if the
// target's own host reports a closed port. It ignores such errors from routers,
// firewalls and load balancers, because they may be wrong. It returns the
// number of ICMP errors of any kind that this Queue has read so far. Other
// errors are not counted: a system call has already returned them.
//
// Read does not block on the network. It calls report on the caller's
// goroutine; report must not call Read.
func (q *Queue) Read(conn syscall.RawConn, report func(target netip.AddrPort)) (seen uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = q.closed[:0]
	// Control fails only if the socket is closed. It has no queue then.
	_ = conn.Control(func(fd uintptr) {
		for range maxErrors {
			_, n, _, to, err := unix.Recvmsg(int(fd), q.payload[:], q.control[:], unix.MSG_ERRQUEUE|unix.MSG_DONTWAIT)
			if err == unix.EINTR {
				continue
			}
			if err != nil {
				return
			}
			isICMP, isClosedPort, reporter := q.parse(q.control[:n])
			if !isICMP {
				continue
			}
			q.seen.Add(1)
			if target := q.zones.AddrPort(to); isClosedPort && target.Addr() == reporter {
				q.closed = append(q.closed, target)
			}
		}
	})
	for _, target := range q.closed {
		report(target)
	}
	return q.seen.Load()
}

// parse reports whether control contains an ICMP error, and whether the error
// means a closed port. reporter is the address of the host that sent it.
func (q *Queue) parse(control []byte) (isICMP, isClosedPort bool, reporter netip.Addr) {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return false, false, netip.Addr{}
	}
	for _, m := range messages {
		v4 := m.Header.Level == unix.SOL_IP && m.Header.Type == unix.IP_RECVERR
		v6 := m.Header.Level == unix.SOL_IPV6 && m.Header.Type == unix.IPV6_RECVERR
		if !v4 && !v6 || len(m.Data) < errorBytes {
			continue
		}
		origin, kind, code := m.Data[4], m.Data[5], m.Data[6]
		switch origin {
		case unix.SO_EE_ORIGIN_ICMP:
			isClosedPort = kind == unreachable4 && code == portUnreachable4
		case unix.SO_EE_ORIGIN_ICMP6:
			isClosedPort = kind == unreachable6 && code == portUnreachable6
		default:
			continue
		}
		var sa sockaddr.Raw
		copy(sa[:], m.Data[errorBytes:])
		return true, isClosedPort, q.zones.Parse(&sa).Addr()
	}
	return false, false, netip.Addr{}
}
