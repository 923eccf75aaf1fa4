package clusterstate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
)

// advertIntervals is the number of probe intervals that a member which has just started gets to advertise its store.
const advertIntervals = 2

// loading is the part of a Store that decides when it is loaded: when it has the cluster's existing state, and so accepts
// writes.
//
// Normally a store becomes loaded by receiving a delta (a batch of changes) from a loaded store. At the first start, or
// after a restart of the whole cluster, some store must declare itself loaded. That decision spreads to all participants
// (members with an open store), so the store first waits for every member that may have more data. readParticipants calls
// reviewLoading after each change of the members. Store.mu protects the fields.
type loading struct {
	// syncedFrom has the IDs of the members that have sent a complete delta. It is dropped once the store is loaded.
	syncedFrom map[string]bool
	// pending has, by ID, the members that may have state but are not participants at the moment.
	pending map[string]pendingReason
	// advertWait is reset to nil by any other obstacle.
	advertWait *advertWait
}

// advertWait is one wait of advertIntervals. Each wait is a new value, so the timer of an abandoned wait has no effect.
type advertWait struct {
	// isOver is set by the timer.
	isOver bool
}

// pendingReason is the reason why a member that may have state is not a participant.
type pendingReason uint8

const (
	// pendingBusy means that the member is reading its file or closing its store.
	pendingBusy pendingReason = iota
	// pendingFileCheck means that the member's file is damaged or may belong to another cluster.
	pendingFileCheck
	// pendingAdvert means that the member's advert lacks its storage, and that the reason is not known yet (sync_oldmembers.go).
	pendingAdvert
	// pendingTooOld means that the reason is the member's release.
	pendingTooOld
)

// isHandingOver reports whether an advert is of a closing store. That withdraws its writer ID, but publishes IsLoaded until it has
// passed its state on.
func isHandingOver(state *advert) bool { return state.Writer == 0 && state.IsLoaded }

// notePending updates pending from the advert that the member id publishes.
func (l *loading) notePending(id string, state *advert) {
	mayBeOld := lacksStorage(state) || isHandingOver(state)
	switch {
	case mayBeOld && l.pending[id] == pendingTooOld: // it still is
	case lacksStorage(state):
		l.pending[id] = pendingAdvert
	case state.IsVetting:
		l.pending[id] = pendingFileCheck
	case state.Storage == clusterstatev1.StorageUnreadFile, isHandingOver(state):
		l.pending[id] = pendingBusy
	default:
		delete(l.pending, id)
	}
}

// pendingFor returns the sorted IDs of the members that are pending for a reason.
func (l *loading) pendingFor(reason pendingReason) (ids []string) {
	for id, other := range l.pending {
		if other == reason {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// absentState says which member may have a state that it cannot show at the moment, as a text for errors, or returns "".
func (l *loading) absentState() string {
	if ids := l.oldMembers(); len(ids) > 0 {
		return diagnosis.OfOldMembers(ids).String()
	}
	if ids := l.pendingFor(pendingBusy); len(ids) > 0 {
		return ids[0] + " is still reading its file or handing over its state"
	}
	if ids := l.pendingFor(pendingAdvert); len(ids) > 0 {
		return ids[0] + " has not yet reported where it keeps its state"
	}
	return ""
}

// reviewLoading declares the store loaded if no other store is loaded and nobody is left to wait for.
func (s *Store) reviewLoading(view *hearsay.View) {
	switch {
	case s.ledger.IsLoaded:
		s.syncedFrom = nil
	case s.loadingObstacle() != "":
		s.advertWait = nil
	case s.knowsAllStores(view) || s.isAdvertWaitOver():
		s.ledger.IsLoaded = s.hasSyncedFromPeers()
	case s.advertWait == nil:
		s.beginAdvertWait()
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
	case s.absentState() != "":
		return s.absentState()
	case len(s.pending) > 0:
		return "the file of " + s.pendingFor(pendingFileCheck)[0] + " is damaged or has moved"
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

// knowsAllStores reports whether all other members are participants, so that no advert can be on its way.
func (s *Store) knowsAllStores(view *hearsay.View) bool {
	lacksAdvert := func(id string) bool { return id != s.node.ID() && s.participants[id].writer == 0 }
	return !slices.ContainsFunc(methods.Everybody(view), lacksAdvert)
}

func (l *loading) isAdvertWaitOver() bool { return l.advertWait != nil && l.advertWait.isOver }

func (s *Store) beginAdvertWait() {
	wait := new(advertWait)
	s.advertWait = wait
	s.node.After(advertIntervals*hearsay.RuntimeOf(s.node).ProbeInterval(), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		wait.isOver = true
		s.scheduleReconcile()
	})
}

// hasSyncedFromPeers reports whether each reachable sync peer (sync_peer.go) has sent all that it has. Even a peer that is not
// known to be loaded may have a file, or may have become loaded a moment ago.
func (s *Store) hasSyncedFromPeers() bool {
	return !slices.ContainsFunc(s.peers, func(peer *syncPeer) bool { return !s.syncedFrom[peer.id] && !peer.isFailing() })
}

// whyNotLoaded explains, for errors and findings, what the store is waiting for.
func (s *Store) whyNotLoaded() string {
	if s.isCheckingFile() {
		return s.fileCheck.String()
	}
	if s.wasRecentlyFull() {
		return fmt.Sprintf("it does not fit the %d bytes of this member: give it the same limit as the others", s.config.Memory)
	}
	return cmp.Or(s.loadingObstacle(), "some members have not yet reported whether they have state")
}
