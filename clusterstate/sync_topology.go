package clusterstate

import (
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
)

// This file chooses the sync peers: the few participants (members with an open store) to which a store sends its changes.
// readParticipants calls choosePeers when a participant has changed, or calls to a peer have begun or ceased to fail.
//
// The participants are placed on hash rings by their IDs, and each syncs with the next and the previous participant on each
// ring. Both ends compute that from the member state, without a message.
//
// Most neighbours on these ID rings are in different zones, where traffic is expensive. So the participants that publish a
// zone are also on zone rings, which are ordered by zone first and enter each zone only once. Two such participants sync if
// they are neighbours there, and ignore each other on the ID rings. All other links of the ID rings stay, so a member without
// a zone has the peers that it expects.
//
// If calls to a peer keep failing, the store also chooses a substitute, the next participant in that direction. It
// publishes the substitute and the failing peer in its detours. The
// substitute then syncs with the store in return. The failing peer pings its own link, because an idle link would never
// notice that it is broken.

const (
	// rings is the number of ID rings, and of zone rings. The ID rings are the first rings of the membership protocol, so over
	// QUIC their peers already have connections.
	rings = 2
	// minZoneRing is the fewest participants that form zone rings. Two would have no substitute for a blocked link.
	minZoneRing = 3
	// maxDetours is the schema's limit for Participation.detours.
	maxDetours = 16
)

// topology is the part of a Store that knows the other participants and the sync peers. Store.mu protects it.
type topology struct {
	// participants has the other participants by member ID. Only setParticipant changes it.
	participants map[string]participant
	// cursor finds the members that have changed since the last readParticipants.
	cursor replicas.Cursor
	// loadedParticipants counts the elements of participants that have the cluster's existing state.
	loadedParticipants int
	// peers has the sync peers, including failing peers, which are still retried.
	peers []*syncPeer
	// detours has the IDs of the substitutes, and then of the failing peers.
	detours []string
	// published is the advert that this store has published last.
	published advert

	// isDeliveredViewCurrent is true if the latest membership view that followViews has received was current, not stale.
	// Member state is complete up to that view, while the node's View can be a step ahead.
	isDeliveredViewCurrent bool
	// hasCurrentView is true if both of these views were current at the last readParticipants.
	hasCurrentView bool
	// hasJoined is true from the node's join until the store shuts down. Peers are chosen only in that time.
	hasJoined bool
	// needsPeerChoice is true if an input of choosePeers has changed since it last ran.
	needsPeerChoice bool
	// isReconcileScheduled is true while the timer for Store.reconcilePeers is pending.
	isReconcileScheduled bool
}

// direction is a ring and a way around it.
type direction struct {
	// ring is an index of participant.ahead.
	ring int
	// isBackwards is true for the way towards lower positions.
	isBackwards bool
}

// directions returns both ways around the first count rings.
func directions(count int) []direction {
	all := make([]direction, 2*count)
	for i := range all {
		all[i] = direction{ring: i % count, isBackwards: i >= count}
	}
	return all
}

// distance returns how far the participant is from this member in one direction, or 0 if it is not on that ring.
func (p participant) distance(d direction) uint64 {
	if d.isBackwards {
		return -p.ringOffsets[d.ring]
	}
	return p.ringOffsets[d.ring]
}

// hasZoneRings reports whether enough participants, including this member, publish a zone.
func (s *Store) hasZoneRings() bool {
	count := 0
	if s.zoneKey() != 0 {
		count++
	}
	for _, p := range s.participants {
		if p.hasZone {
			count++
		}
	}
	return count >= minZoneRing
}

// peer returns the sync peer with a member ID, or nil.
func (s *Store) peer(id string) *syncPeer {
	if i := slices.IndexFunc(s.peers, func(peer *syncPeer) bool { return peer.id == id }); i >= 0 {
		return s.peers[i]
	}
	return nil
}

