package quic_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/quic"
)

func TestCloseSendsAllAcceptedEnvelopes(t *testing.T) {
	for _, connected := range []bool{true, false} {
		t.Run(fmt.Sprintf("connected=%v", connected), func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				a := l.open("a", nil)
				var others []*node
				for i := range 3 {
					b := l.open(fmt.Sprintf("b%d", i), nil)
					others = append(others, b)
					if connected {
						exchange(t, a, b, 1)
					}
				}
				const count = 20
				for i := range uint32(count) {
					for _, b := range others {
						size := 100
						if i%10 == 5 {
							size = 5000
						}
						a.send(b.addr(), b.id, a.sized(i, size))
					}
				}
				start := time.Now()
				if err := a.Close(); err != nil {
					t.Fatal(err)
				}
				if took := time.Since(start); took >= quic.DefaultQueueExpiry {
					t.Errorf("Close took %v, want an end when the peers have read everything", took)
				}
				for _, b := range others {
					arrived := make(map[uint32]bool)
					for range count {
						arrived[b.nextEnvelope().envelope.Sequence] = true
					}
					if len(arrived) != count {
						t.Errorf("%s received %d envelopes, want %d", b.id, len(arrived), count)
					}
					waitForConnections(t, b, 0)
				}
			})
		})
	}
}

func TestCloseDoesNotWaitLongForSilentPeer(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", func(c *quic.Config) { c.QueueExpiry = 100 * time.Millisecond }), l.open("b", nil)
		exchange(t, b, a, 1)
		at := b.addr()
		if err := quic.Crash(b.Transport); err != nil {
			t.Fatal(err)
		}
		l.socketAt(at)
		a.send(at, "b", a.envelope(2))
		a.send(l.silentAddress(), "", a.envelope(3))
		start := time.Now()
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took != 100*time.Millisecond {
			t.Errorf("Close took %v, want the QueueExpiry of 100 ms", took)
		}
	})
}
