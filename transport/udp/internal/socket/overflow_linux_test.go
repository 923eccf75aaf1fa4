package socket

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The kernel reports the number of lost datagrams with the next datagram that it
// accepts.
func TestDatagramsLostInKernelAreReported(t *testing.T) {
	testenv.Kernel(t)
	const sent = 500
	conn, sender := listen(t), listen(t)
	if _, err := SetBuffer(conn, ReadBuffer, 4096); err != nil {
		t.Fatal(err)
	}
	var lost atomic.Uint64
	socket, err := New(conn, Options{MaxBytes: 100, Lost: func(n uint32) { lost.Add(uint64(n)) }})
	if err != nil {
		t.Fatal(err)
	}
	for range sent {
		if _, err := sender.WriteToUDPAddrPort(make([]byte, 100), addressOf(conn)); err != nil {
			t.Fatal(err)
		}
	}
	var received atomic.Uint64
	go func() {
		_ = socket.Read(func(batch []Received) { received.Add(uint64(len(batch))) })
	}()
	var further uint64
	testenv.Eventually(t, "a report of lost datagrams", func() bool {
		if _, err := sender.WriteToUDPAddrPort([]byte{1}, addressOf(conn)); err != nil {
			t.Fatal(err)
		}
		further++
		return lost.Load() > 0
	})
	if lost.Load()+received.Load() > sent+further {
		t.Errorf("%d datagrams lost, but %d of %d received", lost.Load(), received.Load(), sent+further)
	}
}

func TestOverflowCounterWrapsAround(t *testing.T) {
	var lost []uint32
	o := overflow{report: func(n uint32) { lost = append(lost, n) }}
	message := make([]byte, overflowBytes)
	header := (*unix.Cmsghdr)(unsafe.Pointer(&message[0]))
	header.Level, header.Type = unix.SOL_SOCKET, unix.SO_RXQ_OVFL
	header.SetLen(unix.CmsgLen(4))
	for _, total := range []uint32{5, 5, 1<<32 - 1, 3} {
		binary.NativeEndian.PutUint32(message[unix.CmsgLen(0):], total)
		o.update(message)
	}
	o.update(nil)
	o.update(message[:4])
	header.Type = unix.SO_TIMESTAMP
	binary.NativeEndian.PutUint32(message[unix.CmsgLen(0):], 100)
	o.update(message)
	if want := []uint32{5, 1<<32 - 6, 4}; !slices.Equal(lost, want) {
		t.Errorf("reported %v, want %v", lost, want)
	}
}
