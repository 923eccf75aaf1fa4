package udp

import (
	"net"
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

// loopback returns the loopback address of a family, with any port.
func loopback(v6 bool) netip.AddrPort {
	if v6 {
		return netip.MustParseAddrPort("[::1]:0")
	}
	return netip.MustParseAddrPort("127.0.0.1:0")
}

func addressOf(conn net.PacketConn) netip.AddrPort {
	return conn.LocalAddr().(*net.UDPAddr).AddrPort()
}

// needIPv6 ends a test on a system without IPv6.
func needIPv6(t testing.TB) {
	t.Helper()
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(loopback(true)))
	if err != nil {
		testenv.Unavailable(t, "the system has no IPv6: %v", err)
	}
	conn.Close()
}

// listen opens a socket of the kernel on the IPv4 loopback address.
func listen(t testing.TB) *net.UDPConn {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(loopback(false)))
	if err != nil {
		t.Fatalf("listen: %v", err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// closedPort returns a loopback address whose port the kernel reports as closed. A socket that
// receives only from another address holds the port, so that no other program gets it.
func closedPort(t testing.TB, v6 bool) netip.AddrPort {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(loopback(v6).Addr(), 1)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return addressOf(conn)
}

// memory is a network in memory, for tests in synctest bubbles.
type memory struct{ memnet.Network }

// inMemory runs a test in virtual time.
func inMemory(t *testing.T, test func(t *testing.T, network *memory)) {
	testenv.Virtual(t, func(t *testing.T) { test(t, new(memory)) })
}

// socket opens a socket on the IPv4 loopback address.
func (m *memory) socket(t testing.TB) net.PacketConn { return m.socketAt(t, loopback(false)) }

func (m *memory) socketAt(t testing.TB, at netip.AddrPort) *memnet.PacketConn {
	conn, err := m.ListenPacket(at)
	if err != nil {
		t.Fatalf("listen: %v", err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// open is openLoopback with a socket in memory.
func (m *memory) open(t testing.TB, id string, change func(*Config)) transport.Transport {
	return openLoopback(t, id, func(c *Config) {
		c.Listen, c.Conn = netip.AddrPort{}, m.socket(t)
		if change != nil {
			change(c)
		}
	})
}

// openLoopback opens a plaintext transport on the loopback address. change may change
// its configuration.
func openLoopback(tb testing.TB, id string, change func(*Config)) transport.Transport {
	config := Config{Listen: loopback(false), Insecure: true, UnknownSourceRate: bounds.MaxUDPUnknownSourceRate}
	if change != nil {
		change(&config)
	}
	opened, err := config.Open(transporttest.LocalNode(id))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { opened.Close() })
	return opened
}

// await returns the next inbound of a transport.
func await(t *testing.T, node transport.Transport) transport.Inbound {
	t.Helper()
	var one [1]transport.Inbound
	for {
		n, err := node.Poll(one[:])
		if err != nil {
			t.Fatal(err)
		}
		if n == 1 {
			return one[0]
		}
		testenv.Receive(t, "an inbound", node.Ready())
	}
}

// probe returns an outbound from "a" with a sequence number.
func probe(target netip.AddrPort, sequence uint32) transport.Outbound {
	return transport.Outbound{Target: target, Envelope: transporttest.ProbeEnvelope("a", sequence)}
}

// sendMany sends envelopes with the sequence numbers from 0.
func sendMany(t *testing.T, node transport.Transport, target netip.AddrPort, count uint32) {
	t.Helper()
	for i := range count {
		if err := node.Send(probe(target, i)); err != nil {
			t.Fatal(err)
		}
	}
}

// awaitMany checks that the envelopes of sendMany arrive in order.
func awaitMany(t *testing.T, node transport.Transport, count uint32) {
	t.Helper()
	for i := range count {
		if got := await(t, node); got.Envelope.Sequence != i {
			t.Fatalf("envelope %d received, want %d", got.Envelope.Sequence, i)
		}
	}
}
