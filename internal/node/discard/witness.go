package discard

import (
	"context"
	"slices"
	"sync"

	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/membership"
)

// departuresMethod ignores its request, and returns a discardv1.Departures.
const departuresMethod = methods.PrivatePrefix + "discard.v1/departures"

// maxInformants is the number of members whose departures a starting node asks for.
const maxInformants = 8

// witness keeps the departures of one node. It takes them from the views, the state file, and the members that ran before it.
type witness struct {
	machine *nodecore.Machine

	mu         sync.Mutex
	departures departures
	// followed is the last view whose members are noted, or nil.
	followed *membership.View
}

func (w *witness) start(node nodecore.Scheduler) {
	m := w.machine
	w.merge(m.SavedDepartures())
	m.SaveDepartures(w.encode)
	// It fails on an observer, and after the end of the node.
	err := m.HandleCalls(methods.Signature{Name: departuresMethod}, func(context.Context, []byte) ([]byte, error) { return w.encode(), nil })
	if err == nil {
		node.Go(func() { w.inquire(node) })
	}
}

// inquire waits until the node knows its cluster, and asks some members once. Without an answer, a discard is at worst refused.
func (w *witness) inquire(node nodecore.Scheduler) {
	m := w.machine
	for view := range m.Views(context.Background()) {
		if view.Freshness != membership.FreshnessPending {
			break
		}
	}
	informants := w.informants()
	if len(informants) == 0 {
		return
	}
	ctx, cancel := node.WithTimeout(context.Background(), roundTimeout(m))
	defer cancel()
	responses, _ := m.Call(ctx, departuresMethod, nil, func(*membership.View) []string { return informants })
	for _, r := range responses {
		if r.Err == nil {
			w.merge(r.Response)
		}
	}
}

// informants returns the members with data that follow this node in the order of IDs. So some of those that start together ask an
// older member.
func (w *witness) informants() (ids []string) {
	view := w.machine.View()
	all := methods.Everybody(view)
	self, _ := slices.BinarySearch(all, view.Self)
	for _, id := range slices.Concat(all[self:], all[:self]) {
		if len(ids) < maxInformants && id != view.Self && w.machine.StoresData(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (w *witness) merge(encoded []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.departures.merge(encoded)
	w.followed = nil // a member of the list may run again
}

func (w *witness) encode() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.follow()
	return w.departures.encode()
}

// follow notes the changes of the view. The caller holds mu.
func (w *witness) follow() {
	view := w.machine.View()
	if view == w.followed {
		return
	}
	for _, member := range view.Changes(w.followed) {
		w.departures.note(member.ID, sightingIn(w.machine, view, member.ID))
	}
	w.followed = view
}

// sightings returns the last that the node knows of some members. While its view is pending, they may run without its knowledge.
func (w *witness) sightings(members []string) (all []discardv1.Sighting) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.follow()
	for _, id := range members {
		s := sightingIn(w.machine, w.followed, id)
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
