package socket

import (
	"errors"
	"net"
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// listen opens a connection on the IPv4 loopback address.
func listen(t *testing.T) *net.UDPConn {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func addressOf(conn net.PacketConn) netip.AddrPort {
	address, _ := LocalAddress(conn)
	return address
}

func TestFamiliesFollowFromBoundAddress(t *testing.T) {
	for _, test := range []struct {
		bound     string
		dualStack bool
		want      families
	}{
		{"0.0.0.0", false, families{v4: true}},
		{"192.0.2.1", true, families{v4: true}},
		{"::ffff:192.0.2.1", true, families{v4: true}},
		{"::", true, families{v4: true, v6: true}},
		{"::", false, families{v6: true}},
		{"2001:db8::1", true, families{v6: true}},
	} {
		if got := familiesOf(netip.MustParseAddr(test.bound), test.dualStack); got != test.want {
			t.Errorf("bound to %s, dual-stack %v: %+v, want %+v", test.bound, test.dualStack, got, test.want)
		}
	}
}

func TestSetBufferReturnsGrantedSize(t *testing.T) {
	testenv.Kernel(t)
	conn := listen(t)
	for _, buffer := range []Buffer{ReadBuffer, WriteBuffer} {
		granted, err := SetBuffer(conn, buffer, 64<<10)
		if err != nil || granted < 64<<10 {
			t.Errorf("buffer %d: %d of 65536 bytes granted, %v", buffer, granted, err)
		}
	}
}

// mappedConn returns one datagram from an IPv4 address in its 16-byte form, which
// net.IP usually has.
type mappedConn struct {
	net.PacketConn
	isRead bool
}

func (c *mappedConn) ReadFrom([]byte) (int, net.Addr, error) {
	if c.isRead {
		return 0, nil, net.ErrClosed
	}
	c.isRead = true
	return 0, &net.UDPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 7}, nil
}

func TestSourceIsNeverIPv6MappedAddress(t *testing.T) {
	testenv.Kernel(t)
	socket := NewSingle(&mappedConn{PacketConn: listen(t)}, Options{})
	var source netip.AddrPort
	err := socket.Read(func(batch []Received) { source = batch[0].Source })
	if want := netip.MustParseAddrPort("192.0.2.1:7"); source != want || !errors.Is(err, net.ErrClosed) {
		t.Errorf("source %v, want %v (%v)", source, want, err)
	}
}