// choosePeers computes the sync peers and the detours anew. It opens links to new peers, and drops the links that are no
// longer needed.
func (s *Store) choosePeers() {
	chosen := make(map[string]bool)
	var substitutes, skipped []string
	isOnZoneRings := s.zoneKey() != 0 && s.hasZoneRings()
	ringCount := rings
	if isOnZoneRings {
		ringCount += rings
	}
	for _, direction := range directions(ringCount) {
		id, failing := s.nextReachable(direction)
		isIDNeighbour := direction.ring < rings && len(failing) == 0
		if isIDNeighbour && isOnZoneRings && s.participants[id].hasZone {
			continue // the zone rings connect the two
		}
		skipped = append(skipped, failing...)
		if id != "" {
			chosen[id] = true
		}
		if id != "" && len(failing) > 0 {
			substitutes = append(substitutes, id)
		}
	}
	s.detours = nil
	for _, id := range append(substitutes, skipped...) {
		chosen[id] = true
		if len(s.detours) < maxDetours && !slices.Contains(s.detours, id) {
			s.detours = append(s.detours, id)
		}
	}
	for id, p := range s.participants {
		if p.requestsLink {
			chosen[id] = true
		}
	}
	s.dropPeers(func(peer *syncPeer) bool {
		peer.isNeeded = chosen[peer.id]
		return !peer.isNeeded && !peer.link.IsInTransfer() // a large transfer can resume after a short partition
	})
	for _, id := range slices.Sorted(maps.Keys(chosen)) {
		if s.peer(id) == nil {
			s.peers = append(s.peers, &syncPeer{id: id, isNeeded: true, link: s.ledger.NewLink(s.participants[id].writer)})
		}
		s.peer(id).hasFile = s.participants[id].hasFile()
	}
}

// nextReachable returns the nearest participant in a direction whose calls are not failing, or "". failing has the nearer
// participants that it has skipped.
func (s *Store) nextReachable(direction direction) (id string, failing []string) {
	for passed := uint64(0); ; failing = append(failing, id) {
		var nearest uint64
		id = ""
		for candidate, p := range s.participants {
			distance := p.distance(direction)
			isNearest := id == "" || distance < nearest
			if distance > passed && isNearest {
				id = candidate
				nearest = distance
			}
		}
		if peer := s.peer(id); peer == nil || !peer.isFailing() {
			return id, failing
		}
		passed = nearest
	}
}

// dropPeers removes the peers for which isDropped is true, and closes their links.
func (s *Store) dropPeers(isDropped func(*syncPeer) bool) {
	s.peers = slices.DeleteFunc(s.peers, func(peer *syncPeer) bool {
		peer.isDropped = isDropped(peer)
		if peer.isDropped {
			peer.link.Close()
		}
		return peer.isDropped
	})
}

// tickPeers runs once a second. It ages the peers' problems, and drops each unchosen peer whose transfer has finished or
// has timed out at the receiver.
func (s *Store) tickPeers() {
	s.dropPeers(func(peer *syncPeer) bool {
		if peer.problem != nil {
			peer.problemSeconds++
		}
		canFinishTransfer := peer.link.IsInTransfer() && peer.problemSeconds <= ledger.TransferSeconds
		return !peer.isNeeded && !canFinishTransfer
	})
	if !s.published.Equal(s.ownAdvert()) || len(s.membersToReclassify()) > 0 {
		s.scheduleReconcile() // publish has failed, or the checks of history.go now give another result
	}
}

// isRelayed reports whether target, a peer whose calls fail, still gets this store's changes through another peer. The
// broken link is then not reported to operators. If the other peer's link fails too, its detours show that.
func (s *Store) isRelayed(target *syncPeer) bool {
	return target.isFailing() && slices.ContainsFunc(s.peers, func(relay *syncPeer) bool {
		return relay.isNeeded && relay.problem == nil && s.sendsTo(relay.id, target.id)
	})
}

// sendsTo reports whether the member state shows a working link from one participant to another.
func (s *Store) sendsTo(sender, receiver string) bool {
	detours := s.detoursOf(sender)
	mayFail := slices.Contains(detours, receiver) || len(detours) == maxDetours
	if mayFail {
		return false
	}
	return slices.Contains(s.detoursOf(receiver), sender) || s.areAdjacent(sender, receiver)
}

func (s *Store) detoursOf(id string) []string {
	m, _ := s.node.View().Get(id)
	return s.advertOf(m).Detours
}

// areAdjacent reports whether two other participants are next to each other on a ring that makes them peers.
func (s *Store) areAdjacent(a, b string) bool {
	first := 0
	if s.participants[a].hasZone && s.participants[b].hasZone && s.hasZoneRings() {
		first = rings
	}
	for ring := first; ring < first+rings; ring++ {
		gap := s.rank(a, ring) - s.rank(b, ring)
		if gap == 1 || gap == -1 {
			return true
		}
	}
	return false
}

// rank counts the participants that lie between this member and id, going forwards on a ring.
func (s *Store) rank(id string, ring int) (count int) {
	limit := s.participants[id].ringOffsets[ring]
	for _, p := range s.participants {
		if p.ringOffsets[ring] != 0 && p.ringOffsets[ring] < limit {
			count++
		}
	}
	return count
}
