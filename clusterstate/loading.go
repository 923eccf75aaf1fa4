package clusterstate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
)

// gracePeriods is the number of probe intervals in which a member that has just started can announce its store.
const gracePeriods = 2

// loading has what a store needs to be the first loaded one, as at the first start or after a restart of all. All others are
// loaded by a delta of a loaded store. So the first one decides for the whole cluster, and waits for each member that may
// have more.
type loading struct {
	// heard has the members that have sent a delta.
	heard map[string]bool
	// sources has the members that take no part, but may have the state.
	sources map[string]source
	// grace is nil unless the store waits only for members that have announced no store.
	grace *grace
}

type grace struct{ isOver bool }

// source is the reason why a member takes no part.
type source uint8

const (
	// sourceBusy: it reads its file, or closes its store.
	sourceBusy source = iota
	// sourceVetting: it waits for a state with which it can compare its file.
	sourceVetting
)

// noteSource takes the member state of another member.
func (l *loading) noteSource(id string, state *clusterstatev1.Participation) {
	switch {
	case state.IsVetting:
		l.sources[id] = sourceVetting
	case state.Storage == clusterstatev1.StorageUnreadFile || state.Writer == 0 && state.IsLoaded:
		l.sources[id] = sourceBusy
	default:
		delete(l.sources, id)
	}
}

// firstSource returns the least ID among the sources of a kind, or "".
func (l *loading) firstSource(kind source) (first string) {
	for id, other := range l.sources {
		if other == kind && (first == "" || id < first) {
			first = id
		}
	}
	return first
}

// reviewLoading makes the store the first loaded one, if nothing stands against that.
func (s *Store) reviewLoading(view *hearsay.View) {
	switch {
	case s.ledger.IsLoaded:
		s.heard = nil
	case s.obstacle() != "":
		s.grace = nil
	case s.knowsAllStores(view) || s.grace != nil && s.grace.isOver:
		s.ledger.IsLoaded = s.hasHeardNeighbours()
	case s.grace == nil:
		s.beginGrace()
	}
}

// obstacle returns the reason why another member may have more than this one and its neighbours, or "".
func (s *Store) obstacle() string {
	switch {
	case !s.hasJoined:
		return "the node has not joined"
	case s.loaded > 0:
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

// awaitsFiles reports whether the store is empty, and another participant is not.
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
	return !slices.ContainsFunc(methods.Everybody(view), func(id string) bool { return id != s.node.ID() && s.participants[id].writer == 0 })
}

func (s *Store) beginGrace() {
	g := new(grace)
	s.grace = g
	s.node.After(gracePeriods*hearsay.RuntimeOf(s.node).ProbeInterval(), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		g.isOver = true
		s.scheduleReview()
	})
}

// hasHeardNeighbours reports whether each neighbour within reach has sent all that it has. One that seems to be loading can
// have a file, or have become loaded a moment ago.
func (s *Store) hasHeardNeighbours() bool {
	return !slices.ContainsFunc(s.neighbours, func(n *neighbour) bool { return !s.heard[n.id] && !n.isFailing() })
}

func (s *Store) whyNotLoaded() string {
	if s.vetting != nil {
		return s.vetting.String()
	}
	if s.seconds < s.fullUntil {
		return fmt.Sprintf("it does not fit the %d bytes of this member: give it the same limit as the others", s.config.Memory)
	}
	return cmp.Or(s.obstacle(), "some members have not yet reported whether they have state")
}
