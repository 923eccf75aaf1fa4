package quic_test

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// failingConn is a socket on which every second read and every third write fails.
type failingConn struct {
	net.PacketConn
	err           error
	reads, writes atomic.Uint32
}

func (c *failingConn) ReadFrom(buffer []byte) (int, net.Addr, error) {
	if c.reads.Add(1)%2 == 0 {
		return 0, nil, &net.OpError{Op: "read", Net: "udp", Err: c.err}
	}
	return c.PacketConn.ReadFrom(buffer)
}

func (c *failingConn) WriteTo(packet []byte, to net.Addr) (int, error) {
	if c.writes.Add(1)%3 == 0 {
		return 0, &net.OpError{Op: "write", Net: "udp", Err: c.err}
	}
	return c.PacketConn.WriteTo(packet, to)
}

func TestSocketErrorsEndNoConnection(t *testing.T) {
	for _, cause := range []error{
		syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ENOBUFS, syscall.EPERM, syscall.ENETUNREACH,
		syscall.ENETDOWN, syscall.EADDRNOTAVAIL, syscall.EINVAL, syscall.EMSGSIZE, errors.New("unknown"),
	} {
		t.Run(cause.Error(), func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				conn := &failingConn{PacketConn: l.socket(), err: os.NewSyscallError("call", cause)}
				a := l.open("a", func(c *quic.Config) { c.Listen, c.Conn = netip.AddrPort{}, conn })
				b := l.open("b", nil)
				sendUntilReceived(t, a, b)
				dialled := a.Info().Stats.Handshakes
				for i := range uint32(10) {
					// Streams arrive although packets are lost.
					a.send(b.addr(), "b", a.sized(i, 5000))
					b.send(a.addr(), "a", b.sized(i, 5000))
					for _, n := range []*node{a, b} {
						for r := n.nextEnvelope(); r.envelope.Sequence != i; r = n.nextEnvelope() {
						}
					}
				}
				if got := a.Info().Stats.Handshakes; got != dialled {
					t.Errorf("%d handshakes, want %d", got, dialled)
				}
			})
		})
	}
}

// A peer with a new key cannot reset its old connections.
func TestSilentConnectionIsReplaced(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", nil), l.open("b", nil)
		exchange(t, a, b, 1)
		at := b.addr()
		if err := quic.Crash(b.Transport); err != nil {
			t.Fatal(err)
		}
		delete(l.issued, "b")
		b = l.open("b", func(c *quic.Config) { c.Listen = at })
		sendUntilReceived(t, a, b)
		if got := a.Info().Stats.Handshakes; got != 2 {
			t.Errorf("%d handshakes, want 2", got)
		}
	})
}
