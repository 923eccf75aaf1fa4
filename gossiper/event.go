package gossiper

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay/eventstream"
	"github.com/hearsay-gossip/hearsay/membership"
)

// SendFailed reports that an envelope was not sent, or that it was sent and
// cannot have arrived. Each failure is one event, so a target that is down
// causes one for every attempt to reach it. The event does not change the
// status of a member: the failure detector decides that.
type SendFailed struct {
	// Target is the destination of the envelope.
	Target netip.AddrPort
	// Err is a *transport.SendError if Send failed, and a *NoticeError if the
	// transport detected the failure later.
	Err error
}

// Lagged reports that a subscriber was too slow and has missed events at this
// point. The next membership.TopologyUpdated is full.
type Lagged struct {
	// Missed is the number of lost events, at least 1.
	Missed uint64
}

// GossipEvent marks SendFailed as a membership.Event.
func (SendFailed) GossipEvent() {}

// GossipEvent marks Lagged as a membership.Event.
func (Lagged) GossipEvent() {}

// maxRetainedChanges is the number of changed members in an update that a stream retains as it is, without an
// allocation. The update after a join has all members.
const maxRetainedChanges = 2

// NewStream returns a stream of a node's events that starts with view. The
// first event of every subscription is a full membership.TopologyUpdated.
// Another full one follows each Lagged.
func NewStream(view *membership.View) *eventstream.Stream[membership.Event] {
	stream := eventstream.New(eventstream.Config[membership.Event]{
		Retain: func(e membership.Event) bool {
			_, ok := e.(membership.TopologyUpdated)
			return ok
		},
		Full: func(e membership.Event) membership.Event {
			return FullUpdate(e.(membership.TopologyUpdated))
		},
		Reduce: func(e membership.Event) membership.Event {
			if update := e.(membership.TopologyUpdated); len(update.Changed) > maxRetainedChanges {
				return membership.TopologyUpdated{View: update.View, Quarantined: update.Quarantined}
			}
			return e
		},
		Lagged: func(missed uint64) membership.Event { return Lagged{Missed: missed} },
	})
	stream.Publish(membership.TopologyUpdated{View: view})
	return stream
}

// FullUpdate returns update in a form that needs no earlier update: all members
// of its view have changed, and the live ones have joined.
func FullUpdate(update membership.TopologyUpdated) membership.TopologyUpdated {
	full := membership.TopologyUpdated{View: update.View, Full: true, Quarantined: update.Quarantined}
	for m := range update.View.Members() {
		full.Changed = append(full.Changed, m)
		full.Joined = append(full.Joined, m)
	}
	for m := range update.View.Gone() {
		full.Changed = append(full.Changed, m)
		if m.Status == membership.StatusDead {
			full.Dead = append(full.Dead, m)
		} else {
			full.Left = append(full.Left, m)
		}
	}
	for m := range update.View.Dead() {
		if m.Reaped {
			full.Changed = append(full.Changed, m)
		}
	}
	slices.SortFunc(full.Changed, func(a, b membership.Member) int { return cmp.Compare(a.ID, b.ID) })
	return full
}
