package clusterstate

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file keeps track of the participants: the members that have an open store. Each store publishes an advert as its member
// state, which the membership protocol gossips. It has the store's writer ID, the random ID under which the process writes; 0
// means that the member takes no part.
//
// reconcilePeers reads the adverts of the others and publishes the local one. It runs shortly after each change of the
// membership view or of the store. sync_topology.go then chooses the sync peers, the participants to which changes are
// sent.

type (
	advert        = clusterstatev1.Participation
	advertReplica = clusterstatev1.ParticipationReplica
)

// participant is what the store knows about another running member with an open store. The zero value is a member that
// takes no part.
type participant struct {
	writer uint64
	// storage says whether the member has a file, and whether that had data at its start.
	storage clusterstatev1.Storage
	// isLoaded is true if the member has the cluster's existing state.
	isLoaded bool
	// requestsLink is true if the other member asks this store to sync with it, by listing the local ID in
	// advert.Detours. It does so if its calls to this store fail, or if this store substitutes for a failing peer.
	requestsLink bool
	// hasZone is true if the member publishes a zone, and so is on the zone rings.
	hasZone bool
	// ringOffsets has, for each ID ring and then each zone ring, the member's position minus this member's, modulo 2⁶⁴. It is 0
	// for a ring that the member is not on.
	ringOffsets [2 * rings]uint64
}

func (p participant) hasFile() bool {
	return p.storage == clusterstatev1.StorageEmptyFile || p.storage == clusterstatev1.StorageUsedFile
}

// reconcileDelay lets one run handle a burst of changes.
const reconcileDelay = 20 * time.Millisecond

// scheduleReconcile makes reconcilePeers run soon. The caller holds s.mu.
func (s *Store) scheduleReconcile() {
	if !s.isReconcileScheduled && s.closedErr == nil {
		s.isReconcileScheduled = true
		s.node.After(reconcileDelay, s.reconcilePeers)
	}
}

// reconcilePeers updates the participants and sync peers, and publishes the store's advert.
func (s *Store) reconcilePeers() {
	s.mu.Lock()
	s.isReconcileScheduled = false
	if s.closedErr == nil {
		s.readParticipants()
		s.propagate()
	}
	hasLoaded := s.ledger.IsLoaded && !s.published.IsLoaded && s.closingErr == nil
	others := len(s.participants)
	s.mu.Unlock()
	if hasLoaded {
		s.report() // readiness depends on it
		s.node.Logger().Info("cluster state loaded", "entries", s.entries(), "other_participants", others)
	}
	if err := s.publish(); err != nil && s.node.Err() == nil {
		s.node.Logger().Warn("cluster state: cannot tell the other members that this one takes part", "error", err)
	}
}

// readParticipants reads the members that have changed since its last call. It then chooses the sync peers again if needed,
// and checks whether the store is loaded. The caller holds s.mu, and must see to it that propagate runs.
func (s *Store) readParticipants() {
	view := s.node.View()
	for _, id := range append(s.membersToReclassify(), s.cursor.Advance(view, s.attachment)...) {
		if id != s.node.ID() {
			m, _ := view.Get(id)
			state := s.advertOf(m)
			s.noteRestriction(id, state.Guard)
			if s.foreignMembers[id] { // it counts as having no store
				state = new(advert)
			}
			s.notePending(id, state)
			s.setParticipant(id, s.newParticipant(m, state))
		}
	}
	s.hasCurrentView = s.isDeliveredViewCurrent && view.Freshness == hearsay.FreshnessCurrent
	if !s.hasJoined || s.isCheckingFile() {
		return
	}
	if s.needsPeerChoice {
		s.needsPeerChoice = false
		s.choosePeers()
	}
	s.reviewLoading(view)
}

// isViewCurrent reports whether the store can rely on its list of participants.
func (s *Store) isViewCurrent() bool { return s.hasCurrentView }

