package transport_test

import (
	"runtime"
	"sort"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
	"github.com/hearsay-gossip/hearsay/wire"
)

// largestWhenDecoded returns envelopes of at most size bytes that take almost as much memory as the
// decoder allows. Each one has its elements in another field.
func largestWhenDecoded(size int) [][]byte {
	var all [][]byte
	fill := func(add func(e *hearsayv1.Envelope, n int)) {
		// Empty elements take up to 50 times their encoded size. The decoder allows 16 times, so the rest
		// of the envelope is padding.
		build := func(n int) ([]byte, bool) {
			e := transporttest.ProbeEnvelope("peer", 1)
			add(e, n)
			e.Token = make([]byte, max(size-e.Size()-5, 0))
			encoded := e.AppendTo(nil)
			return encoded, len(encoded) <= size && new(hearsayv1.Envelope).UnmarshalLimits(encoded, wire.TightLimits(len(encoded))) == nil
		}
		first := sort.Search(size, func(n int) bool { _, isValid := build(n); return !isValid })
		best, _ := build(first - 1)
		all = append(all, best)
	}
	fill(func(e *hearsayv1.Envelope, n int) { e.Accusations = make([]hearsayv1.Accusation, n) })
	fill(func(e *hearsayv1.Envelope, n int) { e.State = make([]hearsayv1.StateDelta, n) })
	fill(func(e *hearsayv1.Envelope, n int) { e.App = make([]hearsayv1.AppMessage, n) })
	fill(func(e *hearsayv1.Envelope, n int) {
		e.Delta = &hearsayv1.MembershipDelta{Records: make([]hearsayv1.NodeRecord, n)}
	})
	return all
}

func heap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // the first one may have begun before
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// TestUnreadInboxBoundsItsMemory fills an inbox that nobody polls with envelopes that take much more
// memory than bytes on the network, again and again.
func TestUnreadInboxBoundsItsMemory(t *testing.T) {
	testenv.Slow(t)
	const allowed = 2*transport.DefaultInboxBytes + 4<<20 // and the slots
	for name, size := range map[string]int{"small datagrams": 120, "datagrams": 1400, "QUIC streams": 256 << 10} {
		payloads := largestWhenDecoded(size)
		before := heap()
		inbox := newInbox(t, transport.InboxConfig{MaxEnvelopeBytes: size})
		most, encoded := 0, 0
		for _, payload := range payloads {
			encoded = 0
			for inbox.Deliver(transport.Inbound{Source: peer}, payload) {
				encoded += len(payload)
			}
			most = max(most, heap()-before)
			dst := make([]transport.Inbound, 64)
			for n := 1; n > 0; {
				n, _ = inbox.Poll(dst)
			}
		}
		idle := heap() - before
		t.Logf("%s of %d bytes: %.1f MiB at most, and %.1f MiB when it is empty", name, size, float64(most)/(1<<20), float64(idle)/(1<<20))
		if most > allowed {
			t.Errorf("%s: an unread inbox takes %d bytes, want at most %d", name, most, allowed)
		}
		if encoded == 0 {
			t.Errorf("%s: no envelope fits", name)
		}
		runtime.KeepAlive(inbox)
	}
}
