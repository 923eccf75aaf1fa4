package transport

import (
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

func TestSlotDoesNotKeepMemoryOfLargeEnvelope(t *testing.T) {
	inbox, err := NewInbox(InboxConfig{MaxEnvelopeBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	large := (&hearsayv1.Envelope{Token: make([]byte, maxReusedMemory+1)}).AppendTo(nil)
	dst := make([]Inbound, 1)
	inbox.Deliver(Inbound{}, large)
	inbox.Poll(dst)
	inbox.Poll(dst)
	if s := inbox.spare.Get(); s == nil || s.envelope != nil {
		t.Errorf("the slot of a large envelope is %+v, want one without an envelope", s)
	}
}

func TestSpareSlotsOfBurstAreReleased(t *testing.T) {
	const burst = maxSpareSlots
	inbox, err := NewInbox(InboxConfig{MaxEnvelopeBytes: 1400})
	if err != nil {
		t.Fatal(err)
	}
	for range burst {
		inbox.Deliver(Inbound{}, nil)
	}
	dst := make([]Inbound, burst)
	inbox.Poll(dst)
	inbox.Poll(dst)
	if got := inbox.spare.Len(); got != burst {
		t.Fatalf("%d spare slots after a burst of %d", got, burst)
	}
	for range 2 * spareWindow {
		inbox.Deliver(Inbound{}, nil)
		inbox.Poll(dst)
	}
	if got := inbox.spare.Len(); got > minSpareSlots {
		t.Errorf("%d spare slots long after the burst, want at most %d", got, minSpareSlots)
	}
}

func TestSteadyTransferAllocatesNothing(t *testing.T) {
	inbox, err := NewInbox(InboxConfig{MaxEnvelopeBytes: 1400})
	if err != nil {
		t.Fatal(err)
	}
	piece := (&hearsayv1.Envelope{App: []hearsayv1.AppMessage{{Payload: make([]byte, 1100)}}}).AppendTo(nil)
	dst := make([]Inbound, maxSpareSlots)
	allocations := testing.AllocsPerRun(100, func() {
		for range dst {
			inbox.Deliver(Inbound{}, piece)
		}
		inbox.Poll(dst)
		inbox.Poll(dst)
	})
	if allocations > 0 {
		t.Errorf("%v allocations for each burst, want 0", allocations)
	}
}
