package clusterstate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
)

// graceIntervals is the number of probe intervals that a member which has just started gets to announce its store.
const graceIntervals = 2

// loading is the part of a Store that decides when it is loaded: when it has the cluster's existing state, and so accepts
// writes.
//
// Normally a store becomes loaded by receiving a delta (a batch of changes) from a loaded store. At the first start, or
// after a restart of the whole cluster, some store must declare itself loaded. That decision spreads to all participants
// (members with an open store), so the store first waits for every member that may have more data. readParticipants calls
// reviewLoading after each change of the members. Store.mu protects the fields.
type loading struct {
	// heard has the IDs of the members that have sent a complete delta. It is dropped once the store is loaded.
	heard map[string]bool
	// sources has, by ID, the members that may have state but are not participants at the moment.
	sources map[string]source
	// grace is the wait for members that have not announced a store. Any other obstacle resets it to nil.
	grace *grace
}

// grace is one wait of graceIntervals. Each wait is a new value, so the timer of an abandoned wait has no effect.
type grace struct {
	// isOver is set by the timer.
	isOver bool
}

// source is the reason why a member that may have state is not a participant.
type source uint8

const (
	// sourceBusy means that the member is reading its file or closing its store.
	sourceBusy source = iota
	// sourceVetting means that the member's file is damaged or may belong to another cluster (history_vetting.go).
	sourceVetting
)

// noteSource updates sources from the state that the member id publishes.
func (l *loading) noteSource(id string, state *clusterstatev1.Participation) {
	isReading := state.Storage == clusterstatev1.StorageUnreadFile
	// A closing store withdraws its writer ID, but publishes IsLoaded until it has passed its state on.
	isHandingOver := state.Writer == 0 && state.IsLoaded
	switch {
	case state.IsVetting:
		l.sources[id] = sourceVetting
	case isReading || isHandingOver:
		l.sources[id] = sourceBusy
	default:
		delete(l.sources, id)
	}
}

// firstSource returns the least ID among the sources of a kind, or "".
func (l *loading) firstSource(kind source) (first string) {
	for id, other := range l.sources {
		isLeast := first == "" || id < first
		if other == kind && isLeast {
			first = id
		}
	}
	return first
}

// reviewLoading declares the store loaded if no other store is loaded and nobody is left to wait for.
func (s *Store) reviewLoading(view *hearsay.View) {
	switch {
	case s.ledger.IsLoaded:
		s.heard = nil
	case s.loadingObstacle() != "":
		s.grace = nil
	case s.knowsAllStores(view) || s.isGraceOver():
		s.ledger.IsLoaded = s.hasHeardPeers()
	case s.grace == nil:
		s.beginGrace()
	}
}

// loadingObstacle returns why the store must not declare itself loaded yet, as a text for errors, or "".
func (s *Store) loadingObstacle() string {
	switch {
	case !s.hasJoined:
		return "the node has not joined"
	case s.loadedParticipants > 0:
		return "no loaded member has sent all of it"
	case !s.isViewCurrent():
		return errViewNotCurrent.Error()
	case s.firstSource(sourceBusy) != "":
		return s.firstSource(sourceBusy) + " is still reading its file or handing over its state"
	case len(s.sources) > 0:
		return "the file of " + s.firstSource(sourceVetting) + " is damaged or has moved"
	case s.awaitsFiles():
		return "no member that has it in its file has sent it"
	}
	return ""
}

// awaitsFiles reports whether the store is empty while another participant has data from its file.
func (s *Store) awaitsFiles() bool {
	if s.ledger.Writers() > 0 {
		return false
	}
	for _, p := range s.participants {
		if p.storage == clusterstatev1.StorageUsedFile {
			return true
		}
	}
	return false
}

// knowsAllStores reports whether all other members are participants, so that no announcement can be on its way.
func (s *Store) knowsAllStores(view *hearsay.View) bool {
	isUnannounced := func(id string) bool { return id != s.node.ID() && s.participants[id].writer == 0 }
	return !slices.ContainsFunc(methods.Everybody(view), isUnannounced)
}

func (l *loading) isGraceOver() bool { return l.grace != nil && l.grace.isOver }

func (s *Store) beginGrace() {
	g := new(grace)
	s.grace = g
	s.node.After(graceIntervals*hearsay.RuntimeOf(s.node).ProbeInterval(), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		g.isOver = true
		s.scheduleReview()
	})
}

// hasHeardPeers reports whether each reachable sync peer (sync_peer.go) has sent all that it has. Even a peer that is not
// known to be loaded may have a file, or may have become loaded a moment ago.
func (s *Store) hasHeardPeers() bool {
	return !slices.ContainsFunc(s.peers, func(peer *syncPeer) bool { return !s.heard[peer.id] && !peer.isFailing() })
}

// whyNotLoaded explains, for errors and findings, what the store is waiting for.
func (s *Store) whyNotLoaded() string {
	// s.vetting is set while the store's own file is damaged or may belong to another cluster.
	if s.vetting != nil {
		return s.vetting.String()
	}
	// The uptime is below fullUntil if the store has recently refused a change for lack of memory.
	if s.seconds < s.fullUntil {
		return fmt.Sprintf("it does not fit the %d bytes of this member: give it the same limit as the others", s.config.Memory)
	}
	return cmp.Or(s.loadingObstacle(), "some members have not yet reported whether they have state")
}
