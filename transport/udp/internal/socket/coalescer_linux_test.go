package socket

import (
	"bytes"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const testMaxBytes = 1200

// expectDatagrams reads s on this goroutine until batch has arrived. It calls between, if set, after
// each delivery.
func expectDatagrams(t *testing.T, s *batchSocket, batch []*Datagram, between func()) {
	t.Helper()
	s.deliver = func(received []Received) {
		for _, r := range received {
			if len(batch) == 0 {
				t.Fatalf("a further datagram of %d bytes", len(r.Bytes))
			}
			if want := batch[0].Bytes; !bytes.Equal(r.Bytes, want[:min(len(want), testMaxBytes+1)]) {
				t.Fatalf("%d from the end: other bytes (%d) than were sent (%d)", len(batch), len(r.Bytes), len(want))
			}
			batch = batch[1:]
		}
		if between != nil {
			between()
		}
	}
	testenv.Eventually(t, "all datagrams", func() bool {
		if err := s.raw.Control(func(fd uintptr) { s.receive(fd) }); err != nil {
			t.Fatal(err)
		}
		return len(batch) == 0
	})
}

func TestOnlyBurstBeginsCoalescing(t *testing.T) {
	a, b := netip.MustParseAddrPort("192.0.2.1:1"), netip.MustParseAddrPort("192.0.2.1:2")
	for _, test := range []struct {
		name    string
		sources []netip.AddrPort // in turn
		sizes   []int
		want    bool
	}{
		{"a burst", []netip.AddrPort{a}, times(burstDatagrams, burstBytes), true},
		{"a burst, then a probe", []netip.AddrPort{a}, append(times(burstDatagrams, burstBytes), 30), true},
		{"too few", []netip.AddrPort{a}, times(burstDatagrams-1, burstBytes), false},
		{"too small", []netip.AddrPort{a}, times(100, burstBytes-1), false},
		{"other sizes", []netip.AddrPort{a}, slices.Repeat([]int{1100, 1101}, 50), false},
		{"other sources", []netip.AddrPort{a, b}, times(100, 1100), false},
	} {
		c := coalescer{isWaiting: true}
		for i, size := range test.sizes {
			c.observe(test.sources[i%len(test.sources)], size)
		}
		if got := c.hasSeenBurst(); got != test.want {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
	}
}

func TestNoDatagramIsLostWhileCoalescingBegins(t *testing.T) {
	testenv.Kernel(t)
	setOption(t, listen(t), unix.SOL_UDP, unix.UDP_GRO, 1)
	conn, sender := listen(t), open(t, listen(t), Options{})
	receiver := open(t, conn, Options{MaxBytes: testMaxBytes, MayCoalesce: true})
	small := datagrams(addressOf(conn), times(20, 100)...)
	writeAll(t, sender, small)
	expectDatagrams(t, receiver, small, nil)
	if size := len(receiver.buffer); size > readBatch*(testMaxBytes+1) {
		t.Errorf("a buffer of %d bytes before the first burst", size)
	}

	// The kernel has split the first train, and still holds a part of it when the second one arrives.
	train := datagrams(addressOf(conn), times(burstDatagrams+2*readBatch, 1000)...)
	writeAll(t, sender, train)
	isSent := false
	expectDatagrams(t, receiver, slices.Concat(train, train), func() {
		if !isSent && !receiver.coalescer.isWaiting {
			isSent = true
			writeAll(t, sender, train)
		}
	})

	writeAll(t, sender, train)
	expectMessages(t, conn, train, len(train)*1000)
}

// The owner of the socket has set UDP_GRO, and asked for other control messages.
func TestTrainsAreSplitIntoTheirDatagrams(t *testing.T) {
	testenv.Kernel(t)
	conn, other := listen(t), listen(t)
	setOption(t, conn, unix.SOL_UDP, unix.UDP_GRO, 1)
	setOption(t, conn, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1)
	sender, receiver := open(t, other, Options{}), open(t, conn, Options{MaxBytes: testMaxBytes})
	for _, sizes := range [][]int{
		times(WriteBatch, testMaxBytes),
		slices.Repeat([]int{9, 9, 9, 1}, 2*trainBatch),
		append(times(7, 9000), 10, 30_000, 5), // only the short ones fit
	} {
		batch := datagrams(addressOf(conn), sizes...)
		writeAll(t, sender, batch)
		expectDatagrams(t, receiver, batch, nil)
	}
	if _, err := other.WriteToUDPAddrPort(nil, addressOf(conn)); err != nil {
		t.Fatal(err)
	}
	expectDatagrams(t, receiver, datagrams(addressOf(conn), 0), nil)
}
