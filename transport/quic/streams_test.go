package quic_test

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// Large envelopes need seconds for a slow link. Small ones pass them, and Send accepts no more large
// ones until those have left.
func TestSlowLinkDelaysNoDatagrams(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		const bitTime = time.Second / 1_000_000
		link := memnet.SlowConn{PacketConn: l.socket(), Delay: func(size int, _ net.Addr) time.Duration { return 8 * time.Duration(size) * bitTime }}
		a, b := l.open("a", func(c *quic.Config) { c.Listen, c.Conn = netip.AddrPort{}, link }), l.open("b", nil)
		exchange(t, a, b, 1)
		const small, large = 1000, 16 << 10
		send := func(size int) error {
			return a.Send(transport.Outbound{Target: b.addr(), ExpectedID: "b", Envelope: a.sized(uint32(size), size)})
		}
		accepted, arrived, hasPassed := 0, 0, false
		receiveFor := func(d time.Duration) {
			time.Sleep(d)
			for _, r := range b.drain() {
				switch {
				case r.envelope == nil:
				case r.envelope.Sequence == large:
					arrived++
				default:
					hasPassed = hasPassed || arrived < accepted/2
				}
			}
		}
		// The connection takes the first ones out of the queue, so the queue is full only after a moment.
		for refusals := 0; refusals < 5; {
			if send(large) == nil {
				accepted, refusals = accepted+1, 0
				continue
			}
			refusals++
			receiveFor(5 * time.Millisecond)
		}
		if accepted < 3 {
			t.Fatalf("%d large envelopes accepted", accepted)
		}
		for deadline := testenv.Deadline(); arrived < accepted; receiveFor(50 * time.Millisecond) {
			if err := send(small); err != nil {
				t.Fatal(err)
			}
			if arrived == 0 && !errors.Is(send(large), transport.ErrQueueFull) {
				t.Fatalf("more than %d large envelopes accepted before any has arrived", accepted)
			}
			if time.Now().After(deadline) {
				t.Fatalf("%d of %d large envelopes have arrived", arrived, accepted)
			}
		}
		if !hasPassed {
			t.Error("all small envelopes waited for the large ones")
		}
		testenv.Eventually(t, "room for a further large envelope", func() bool { return send(large) == nil })
	})
}
