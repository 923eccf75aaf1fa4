package socket

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// dualStack opens a socket for both families, or for IPv4 if the system has no
// IPv6.
func dualStack(t *testing.T) (*net.UDPConn, Socket) {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	socket, err := New(conn, Options{MaxBytes: 1})
	if err != nil {
		t.Fatal(err)
	}
	return conn, socket
}

func TestTryWriteReachesBothFamilies(t *testing.T) {
	testenv.Kernel(t)
	_, socket := dualStack(t)
	for _, loopback := range []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()} {
		target, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(loopback, 0)))
		if err != nil {
			testenv.Unavailable(t, "no socket at %v: %v", loopback, err)
		}
		defer target.Close()
		if !socket.TryWrite(&Datagram{Target: addressOf(target), Bytes: []byte("test")}) {
			t.Errorf("no datagram sent to %v", loopback)
		}
		if err := target.SetReadDeadline(testenv.Deadline()); err != nil {
			t.Fatal(err)
		}
		buffer := make([]byte, 10)
		if n, err := target.Read(buffer); string(buffer[:n]) != "test" {
			t.Errorf("%v received %q, %v", loopback, buffer[:n], err)
		}
	}
}

func TestTryWriteLeavesZonesAndErrorsToWrite(t *testing.T) {
	testenv.Kernel(t)
	conn, socket := dualStack(t)
	target := addressOf(listen(t))
	for name, d := range map[string]*Datagram{
		"zone":      {Target: netip.MustParseAddrPort("[fe80::1%lo]:7946"), Bytes: []byte{1}},
		"too large": {Target: target, Bytes: make([]byte, 1<<17)},
	} {
		if socket.TryWrite(d) {
			t.Errorf("%s: reported as sent", name)
		}
	}
	conn.Close()
	if socket.TryWrite(&Datagram{Target: target, Bytes: []byte{1}}) {
		t.Error("reported as sent on a closed socket")
	}
}

func TestBuffersGrowWithABurstAndShrinkAfterIt(t *testing.T) {
	testenv.Kernel(t)
	conn, sender := listen(t), open(t, listen(t), Options{})
	receiver := open(t, conn, Options{MaxBytes: testMaxBytes})
	transfer := func(bursts, each, wantBuffers int) {
		t.Helper()
		for range bursts {
			burst := datagrams(addressOf(conn), times(each, 100)...)
			writeAll(t, sender, burst)
			expectDatagrams(t, receiver, burst, nil)
		}
		if got := len(receiver.buffer) / (testMaxBytes + 1); got != wantBuffers {
			t.Fatalf("%d buffers after %d times %d datagrams, want %d", got, bursts, each, wantBuffers)
		}
	}
	transfer(3, 1, quietBatch)
	transfer(1, 3*readBatch, readBatch)
	receiver.grownAt = time.Now().Add(time.Hour)
	transfer(2*quietReads, 1, readBatch)
	receiver.grownAt = time.Now().Add(-quietTime)
	transfer(quietReads, 1, quietBatch)
	transfer(1, 3*readBatch, readBatch)
}
