package quic_test

import (
	"net"
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// listenUDP binds a UDP socket on the loopback address.
func listenUDP(tb testing.TB) *net.UDPConn {
	tb.Helper()
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = conn.Close() })
	return conn
}

// waitForStats waits until n's statistics satisfy a condition.
func waitForStats(tb testing.TB, n *node, event string, satisfied func(transport.Stats) bool) {
	tb.Helper()
	testenv.Eventually(tb, event, func() bool { return satisfied(n.Info().Stats) })
}

// waitForConnections waits until n has the given number of connections.
func waitForConnections(tb testing.TB, n *node, want int) {
	tb.Helper()
	testenv.Eventually(tb, n.id+" to have the expected number of connections", func() bool { return quic.Connections(n.Transport) == want })
}

// needIPv6 ends a test on a system without IPv6.
func needIPv6(tb testing.TB) {
	tb.Helper()
	conn, err := net.ListenUDP("udp6", &net.UDPAddr{IP: net.IPv6loopback})
	if err != nil {
		testenv.Unavailable(tb, "the system has no IPv6: %v", err)
	}
	_ = conn.Close()
}

// closedPort returns a loopback address whose port the kernel reports as closed. A socket that
// receives only from another address holds the port, so that no other program gets it.
func closedPort(tb testing.TB, host netip.Addr) netip.AddrPort {
	tb.Helper()
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(host, 1)))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = conn.Close() })
	return conn.LocalAddr().(*net.UDPAddr).AddrPort()
}
