package quic_test

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"testing"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// control runs f with the descriptor of a socket.
func control(t *testing.T, conn syscall.Conn, f func(fd int) error) {
	t.Helper()
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if closed := raw.Control(func(fd uintptr) { err = f(int(fd)) }); closed != nil || err != nil {
		t.Fatal(closed, err)
	}
}

func receivesTrains(t *testing.T, n *node) bool {
	t.Helper()
	var value int
	control(t, quic.Socket(n.Transport), func(fd int) (err error) {
		value, err = unix.GetsockoptInt(fd, unix.SOL_UDP, unix.UDP_GRO)
		return err
	})
	return value != 0
}

func TestTrainsBeginWithTransferOnOwnSocket(t *testing.T) {
	testenv.Kernel(t)
	l := onKernel(t)
	a, own := l.open("a", nil), l.open("own", nil)
	given := l.open("given", func(c *quic.Config) { c.Listen, c.Conn = netip.AddrPort{}, listenUDP(t) })
	// The reader sets the option between two reads, and each envelope needs several.
	const size, largestGossip = 100_000, 16 << 10
	for _, b := range []*node{own, given} {
		for range 2 {
			a.send(b.addr(), b.id, a.call(1, 2000))
			b.nextEnvelope()
			testenv.Eventually(t, "an empty queue", func() bool { return a.Info().Stats.Queued == 0 })
			a.send(b.addr(), b.id, a.sized(2, 2*largestGossip-a.sized(2, largestGossip).Size()))
			b.nextEnvelope()
		}
		if receivesTrains(t, b) {
			t.Errorf("%s receives trains before a transfer", b.id)
		}
		for i := range uint32(3) {
			e := a.call(i, size)
			a.send(b.addr(), b.id, e)
			if !b.nextEnvelope().envelope.Equal(e) {
				t.Errorf("envelope %d arrived changed at %s", i, b.id)
			}
		}
		if got, want := receivesTrains(t, b), b == own; got != want {
			t.Errorf("%s receives trains after a transfer: %v, want %v", b.id, got, want)
		}
	}
}

func TestTrainsAreSplitIntoPacketsWithTheirControlMessages(t *testing.T) {
	testenv.Kernel(t)
	const bufferBytes, ecn = 1452, 2
	sender, receiver := listenUDP(t), listenUDP(t)
	control(t, sender, func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_IP, unix.IP_TOS, ecn) })
	control(t, receiver, func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_IP, unix.IP_RECVTOS, 1) })
	if err := receiver.SetReadDeadline(testenv.Deadline()); err != nil {
		t.Fatal(err)
	}
	read := quic.ReadTrains(receiver)

	var want [][]byte
	for i, train := range []struct{ total, size int }{{20_000, 1200}, {300, 0}, {0, 0}, {90, 30}, {4000, 2000}, {60_000, 1200}} {
		var data []byte
		for len(data) < train.total {
			data = binary.BigEndian.AppendUint16(data, uint16(len(data)+i))
		}
		control(t, sender, func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_UDP, unix.UDP_SEGMENT, train.size) })
		if _, err := sender.WriteTo(data, receiver.LocalAddr()); err != nil {
			t.Fatal(err)
		}
		if train.size == 0 {
			want = append(want, data)
			continue
		}
		for packet := range slices.Chunk(data, train.size) {
			want = append(want, packet[:min(len(packet), bufferBytes)])
		}
	}

	for len(want) > 0 {
		batch := make([]ipv4.Message, 8)
		for i := range batch {
			batch[i] = ipv4.Message{Buffers: [][]byte{make([]byte, bufferBytes)}, OOB: make([]byte, 128)}
		}
		n, err := read(batch, 0)
		if err != nil || n == 0 || n > len(want) {
			t.Fatalf("read %d of %d packets: %v", n, len(want), err)
		}
		for i, m := range batch[:n] {
			if !bytes.Equal(m.Buffers[0][:m.N], want[i]) || m.Addr.(*net.UDPAddr).String() != sender.LocalAddr().String() {
				t.Fatalf("%d bytes from %v, want other %d from %v", m.N, m.Addr, len(want[i]), sender.LocalAddr())
			}
			messages, _ := unix.ParseSocketControlMessage(m.OOB[:m.NN])
			if !slices.ContainsFunc(messages, func(c unix.SocketControlMessage) bool {
				return c.Header.Level == unix.SOL_IP && c.Header.Type == unix.IP_TOS && c.Data[0] == ecn
			}) {
				t.Fatalf("the control messages %v lack the ECN bits", messages)
			}
		}
		want = want[n:]
	}
}
