package discard

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/membership"
)

// departuresMethod ignores its request, and returns a discardv1.Departures.
const departuresMethod = methods.PrivatePrefix + "discard.v1/departures"

// A starting node asks maxInformants members at a time for their departures, in up to maxInquiries rounds.
const (
	maxInformants = 8
	maxInquiries  = 8
)

// witness keeps the departures of one node. It takes them from the views, the state file, and the members that ran before it.
type witness struct {
	machine *nodecore.Machine
	// hasInquired is set when the node has stopped asking others.
	hasInquired atomic.Bool

	// Only the loop of the node uses the rest.
	departures departures
	// followed is the last view whose members are noted, or nil.
	followed *membership.View
}

func (w *witness) start(node nodeapi.Scheduler) {
	m := w.machine
	_ = m.InLoop(func() { // a node that has ended answers nothing
		w.departures.restore(m.SavedDepartures())
		w.followed = nil
	})
	m.SaveDepartures(w.encode)
	if m.HandleCalls(methods.Signature{Name: departuresMethod}, w.handle) == nil { // it fails on an observer, and after the end of the node
		node.Go(func() { w.inquire(node) })
	}
}

func (w *witness) handle(context.Context, []byte) ([]byte, error) {
	state := discardv1.Departures{IsComplete: w.hasInquired.Load()}
	var encoded []byte
	err := w.machine.InLoop(func() { encoded = w.encode() })
	return state.AppendTo(slices.Clone(encoded)), err // two messages in a row decode as one
}

// inquire asks other members until one answers that is not starting itself, or all have answered. If it gives up, a discard is at
// worst refused.
func (w *witness) inquire(node nodeapi.Scheduler) {
	defer w.hasInquired.Store(true)
	m := w.machine
	var answered []string
	for range maxInquiries {
		for view := range m.Views(context.Background()) {
			if view.Freshness == membership.FreshnessCurrent {
				break
			}
		}
		informants := w.informants(answered)
		if len(informants) == 0 {
			return
		}
		ctx, cancel := node.WithTimeout(context.Background(), roundTimeout(m))
		responses, _ := m.Call(ctx, departuresMethod, nil, func(*membership.View) []string { return informants })
		cancel()
		isInformed := false
		for _, r := range responses {
			var answer discardv1.Departures
			if errors.Is(r.Err, methods.ErrNoHandler) || r.Err == nil && answer.Unmarshal(r.Response) == nil {
				answered = append(answered, r.Member)
				isInformed = isInformed || answer.IsComplete
				w.merge(answer.Departures)
			}
		}
		if isInformed {
			return
		}
	}
}

// informants returns some members with data that have not answered. It begins after this node's ID, which spreads the calls.
func (w *witness) informants(answered []string) (ids []string) {
	view := w.machine.View()
	all := methods.Everybody(view)
	self, _ := slices.BinarySearch(all, view.Self)
	for _, id := range slices.Concat(all[self:], all[:self]) {
		if len(ids) < maxInformants && id != view.Self && !slices.Contains(answered, id) && w.machine.StoresData(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (w *witness) merge(other []discardv1.Departure) {
	if len(other) == 0 {
		return
	}
	_ = w.machine.InLoop(func() { // a node that has ended answers nothing
		w.departures.merge(other)
		w.followed = nil // a member of the list may run again
	})
}

func (w *witness) encode() []byte {
	w.follow()
	return w.departures.encode()
}

// follow notes the changes of the view.
func (w *witness) follow() {
	view := w.machine.View()
	if view == w.followed {
		return
	}
	for _, member := range view.Changes(w.followed) {
		s := sightingIn(w.machine, view, member.ID)
		if w.departures.isAbout(member.ID, s) {
			s.Volume = volumeIn(w.machine, view, member, s.Fate)
			w.departures.note(member.ID, s)
		}
	}
	w.followed = view
}

// sightings returns the last that the node knows of some members. While its view is pending, they may run without its knowledge.
func (w *witness) sightings(members []string) (all []discardv1.Sighting) {
	w.follow()
	for _, id := range members {
		s := sightingIn(w.machine, w.followed, id)
		s.Volume = new(discardv1.Volume)
		if w.followed.Freshness != membership.FreshnessPending {
			s = w.departures.latest(id, s)
		}
		all = append(all, s)
	}
	return all
}

// sightingIn returns what a view of a node says about a member.
func sightingIn(m *nodecore.Machine, view *membership.View, id string) discardv1.Sighting {
	member, isKnown := view.Get(id)
	s := discardv1.Sighting{Generation: uint64(member.Generation)}
	switch {
	case !isKnown:
		s.Fate = discardv1.FateUnknown
	case member.Status.Live() || member.Returning:
		s.Fate = discardv1.FateRunning
	case member.Status != membership.StatusRemoved || !m.LeftInOrder(view, id):
		s.Fate = discardv1.FateVanished
	case m.LeftWithState(view, id):
		s.Fate = discardv1.FateLeftWithState
	default:
		s.Fate = discardv1.FateLeft
	}
	return s
}
