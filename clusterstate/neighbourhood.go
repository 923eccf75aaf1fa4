package clusterstate

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	// rings is the number of rings on which the next and the previous participant are neighbours. They are the first
	// rings of the protocol, so over QUIC these members have connections already.
	rings = 2
	// maxDetours is the limit of Participation.detours in the schema.
	maxDetours = 16
	// reviewDelay lets one review handle many changes of members.
	reviewDelay = 20 * time.Millisecond
)

// neighbourhood has the other participants, and those of them to which the store sends its changes. Both sides compute
// that from the member state, without a message.
//
// If calls to a neighbour fail, a member also chooses the next one in that direction, and publishes both as detours. The
// one that it reaches then serves it in return. The other tests its own link: without news it makes no calls, and would
// never notice that it is cut off.
type neighbourhood struct {
	participants map[string]participant
	cursor       replicas.Cursor
	// loaded counts the participants that are.
	loaded     int
	neighbours []*neighbour
	detours    []string
	// published is the latest own member state.
	published clusterstatev1.Participation

	// isFedViewCurrent is about the latest view whose member state is in the replica. The node's View can be a step ahead.
	// hasCurrentView: both were current when the participants were read.
	isFedViewCurrent, hasCurrentView bool

	hasJoined, needsChoice, isReviewScheduled bool
}

// participant is another member that keeps cluster state, and is live or delays its return.
type participant struct {
	writer                uint64
	storage               clusterstatev1.Storage
	isLoaded, isReturning bool
	// namesThis: this member is among its detours.
	namesThis bool
	// ahead has its distance from this member on each ring.
	ahead [rings]uint64
}

func (p participant) hasFile() bool {
	return p.storage == clusterstatev1.StorageEmptyFile || p.storage == clusterstatev1.StorageUsedFile
}

// isReleased is true for release 0.3, which knows no resets and no guards, and sends nothing to members that delay their return.
func (p participant) isReleased() bool {
	return p.writer != 0 && p.storage == clusterstatev1.StorageUnspecified
}

// distance returns how far the participant is from this member in one direction of a ring.
func (p participant) distance(direction int) uint64 {
	if direction >= rings {
		return -p.ahead[direction-rings]
	}
	return p.ahead[direction]
}

func (s *Store) scheduleReview() {
	if !s.isReviewScheduled && s.ended == nil {
		s.isReviewScheduled = true
		s.node.After(reviewDelay, s.review)
	}
}

// review follows the changes of members and links.
func (s *Store) review() {
	s.mu.Lock()
	s.isReviewScheduled = false
	if s.ended == nil {
		s.readParticipants()
		s.settle()
	}
	hasLoaded, others := s.ledger.IsLoaded && !s.published.IsLoaded && s.refusal == nil, len(s.participants)
	s.mu.Unlock()
	if hasLoaded {
		s.report() // readiness depends on it
		s.node.Logger().Info("cluster state loaded", "entries", s.entries(), "other_participants", others)
	}
	if err := s.publish(); err != nil && s.node.Err() == nil {
		s.node.Logger().Warn("cluster state: cannot tell the other members that this one takes part", "error", err)
	}
}

// readParticipants brings participants and neighbours up to date. The caller settles.
func (s *Store) readParticipants() {
	view := s.node.View()
	for _, id := range append(s.misjudged(), s.cursor.Advance(view, s.attachment)...) {
		if id != s.node.ID() {
			m, _ := view.Get(id)
			state := s.participationOf(m)
			if s.noteGuard(id, state.Guard) {
				state = new(clusterstatev1.Participation)
			}
			s.noteSource(id, state)
			s.setParticipant(id, s.newParticipant(m, state))
		}
	}
	s.hasCurrentView = s.isFedViewCurrent && view.Freshness == hearsay.FreshnessCurrent
	if !s.hasJoined || s.vetting != nil {
		return
	}
	if s.needsChoice {
		s.needsChoice = false
		s.chooseNeighbours()
	}
	s.reviewLoading(view)
}

// isViewCurrent reports whether the store can rely on its list of participants.
func (s *Store) isViewCurrent() bool { return s.hasCurrentView }

