package quic_test

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/quic"
)

func TestCallsToSilentPeerDoNotDelayOtherCalls(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b, c := l.open("a", nil), l.open("b", nil), l.open("c", nil)
		exchange(t, a, b, 1)
		exchange(t, a, c, 1)
		if err := quic.Crash(b.Transport); err != nil {
			t.Fatal(err)
		}
		l.socketAt(b.addr())
		blockDatagrams(a, b, a.call(2, 900))
		for range quic.DefaultQueueEnvelopes - 1 { // more than QUIC's probes for loss take with them
			a.send(b.addr(), "b", a.call(2, 900))
		}
		a.send(c.addr(), "c", a.call(3, 100))
		time.Sleep(quic.DefaultQueueExpiry / 2)
		if arrived := c.drain(); len(arrived) != 1 {
			t.Errorf("%d envelopes have arrived at the other peer, want 1", len(arrived))
		}
	})
}
