package tcp

import (
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

func TestProbePassesLargeCallsOnASlowLink(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a")
		b, front := l.openBehindProxy("b")
		a.reach(b)
		front.perKiB.Store(int64(100 * time.Millisecond)) // a TLS record takes longer than silenceLimit, and a frame than stallTimeout
		a.send(a.call(b, 2, 250_000))
		a.send(a.call(b, 3, 1))
		time.Sleep(5 * time.Second)
		a.reach(b)
		if got := b.collect(time.Minute).sequences; !slices.Equal(got, []uint32{2, 3}) || len(front.all()) != 2 {
			t.Errorf("%v have arrived over %d sockets", got, len(front.all()))
		}
	})
}

func TestFewLargeCallsNeedNoSecondSocket(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a")
		b, front := l.openBehindProxy("b")
		for range 10 {
			a.send(a.call(b, 1, 20_000))
			b.expect(1)
			time.Sleep(time.Second)
		}
		if got := len(front.all()); got != 1 {
			t.Errorf("%d sockets", got)
		}
	})
}

func TestForgottenBulkSocketIsReplaced(t *testing.T) {
	for name, size := range map[string]int{"the write returns": 2000, "the write blocks": 250_000} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				a := l.open("a")
				b, front := l.openBehindProxy("b")
				a.send(a.call(b, 1, 250_000))
				b.expect(1)
				front.all()[1].isForgotten.Store(true)
				a.send(a.call(b, 2, size))
				time.Sleep(1100 * time.Millisecond)
				a.send(a.call(b, 3, 250_000))
				b.expect(3)
				a.expectConnections(1, 1)
			})
		})
	}
}

func TestLargeCallsUseTheMainSocketIfDialsFail(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a")
		b, front := l.openBehindProxy("b")
		a.reach(b)
		front.set(holding)
		a.send(a.call(b, 1, 250_000))
		time.Sleep(mesh.DefaultDialTimeout)
		b.expect(1)
		for i := range 30 {
			if i == 15 {
				front.set(forwarding)
			}
			a.send(a.call(b, 2, 250_000))
			b.expect(2)
			time.Sleep(time.Second)
		}
		if got := len(front.all()); got != 2 {
			t.Errorf("%d sockets after dials work again", got)
		}
	})
}

func TestFullInboxLosesNoLargeCall(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a"), l.open("b", func(s *setup) { s.InboxSlots = 16 })
		var sent []uint32
		for i := range uint32(50) {
			a.send(a.call(b, i, 40_000))
			sent = append(sent, i)
		}
		time.Sleep(moment)
		b.expect(sent...)
	})
}

func TestCloseSendsLargeCalls(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a")
		b, front := l.openBehindProxy("b")
		front.perKiB.Store(int64(time.Millisecond))
		a.send(a.call(b, 1, 250_000))
		l.check(a.Close())
		b.expect(1)
	})
}

func TestLargeCallsThatWaitForADialLeaveRoomForProbes(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a")
		b, front := l.openBehindProxy("b")
		front.set(holding)
		waiting := 0
		for ; a.Send(a.call(b, 1, 2000)) == nil && waiting <= streamQueueBytes; waiting += 2000 {
		}
		if waiting > streamQueueBytes {
			t.Error("the queue has no bound")
		}
		a.send(a.probe(b, 2))
	})
}
