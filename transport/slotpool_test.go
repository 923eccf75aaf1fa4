//go:build !race

package transport

import (
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// With the race detector, a sync.Pool discards items at random.
func TestPieceSlotsOutlastPollsBetweenBursts(t *testing.T) {
	inbox, err := NewInbox(InboxConfig{MaxEnvelopeBytes: 1400})
	if err != nil {
		t.Fatal(err)
	}
	piece := (&hearsayv1.Envelope{App: []hearsayv1.AppMessage{{Payload: make([]byte, 1100)}}}).AppendTo(nil)
	dst := make([]Inbound, 2*maxSpareSlots)
	allocations := testing.AllocsPerRun(100, func() {
		for range dst {
			inbox.Deliver(Inbound{}, piece)
		}
		for range 3 * spareWindow {
			inbox.Poll(dst)
		}
	})
	if allocations > 0 {
		t.Errorf("%v allocations for each burst, want 0", allocations)
	}
}
