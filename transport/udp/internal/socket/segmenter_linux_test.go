package socket

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// setOption sets an option of conn, which the kernel may lack.
func setOption(t *testing.T, conn *net.UDPConn, level, option, value int) {
	t.Helper()
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if closed := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, option, value) }); closed != nil {
		t.Fatal(closed)
	}
	if err != nil {
		testenv.Unavailable(t, "the kernel lacks the socket option %d of level %d: %v", option, level, err)
	}
}

func open(t *testing.T, conn *net.UDPConn, options Options) *batchSocket {
	t.Helper()
	s, err := New(conn, options)
	if err != nil {
		t.Fatal(err)
	}
	return s.(*batchSocket)
}

// datagrams returns datagrams of these sizes. Neighbours differ in each byte.
func datagrams(target netip.AddrPort, sizes ...int) (batch []*Datagram) {
	for i, size := range sizes {
		batch = append(batch, &Datagram{Target: target, Bytes: bytes.Repeat([]byte{byte(i)}, size)})
	}
	return batch
}

func times(count, size int) []int { return slices.Repeat([]int{size}, count) }

// writeAll writes a batch as Socket.Write demands, and returns the number of calls.
func writeAll(t *testing.T, s Socket, batch []*Datagram) (calls int) {
	t.Helper()
	for limit := 2 * len(batch); len(batch) > 0; calls++ {
		sent, err := s.Write(batch)
		if err != nil || calls == limit {
			t.Fatalf("call %d of Write: %v, with %d datagrams left", calls, err, len(batch))
		}
		batch = batch[sent:]
	}
	return calls
}

// expectMessages checks that conn receives the bytes of batch in messages of these sizes.
func expectMessages(t *testing.T, conn *net.UDPConn, batch []*Datagram, sizes ...int) {
	t.Helper()
	if err := conn.SetReadDeadline(testenv.Deadline()); err != nil {
		t.Fatal(err)
	}
	var want []byte
	for _, d := range batch {
		want = append(want, d.Bytes...)
	}
	buffer := make([]byte, 1<<16)
	for i, size := range sizes {
		n, err := conn.Read(buffer)
		if err != nil || !bytes.Equal(buffer[:n], want[:size]) {
			t.Fatalf("message %d has %d bytes, %v; want the next %d that were sent", i, n, err, size)
		}
		want = want[size:]
	}
}

// A receiver that coalesces shows the trains. Any other one gets the datagrams as they were.
func TestEqualDatagramsLeaveAsTrains(t *testing.T) {
	testenv.Kernel(t)
	for _, test := range []struct {
		name            string
		sizes, messages []int
	}{
		{"a whole batch", times(WriteBatch, 1200), []int{WriteBatch * 1200}},
		{"too few", times(minSegments-1, 100), times(minSegments-1, 100)},
		{"a shorter one is the last", []int{9, 9, 9, 5, 5, 9}, []int{32, 5, 9}},
		{"a longer one begins the next", []int{1, 7, 7, 7, 7, 9, 9, 9, 9, 10}, []int{1, 28, 36, 10}},
		{"the shortest trains", slices.Repeat([]int{9, 9, 9, 1}, WriteBatch/4), times(WriteBatch/4, 28)},
		{"more than a packet holds", times(11, 9000), []int{7 * 9000, 4 * 9000}},
	} {
		t.Run(test.name, func(t *testing.T) {
			sender, coalescing, ordinary := open(t, listen(t), Options{}), listen(t), listen(t)
			setOption(t, coalescing, unix.SOL_UDP, unix.UDP_GRO, 1)
			for receiver, want := range map[*net.UDPConn][]int{coalescing: test.messages, ordinary: test.sizes} {
				batch := datagrams(addressOf(receiver), test.sizes...)
				if calls := writeAll(t, sender, batch); calls != 1 {
					t.Errorf("%d calls of Write, want 1", calls)
				}
				expectMessages(t, receiver, batch, want...)
			}
		})
	}
}

func TestTrainHasOneTarget(t *testing.T) {
	testenv.Kernel(t)
	_, sender := dualStack(t)
	first, second := listen(t), listen(t)
	sizes := times(minSegments, 100)
	a, b := datagrams(addressOf(first), sizes...), datagrams(addressOf(second), sizes...)
	writeAll(t, sender, slices.Concat(a, b))
	expectMessages(t, first, a, sizes...)
	expectMessages(t, second, b, sizes...)
}

// The kernel refuses trains on a socket without checksums, as it does on some routes.
func TestRefusedTrainIsSentOneByOne(t *testing.T) {
	testenv.Kernel(t)
	conn, receiver := listen(t), listen(t)
	setOption(t, receiver, unix.SOL_UDP, unix.UDP_GRO, 1)
	sender := open(t, conn, Options{})
	sizes := slices.Concat([]int{1}, times(10, 100), times(10, 200))
	batch := datagrams(addressOf(receiver), sizes...)

	setOption(t, conn, unix.SOL_SOCKET, unix.SO_NO_CHECK, 1)
	writeAll(t, sender, batch)
	expectMessages(t, receiver, batch, sizes...)

	setOption(t, conn, unix.SOL_SOCKET, unix.SO_NO_CHECK, 0)
	writeAll(t, sender, batch[1:])
	expectMessages(t, receiver, batch[1:], 1000, 2000)
}

func TestNoTrainsOnOldKernel(t *testing.T) {
	testenv.Kernel(t)
	sender, receiver := open(t, listen(t), Options{}), listen(t)
	setOption(t, receiver, unix.SOL_UDP, unix.UDP_GRO, 1)
	sender.segmenter.isSupported = false
	batch := datagrams(addressOf(receiver), times(8, 100)...)
	writeAll(t, sender, batch)
	expectMessages(t, receiver, batch, times(8, 100)...)
}
