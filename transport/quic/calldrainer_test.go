package quic_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// The bubble fails if Close does not end the goroutine.
func TestOnlyCallsKeepGoroutineForSending(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", nil), l.open("b", nil)
		exchange(t, a, b, 1)
		if synctest.Wait(); quic.HasIdleDrainer(a.Transport) {
			t.Error("a goroutine waits for calls on a node that has made none")
		}
		for i := range uint32(3) {
			a.send(b.addr(), "b", a.call(i, 100))
			b.nextEnvelope()
			if synctest.Wait(); !quic.HasIdleDrainer(a.Transport) {
				t.Fatalf("no goroutine waits after call %d", i)
			}
		}
	})
}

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
