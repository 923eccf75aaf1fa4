//go:build !race

package udp

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/transport"
)

// With the race detector, a sync.Pool discards items at random.
func TestPiecesOutlastSmallDatagramsBetweenBursts(t *testing.T) {
	queue, batch, payload := newSendQueue(DefaultSendQueue), make([]*datagram, 256), make([]byte, bounds.MaxUDPDatagramBytes)
	write := func(c transport.Class, count, bytes int) {
		for range count {
			d, _ := queue.reserve(c)
			d.Bytes = append(d.Bytes, payload[:bytes]...)
			queue.commit(d)
		}
		n, _ := queue.take(batch)
		queue.done(batch[:n])
	}
	allocations := testing.AllocsPerRun(100, func() {
		write(transport.ClassBulk, 256, len(payload))
		for range 2 * spareWindow {
			write(transport.ClassCall, 1, 100)
		}
	})
	if allocations > 0 {
		t.Errorf("%v allocations for each burst, want 0", allocations)
	}
}
