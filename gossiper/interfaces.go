package gossiper

import (
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
)

// Coordinator is the part of the protocol that a gossiper uses.
// *membership.Coordinator implements it. All methods are called from one
// goroutine.
type Coordinator interface {
	// Handle processes one envelope or notice. It keeps no reference to
	// in.Envelope.
	Handle(now membership.Instant, in membership.Inbound)
	// Tick does the work that is due and returns the next deadline, which is
	// after now.
	Tick(now membership.Instant, wall time.Time) membership.Instant
	// Outbound returns the envelopes to send, in order. The slice is valid
	// until the next Handle or Tick.
	Outbound() []membership.Outbound
	// Events returns the events since the last call, in order. The slice is
	// valid until the next call.
	Events() []membership.Event
	// Forgotten returns the addresses of the peers that were given up since the
	// last call.
	Forgotten() []netip.AddrPort
	// View returns the current view. It returns the same pointer until the view
	// changes.
	View() *membership.View
	// Stopped reports whether the coordinator has stopped permanently.
	Stopped() bool
}

// Publisher receives the events of a gossiper. A stream of NewStream implements
// it.
type Publisher interface {
	// Publish receives the events of one step, in order. It is called once at
	// the end of each step, even if the step has no events. The new view is
	// stored before the call.
	//
	// Publish runs on the driver's goroutine and must not block. It may keep
	// the events, but not the slice.
	Publish(events ...membership.Event)
}

// Ticker is the part of a *time.Ticker that the loop uses.
type Ticker interface {
	// C returns the channel of ticks. The loop ignores their value, and asks for the channel again after each Reset.
	C() <-chan time.Time
	// Reset makes the next tick come after d and discards a tick that is
	// waiting.
	Reset(d time.Duration)
	// Stop turns the ticker off.
	Stop()
}
