package bind

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// withoutIPv6 makes all IPv6 sockets fail as on a system without IPv6.
func withoutIPv6(t *testing.T) {
	listenUDP = func(network string, address *net.UDPAddr) (*net.UDPConn, error) {
		if network != "udp4" {
			return nil, &net.OpError{Op: "listen", Net: network, Err: syscall.EAFNOSUPPORT}
		}
		return net.ListenUDP(network, address)
	}
	t.Cleanup(func() { listenUDP = net.ListenUDP })
}

func bound(t *testing.T, address string) (netip.AddrPort, error) {
	t.Helper()
	conn, err := UDP(netip.MustParseAddrPort(address))
	if err != nil {
		return netip.AddrPort{}, err
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn.LocalAddr().(*net.UDPAddr).AddrPort(), nil
}

func TestAllAddressesWithoutIPv6AreThoseOfIPv4(t *testing.T) {
	testenv.Kernel(t)
	withoutIPv6(t)
	if got, err := bound(t, "[::]:0"); err != nil || got.Addr() != netip.IPv4Unspecified() || got.Port() == 0 {
		t.Errorf("[::] is bound to %v, %v", got, err)
	}
	if got, err := bound(t, "[::1]:0"); !errors.Is(err, syscall.EAFNOSUPPORT) {
		t.Errorf("[::1] is bound to %v, %v", got, err)
	}
}

// A port in use is no reason to bind another address.
func TestPortInUseIsAnError(t *testing.T) {
	testenv.Kernel(t)
	first, err := bound(t, "[::]:0")
	if err != nil {
		t.Fatal(err)
	}
	if again, err := bound(t, netip.AddrPortFrom(netip.IPv6Unspecified(), first.Port()).String()); err == nil {
		t.Errorf("%v and %v are both bound", first, again)
	}
}

func TestIPv4AddressGetsIPv4Socket(t *testing.T) {
	testenv.Kernel(t)
	for _, address := range []string{"0.0.0.0:0", "[::ffff:0.0.0.0]:0", "127.0.0.1:0"} {
		if got, err := bound(t, address); err != nil || !got.Addr().Is4() {
			t.Errorf("%s is bound to %v, %v", address, got, err)
		}
	}
}