// deadParticipants returns the sorted IDs of the participants that the view shows as dead. They may run on the other side
// of a split.
func (s *Store) deadParticipants() (ids []string) {
	for m := range s.node.View().Dead() {
		if state, ok := s.attachment.Of(m.ID); ok && state.Writer != 0 {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// participationOf returns the member state of a member that runs, and otherwise an empty one. The caller must not change it.
func (s *Store) participationOf(m hearsay.Member) *clusterstatev1.Participation {
	var state *clusterstatev1.Participation
	switch {
	case m.Returning:
		state, _ = s.attachment.Of(m.ID)
	case m.Status.Live() && m.Status != hearsay.StatusLeaving:
		state = s.attachment.Shared(m.ID, uint64(m.Generation))
	}
	if state == nil {
		return new(clusterstatev1.Participation)
	}
	return state
}

// newParticipant returns the zero value for a member that takes no part.
func (s *Store) newParticipant(m hearsay.Member, state *clusterstatev1.Participation) (p participant) {
	if state.Writer == 0 {
		return p
	}
	p = participant{
		writer: state.Writer, storage: state.Storage, isLoaded: state.IsLoaded, isReturning: m.Returning,
		namesThis: slices.Contains(state.Detours, s.node.ID()),
	}
	for ring := range rings {
		p.ahead[ring] = records.RingPosition(ring, wire.Key(m.ID)) - records.RingPosition(ring, wire.Key(s.node.ID()))
	}
	return p
}

func (s *Store) setParticipant(id string, p participant) {
	old := s.participants[id]
	if p == old {
		return
	}
	s.needsChoice = true
	if s.participants == nil {
		s.participants = make(map[string]participant)
	}
	s.participants[id] = p
	if p.writer == 0 {
		delete(s.participants, id)
	}
	s.custody.noteParticipant(p)
	if old.isLoaded {
		s.loaded--
	}
	if p.isLoaded {
		s.loaded++
	}
	if p.writer != old.writer {
		s.ledger.EndTurn(old.writer)
	}
	switch n := s.neighbour(id); {
	case n == nil || p.writer == 0:
	case p.writer != old.writer && p.writer != n.link.Receiver():
		s.dropNeighbours(func(other *neighbour) bool { return other == n })
	case p.namesThis && !old.namesThis:
		n.link.Test()
	}
}

func (s *Store) neighbour(id string) *neighbour {
	if i := slices.IndexFunc(s.neighbours, func(n *neighbour) bool { return n.id == id }); i >= 0 {
		return s.neighbours[i]
	}
	return nil
}

func (s *Store) chooseNeighbours() {
	chosen := make(map[string]bool)
	var reached, passed []string
	for direction := range 2 * rings {
		id, failing := s.nextReachable(direction)
		passed = append(passed, failing...)
		if id != "" {
			chosen[id] = true
		}
		if id != "" && len(failing) > 0 {
			reached = append(reached, id)
		}
		for _, id := range s.nextReturning(direction) {
			chosen[id] = true
		}
	}
	s.detours = nil
	for _, id := range append(reached, passed...) {
		chosen[id] = true
		if len(s.detours) < maxDetours && !slices.Contains(s.detours, id) {
			s.detours = append(s.detours, id)
		}
	}
	for id, p := range s.participants {
		if p.namesThis {
			chosen[id] = true
		}
	}
	s.dropNeighbours(func(n *neighbour) bool {
		n.isChosen = chosen[n.id]
		return !n.isChosen && !n.link.IsInTransfer() // a transfer also outlasts a split
	})
	for _, id := range slices.Sorted(maps.Keys(chosen)) {
		if s.neighbour(id) == nil {
			s.neighbours = append(s.neighbours, &neighbour{id: id, isChosen: true, link: s.ledger.NewLink(s.participants[id].writer)})
		}
		s.neighbour(id).hasFile = s.participants[id].hasFile()
	}
}

// nextReturning returns the participants in one direction of a ring that delay their return, and that no nearer one serves.
func (s *Store) nextReturning(direction int) (ids []string) {
	limit := uint64(math.MaxUint64)
	for id, p := range s.participants {
		if !p.isReleased() {
			limit = min(limit, p.distance(direction))
		}
		if p.isReturning {
			ids = append(ids, id)
		}
	}
	return slices.DeleteFunc(ids, func(id string) bool { return s.participants[id].distance(direction) > limit })
}

// nextReachable returns the nearest participant in one direction of a ring whose calls do not fail, or "", and those
// before it.
func (s *Store) nextReachable(direction int) (id string, failing []string) {
	for passed := uint64(0); ; failing = append(failing, id) {
		var nearest uint64
		id = ""
		for candidate, p := range s.participants {
			distance := p.distance(direction)
			if distance > passed && (id == "" || distance < nearest) {
				id, nearest = candidate, distance
			}
		}
		if n := s.neighbour(id); n == nil || !n.isFailing() {
			return id, failing
		}
		passed = nearest
	}
}

func (s *Store) dropNeighbours(isDropped func(*neighbour) bool) {
	s.neighbours = slices.DeleteFunc(s.neighbours, func(n *neighbour) bool {
		n.isDropped = isDropped(n)
		if n.isDropped {
			n.link.Close()
		}
		return n.isDropped
	})
}

// tickNeighbours counts the time of failures, and ends the links that have stayed only for a transfer.
func (s *Store) tickNeighbours() {
	s.dropNeighbours(func(n *neighbour) bool {
		if n.problem != nil {
			n.problemSeconds++
		}
		return !n.isChosen && (!n.link.IsInTransfer() || n.problemSeconds > ledger.TransferSeconds)
	})
	if !s.published.Equal(s.participation()) || len(s.misjudged()) > 0 {
		s.scheduleReview() // a guard has come or gone, or publish has failed
	}
}

// participation returns the member state that the store should have.
func (s *Store) participation() *clusterstatev1.Participation {
	switch s.stage {
	case stageReading:
		return &clusterstatev1.Participation{Storage: clusterstatev1.StorageUnreadFile}
	case stageVetting:
		return &clusterstatev1.Participation{Storage: clusterstatev1.StorageUnreadFile, IsVetting: true}
	case stageHandingOver:
		return &clusterstatev1.Participation{IsLoaded: s.ledger.IsLoaded}
	case stageEnding:
		return new(clusterstatev1.Participation)
	}
	return &clusterstatev1.Participation{Writer: s.ledger.ID(), IsLoaded: s.ledger.IsLoaded, Detours: s.detours, Storage: s.storage, Guard: s.guard()}
}

// publish writes the member state if it has changed.
func (s *Store) publish() error {
	s.outward.Lock()
	defer s.outward.Unlock()
	s.mu.Lock()
	state := s.participation()
	isKnown := state.Equal(&s.published)
	s.mu.Unlock()
	if isKnown {
		return nil
	}
	if err := s.attachment.Set(state); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.published.CopyFrom(state)
	return nil
}