// deadParticipants returns the sorted IDs of the dead members that had an open store. They may be running on the other side
// of a partition.
func (s *Store) deadParticipants() (ids []string) {
	for m := range s.node.View().Dead() {
		if state, ok := s.attachment.Of(m.ID); ok && state.Writer != 0 {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// advertOf returns what m publishes, or an empty state if m is leaving or not running. The caller must not change it.
func (s *Store) advertOf(m hearsay.Member) *advert {
	var state *advert
	switch {
	case m.Returning:
		state, _ = s.attachment.Of(m.ID)
	case m.Status.Live() && m.Status != hearsay.StatusLeaving:
		state = s.attachment.Shared(m.ID, uint64(m.Generation))
	}
	if state == nil {
		return new(advert)
	}
	return state
}

// takesPart reports whether an advert is that of a participant.
func takesPart(state *advert) bool { return state.Writer != 0 && !lacksStorage(state) }

// newParticipant returns the zero value for a member that takes no part.
func (s *Store) newParticipant(m hearsay.Member, state *advert) (p participant) {
	if !takesPart(state) {
		return p
	}
	p = participant{
		writer: state.Writer, storage: state.Storage, isLoaded: state.IsLoaded,
		requestsLink: slices.Contains(state.Detours, s.node.ID()), hasZone: state.Zone != 0,
	}
	key, ownKey := wire.Key(m.ID), wire.Key(s.node.ID())
	for ring := range rings {
		p.ringOffsets[ring] = records.RingPosition(ring, key) - records.RingPosition(ring, ownKey)
		if p.hasZone {
			p.ringOffsets[rings+ring] = zonePosition(ring, state.Zone, key) - zonePosition(ring, s.zoneKey(), ownKey)
		}
	}
	return p
}

// zonePosition returns a member's position on a zone ring. The upper bits come from the zone, which keeps its members together.
func zonePosition(ring int, zone, key uint64) uint64 {
	const zoneBits = 16
	return records.RingPosition(ring, zone)<<(64-zoneBits) | records.RingPosition(ring, key)>>zoneBits
}

// zoneKey returns the hash of this member's zone, or 0 if it has none.
func (s *Store) zoneKey() uint64 {
	if s.node.Zone() == "" {
		return 0
	}
	return wire.Key(s.node.Zone())
}

// setParticipant records p for the member id, or removes the member if p is the zero value, and adjusts the link to it.
func (s *Store) setParticipant(id string, p participant) {
	old := s.participants[id]
	if p == old {
		return
	}
	s.needsPeerChoice = true
	if s.participants == nil {
		s.participants = make(map[string]participant)
	}
	s.participants[id] = p
	if p.writer == 0 {
		delete(s.participants, id)
	}
	// s.loss lets Close tell whether stopping loses writes, which depends on who else has had a store (store_loss.go).
	s.loss.noteParticipant(p)
	if old.isLoaded {
		s.loadedParticipants--
	}
	if p.isLoaded {
		s.loadedParticipants++
	}
	if p.writer != old.writer {
		s.ledger.EndTransferTurn(old.writer) // other senders need not wait for a process that is gone
	}
	switch peer := s.peer(id); {
	case peer == nil || p.writer == 0:
		// There is no link, or choosePeers will drop it.
	case p.writer != old.writer && p.writer != peer.link.Receiver():
		// The link leads to an earlier process of the member. choosePeers starts a fresh link.
		s.dropPeers(func(other *syncPeer) bool { return other == peer })
	case p.requestsLink && !old.requestsLink:
		// The member may be unable to call us. Find out whether our direction fails too.
		peer.link.Ping()
	}
}

// ownAdvert returns the advert that the store should publish in its present stage.
func (s *Store) ownAdvert() *advert {
	switch s.stage {
	case stageReading:
		return &advert{Storage: clusterstatev1.StorageUnreadFile}
	case stageCheckingFile:
		return &advert{Storage: clusterstatev1.StorageUnreadFile, IsVetting: true}
	case stageHandingOver:
		return &advert{IsLoaded: s.ledger.IsLoaded}
	case stageEnding:
		return new(advert)
	}
	return &advert{
		Writer:   s.ledger.ID(),
		IsLoaded: s.ledger.IsLoaded,
		Detours:  s.detours,
		Storage:  s.storage,
		Guard:    s.mergeRestriction(),
		Zone:     s.zoneKey(),
	}
}

// publish sets the advert if it has changed. The caller must not hold s.mu.
func (s *Store) publish() error {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	s.mu.Lock()
	state := s.ownAdvert()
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
