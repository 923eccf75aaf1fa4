package quic_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// Large envelopes need seconds for a slow link. Small ones pass them, and Send accepts no more large
// ones until those have left.
func TestSlowLinkDelaysNoDatagrams(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := slowPair(t, l)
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

// callBytes is the payload of a large envelope in the following tests. It needs 130 ms for the slow link.
const callBytes = 16 << 10

// slowPair returns two connected nodes. The first one sends 1 Mbit/s.
func slowPair(t *testing.T, l *lab) (a, b *node) {
	const bitTime = time.Second / 1_000_000
	link := memnet.SlowConn{PacketConn: l.socket(), Delay: func(size int, _ net.Addr) time.Duration { return 8 * time.Duration(size) * bitTime }}
	a, b = l.open("a", func(c *quic.Config) { c.Listen, c.Conn = netip.AddrPort{}, link }), l.open("b", nil)
	exchange(t, a, b, 1)
	return a, b
}

// sendCallsUntilRefused sends large envelopes of calls while no time passes.
func sendCallsUntilRefused(t *testing.T, a, b *node) {
	t.Helper()
	accepted := 0
	for e := a.call(2, callBytes); accepted < 16*quic.DefaultMaxEnvelopeBytes; accepted += e.Size() {
		if err := a.Send(transport.Outbound{Target: b.addr(), ExpectedID: b.id, Envelope: e, Class: transport.ClassBulk}); errors.Is(err, transport.ErrQueueFull) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
	}
	t.Fatalf("%d bytes of calls accepted, and none refused", accepted)
}

// blockDatagrams sends e until quic-go takes no more datagrams, and one waits in the queue of the peer.
func blockDatagrams(a, b *node, e *hearsayv1.Envelope) {
	a.tb.Helper()
	for a.Info().Stats.Queued == 0 {
		a.send(b.addr(), b.id, e)
		synctest.Wait()
	}
}

func TestCallsAreAcceptedWhileEarlierOnesWait(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := slowPair(t, l)
		const count = 20
		for i := range uint32(count) {
			a.send(b.addr(), "b", a.call(i, callBytes))
			time.Sleep(20 * time.Millisecond) // longer than an answer of the protocol takes
		}
		if queued := a.Info().Stats.Queued; queued < count/2 {
			t.Fatalf("%d of %d envelopes wait", queued, count)
		}
		for range count {
			b.nextEnvelope()
		}
	})
}

func TestWaitingCallsAreBoundedInBytes(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := slowPair(t, l)
		size, limit := a.call(2, callBytes).Size(), 4*quic.DefaultMaxEnvelopeBytes
		sendCallsUntilRefused(t, a, b)
		if got, want := a.Info().Stats.Queued, limit/size; got != want {
			t.Errorf("%d envelopes wait, want the %d that fit %d bytes", got, want, limit)
		}
	})
}

func TestWaitingCallsLeaveRoomForProbes(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := slowPair(t, l)
		probe := a.sized(3, 900)
		blockDatagrams(a, b, probe)
		sendCallsUntilRefused(t, a, b)
		for range quic.DefaultQueueEnvelopes - 1 {
			a.send(b.addr(), "b", probe)
		}
	})
}

func TestLargeAnswersPassWaitingCalls(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := slowPair(t, l)
		sendCallsUntilRefused(t, a, b)
		time.Sleep(50 * time.Millisecond) // longer than an answer takes
		sent := int(a.Info().Stats.Sent) - 1 - a.Info().Stats.Queued
		a.send(b.addr(), "b", a.sized(3, callBytes))
		before := 0
		for b.nextEnvelope().envelope.Sequence != 3 {
			before++
		}
		if before > sent+1 {
			t.Errorf("%d envelopes of calls arrived before the answer, want the %d that had left and the one on its way", before, sent)
		}
	})
}

func TestLargestEnvelopeArrivesAndOneByteMoreIsRefused(t *testing.T) {
	for _, limit := range []int{2000, 100_000, quic.DefaultMaxEnvelopeBytes} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				exact := func(c *quic.Config) { c.MaxEnvelopeBytes, c.StreamBytes = limit, limit }
				a, b := l.open("a", exact), l.open("b", exact)
				generous := l.open("generous", func(c *quic.Config) { c.MaxEnvelopeBytes = limit + 1 })
				ofSize := func(n *node, size int) *hearsayv1.Envelope { return n.call(1, 2*size-n.call(1, size).Size()) }

				e := ofSize(a, limit)
				a.send(b.addr(), "b", e)
				if r := b.nextEnvelope(); r.envelope.Size() != limit || !r.envelope.Equal(e) {
					t.Errorf("%d bytes arrived, want the same %d", r.envelope.Size(), limit)
				}
				if err := a.Send(transport.Outbound{Target: b.addr(), Envelope: ofSize(a, limit+1)}); !errors.Is(err, transport.ErrTooLarge) {
					t.Errorf("one byte more: %v, want ErrTooLarge", err)
				}
				generous.send(b.addr(), "b", ofSize(generous, limit+1))
				time.Sleep(time.Second)
				if stats := b.Info().Stats; stats.Dropped[transport.DropOversize] != 1 || stats.Received != 1 {
					t.Errorf("the receiver has the stats %+v, want one envelope dropped as oversize", stats)
				}
			})
		})
	}
}

func TestEndOfLargestEnvelopeMayArriveLater(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		e := (&node{id: "hostile"}).call(1, callBytes)
		b := l.open("b", func(c *quic.Config) { c.MaxEnvelopeBytes = e.Size() })
		stream, err := dialHostile(t, l, b).OpenUniStream()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Write(e.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if err := stream.Close(); err != nil {
			t.Fatal(err)
		}
		if !b.nextEnvelope().envelope.Equal(e) {
			t.Error("the envelope arrived changed")
		}
	})
}
