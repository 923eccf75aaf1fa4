package quic_test

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

func TestCustomSocketIsUsedAndClosed(t *testing.T) {
	testenv.Kernel(t)
	type plain struct{ net.PacketConn }
	for name, wrap := range map[string]func(*net.UDPConn) net.PacketConn{
		"system": func(c *net.UDPConn) net.PacketConn { return c },
		"plain":  func(c *net.UDPConn) net.PacketConn { return plain{c} },
	} {
		t.Run(name, func(t *testing.T) {
			l := onKernel(t)
			conn := listenUDP(t)
			a := l.open("a", func(c *quic.Config) { c.Listen, c.Conn = netip.AddrPort{}, wrap(conn) })
			b := l.open("b", nil)
			exchange(t, a, b, 1)
			exchange(t, b, a, 2)
			a.send(b.addr(), "b", a.sized(3, 50_000))
			b.nextEnvelope()
			if _, err := listenUDP(t).WriteToUDPAddrPort([]byte("not QUIC"), a.addr()); err != nil {
				t.Fatal(err)
			}
			waitForStats(t, a, "one malformed packet", func(s transport.Stats) bool { return s.Dropped[transport.DropMalformed] == 1 })
			if err := a.Close(); err != nil {
				t.Fatal(err)
			}
			if err := conn.Close(); !errors.Is(err, net.ErrClosed) {
				t.Errorf("second close: %v, want net.ErrClosed", err)
			}
		})
	}
}

func TestFailedSocketEndsTransport(t *testing.T) {
	testenv.Kernel(t)
	l := onKernel(t)
	for name, conn := range map[string]net.PacketConn{
		"system": listenUDP(t),
		"plain":  &failingConn{PacketConn: listenUDP(t), err: syscall.ECONNREFUSED},
	} {
		t.Run(name, func(t *testing.T) {
			config := l.config("a")
			config.Listen, config.Conn = netip.AddrPort{}, conn
			a, err := config.Open(transport.LocalNode{NodeID: "a", Cluster: "prod"})
			if err != nil {
				t.Fatal(err)
			}
			defer a.Close()
			_ = conn.Close() // not by the transport
			testenv.Receive(t, "the end of the transport", a.Ready())
			if _, err := a.Poll(nil); !errors.Is(err, transport.ErrClosed) || !strings.Contains(err.Error(), "closed network connection") {
				t.Errorf("poll: %v, want the error of the socket", err)
			}
		})
	}
}

// brokenConn is a socket that can never receive again, and does not wait.
type brokenConn struct {
	net.PacketConn
	err error
}

func (c brokenConn) ReadFrom([]byte) (int, net.Addr, error) { return 0, nil, c.err }

func TestBrokenCustomSocketEndsTransport(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		for _, cause := range []error{io.EOF, syscall.EBADF, errors.New("the tunnel is gone")} {
			a := l.open("a", func(c *quic.Config) { c.Listen, c.Conn = netip.AddrPort{}, brokenConn{l.socket(), cause} })
			testenv.Receive(t, "the end of the transport", a.Ready())
			if _, err := a.Poll(nil); !errors.Is(err, transport.ErrClosed) || !errors.Is(err, cause) {
				t.Errorf("poll: %v, want the cause %v", err, cause)
			}
		}
	})
}

func TestFailedOpenLeavesCustomSocketOpen(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		conn := l.socket()
		local := transport.LocalNode{NodeID: "a", Cluster: "prod"}
		for want, change := range map[string]func(*quic.Config){
			"remove one": func(*quic.Config) {},
			"CAFile":     func(c *quic.Config) { c.Listen, c.CAFile = netip.AddrPort{}, "missing.pem" },
		} {
			config := l.config("a")
			config.Conn = conn
			change(&config)
			opened, err := config.Open(local)
			if err == nil {
				_ = opened.Close()
				t.Fatal("Open succeeded")
			}
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q in it", err, want)
			}
		}
		if err := conn.Close(); err != nil {
			t.Errorf("the failed Open closed the socket: %v", err)
		}
	})
}
