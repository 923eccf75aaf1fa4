package main

import (
	"errors"
	"io"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func withTwoHosts(t *testing.T, test func(t *testing.T, a, b *host)) {
	testenv.Virtual(t, func(t *testing.T) {
		n := new(network)
		a, b := n.addHost(), n.addHost()
		defer a.closeSockets()
		defer b.closeSockets()
		test(t, a, b)
	})
}

// wantElapsed allows for the latency of a few packets.
func wantElapsed(t *testing.T, begin time.Time, want time.Duration) {
	t.Helper()
	if got := time.Since(begin); got < want || got > want+20*minLatency {
		t.Errorf("took %v, want %v", got, want)
	}
}

func TestAddressesNameTheirHosts(t *testing.T) {
	for id := range hostID(2000) {
		if got := hostAt(id.address()); got != id {
			t.Fatalf("host %d has the address of %d", id, got)
		}
	}
}

func TestConditionDecidesWhatPacketsMeet(t *testing.T) {
	type effects struct{ received, closedPorts, sent int }
	for condition, want := range map[condition]struct {
		effects
		dial error
	}{
		running:   {effects{received: 1, sent: 1}, nil},
		rejecting: {effects{closedPorts: 1, sent: 1}, syscall.ECONNREFUSED},
		killed:    {effects{closedPorts: 1}, syscall.ECONNREFUSED},
		silent:    {effects{}, os.ErrDeadlineExceeded},
	} {
		withTwoHosts(t, func(t *testing.T, a, b *host) {
			b.setCondition(condition)
			a.send(b.id, nil)
			b.send(a.id, nil)
			_, err := a.dial(b.id, time.Second)
			time.Sleep(time.Second)
			got := effects{len(b.datagrams), len(a.closedPorts), len(a.datagrams)}
			if got != want.effects || !errors.Is(err, want.dial) {
				t.Errorf("condition %d: got %+v and %v, want %+v", condition, got, err, want)
			}
		})
	}
}

func TestFaultLosesAndDelays(t *testing.T) {
	withTwoHosts(t, func(t *testing.T, a, b *host) {
		begin := time.Now()
		a.network.setFault(func(p packet) fate { return fate{time.Second, p.size > 100} })
		a.send(b.id, make([]byte, 101-udpHeaderSize))
		a.send(b.id, make([]byte, 100-udpHeaderSize))
		b.receive()
		wantElapsed(t, begin, time.Second)
		time.Sleep(time.Second)
		if arrived, sent := b.arrivals.Load(), a.network.sentBytes.Load(); arrived != 1 || sent != 201 {
			t.Errorf("%d datagrams arrived and %d bytes were sent, want 1 and 201", arrived, sent)
		}
	})
}

func TestStalledProcessReadsItsBacklogAfterwards(t *testing.T) {
	withTwoHosts(t, func(t *testing.T, a, b *host) {
		begin, piledUp := time.Now(), make(chan int)
		b.readTime.Store(int64(time.Second))
		go func() { piledUp <- b.stall(paused, time.Minute) }()
		for range 3 {
			a.send(b.id, nil)
		}
		for range 3 {
			b.receive()
		}
		wantElapsed(t, begin, time.Minute+3*time.Second)
		if got := <-piledUp; got != 3 {
			t.Errorf("the backlog is %d, want 3", got)
		}
	})
}

func TestStreamRetransmitsWithBackoff(t *testing.T) {
	withTwoHosts(t, func(t *testing.T, a, b *host) {
		begin, attempts := time.Now(), map[packet]int{}
		a.network.setFault(lose(func(p packet) bool {
			attempts[p]++
			return attempts[p] <= 2 && (p.kind == tcpSYN || p.size > tcpHeaderSize)
		}))
		conn, err := a.dial(b.id, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		wantElapsed(t, begin, 3*synTimeout)

		begin = time.Now()
		_, _ = io.WriteString(conn, "one")
		_, _ = io.WriteString(conn, "two")
		conn.Close()
		if got, err := io.ReadAll(<-b.accepted); string(got) != "onetwo" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
		wantElapsed(t, begin, 3*minSegmentTimeout)
	})
}
