package membership

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// This file computes the fixed peers of this node, for the prober and for gossip. A member's key is the hash of its ID.
//
// The successors are the members that follow this node when all keys are arranged in a ring. They get its updates and probes in
// addition to random members, so that no member is overlooked by chance.
//
// The overlay peers are the few members to which the node limits its probes and updates if each peer needs a connection
// (Config.Partners), or while many nodes start. All members are on several further rings, each in another order, and
// neighbours on any ring are overlay peers (as in Fireflies and Rapid). Both sides compute that without a message. Together
// the rings form a random graph, in which updates spread almost as fast as among all members.
//
// Both kinds of peer must be trusted. The node uses the nearest members that it has heard from, while it probes nearer ones
// to make them respond (greeter).

// neighbours caches the members next to this node on the rings. Only live members that share a network with this node are
// eligible. Call peers.updateNeighbours before reading it.
type neighbours struct {
	// version is the version of the member table that the cache reflects. 0 makes the next update read the whole table.
	version uint64
	// forgets is Table.ForgottenCount at the last update. Forgotten members do not appear among the table's changes.
	forgets uint64
	// successors has the keys of the next members on the ring that are trusted, the nearest first.
	successors []uint64
	// successorCandidates is like successors, but includes untrusted members.
	successorCandidates []uint64
	// hasOverlay becomes true when the node first uses the overlay. Until then, idealOverlay and actualOverlay are not computed.
	hasOverlay bool
	// idealOverlay has the nearest of all eligible members on each overlay ring: the members that should be the overlay peers.
	idealOverlay ringSlots
	// actualOverlay has the nearest members that this node has heard from. Without Config.Partners no
	// connection is needed, so it is enough that they are trusted.
	actualOverlay ringSlots
	// list is the reused result of overlayPeers.
	list []*records.Entry
	// keys is the reused result of successorKeys while the overlay is in use.
	keys []uint64
}

// updateNeighbours applies the changes of the member table to the cache. If a neighbour is lost, any member can be its
// replacement, so it reads the whole table again.
func (p *peers) updateNeighbours() {
	n := &p.neighbours
	if n.version == p.table.Version() {
		return
	}
	isLost := n.version == 0 || n.forgets != p.table.ForgottenCount()
	if !isLost {
		for e := range p.table.ChangedSince(n.version) {
			isLost = p.updateNeighbour(e)
			if isLost {
				break
			}
		}
	}
	if isLost {
		n.successors = n.successors[:0]
		n.successorCandidates = n.successorCandidates[:0]
		n.idealOverlay = ringSlots{}
		n.actualOverlay = ringSlots{}
		for _, e := range p.table.Peers() {
			p.updateNeighbour(e)
		}
	}
	n.version = p.table.Version()
	n.forgets = p.table.ForgottenCount()
}

// resetNeighbours makes the next updates of the neighbours and of the zone map read the whole table.
func (p *peers) resetNeighbours() {
	p.neighbours.version = 0
	p.zones.renewAt = 0
}

// updateNeighbour adds a member to each list of neighbours for which it is eligible and near enough. It reports whether the
// member is in a list for which it is no longer eligible.
func (p *peers) updateNeighbour(e *records.Entry) (isLost bool) {
	n, key := &p.neighbours, e.Key()
	isKnown := key != p.key && e.Live() && p.isDirect(e)
	isTrusted := isKnown && p.table.IsTrusted(e)
	needsConnection := p.cfg.Partners && !e.IsHeard()
	isHeard := isTrusted && !needsConnection
	isSuccessor := slices.Contains(n.successors, key)
	if isTrusted && !isSuccessor {
		n.successors = addSuccessor(n.successors, p.key, key)
	}
	isCandidate := slices.Contains(n.successorCandidates, key)
	if isKnown && !isCandidate {
		n.successorCandidates = addSuccessor(n.successorCandidates, p.key, key)
	}
	if n.hasOverlay && isKnown {
		n.idealOverlay.offer(p.key, key)
	}
	if n.hasOverlay && isHeard {
		n.actualOverlay.offer(p.key, key)
	}
	switch {
	case !isTrusted && isSuccessor, !isHeard && n.actualOverlay.has(key):
		return true
	case !isKnown:
		return isCandidate || n.idealOverlay.has(key)
	}
	return false
}

// maxSuccessors is how many successors a node sends updates to in turn: the next member
// on the ring, and two more in case that one is unreachable or has the update.
const maxSuccessors = 3

// successorKeys returns the keys of this node's successors, the nearest first. With the overlay, they are chosen among the
// overlay peers.
//
// Random peers alone leave out a fraction e⁻ᵏ of all members after k sends by each node, so reaching the last of n members
// takes ln n sends and luck. But long before that, nearly every member has the update, including the predecessor of a
// member that was left out. So one send of each gossip round goes to a successor. (Karp et al. 2000 reach the last members
// by pull requests, which cost a round trip, and traffic while the cluster is idle.)
//
// Probes have the same problem: with one random probe per member and probe interval, a fraction e⁻ᵏ is not probed for k
// intervals. A member that its predecessor probes in every second interval waits for two intervals at most.
func (p *peers) successorKeys() []uint64 {
	n := &p.neighbours
	if !p.usesOverlay() {
		p.updateNeighbours()
		return n.successors
	}
	n.keys = n.keys[:0]
	for _, e := range p.overlayPeers() {
		n.keys = addSuccessor(n.keys, p.key, e.Key())
	}
	return n.keys
}

// addSuccessor adds a candidate to the keys that follow a key on the ring. dst is
// in order, the next key first, and keeps at most maxSuccessors keys.
func addSuccessor(dst []uint64, key, candidate uint64) []uint64 {
	// Unsigned subtraction wraps around the ring.
	away, at := candidate-key, len(dst)
	for at > 0 && away < dst[at-1]-key {
		at--
	}
	if at == maxSuccessors {
		return dst
	}
	return slices.Insert(dst[:min(len(dst), maxSuccessors-1)], at, candidate)
}

// The shape of the overlay, and when it is used.
const (
	// overlayRings is the number of rings. A node has two overlay peers on each.
	overlayRings = 5
	// minOverlayMembers is the size of the smallest cluster that uses the overlay outside a mass start.
	minOverlayMembers = 17
	// overlaySilencePeriods is the number of probe intervals without a datagram after which a node turns to all members.
	overlaySilencePeriods = 2
)

// ringSlots has the next member on each overlay ring, followed by the previous member on each. The greeter connects in this
// order, so two neighbours rarely dial each other at the same time.
type ringSlots [2 * overlayRings]ringSlot

// ringSlot is the nearest member in one direction on one ring.
type ringSlot struct {
	// key identifies the member, or is 0 if the slot is empty.
	key uint64
	// distance is the difference between the positions of the member and of this node on the ring.
	distance uint64
}

// offer puts the member with a key into each slot for which it is nearer to self than the current occupant.
func (n *ringSlots) offer(self, key uint64) {
	for ring := range overlayRings {
		ahead := records.RingPosition(ring, key) - records.RingPosition(ring, self) // wraps around the ring
		for side, distance := range [2]uint64{ahead, -ahead} {
			if slot := &n[side*overlayRings+ring]; slot.key == 0 || distance < slot.distance {
				slot.key = key
				slot.distance = distance
			}
		}
	}
}

func (n *ringSlots) has(key uint64) bool {
	return slices.ContainsFunc(n[:], func(slot ringSlot) bool { return slot.key == key })
}

// usesOverlay reports whether this node limits itself to its overlay peers now. If so, the neighbours are up to date afterwards.
func (p *peers) usesOverlay() bool {
	// pace allows any member if peers need no connections, the cluster is not growing, and there is no mass start (many nodes
	// starting at once). A node without a member record is on no ring.
	if p.pace.MayContact(pace.AnyMember) || !p.hasRecord() {
		return false
	}
	if p.pace.MayContact(pace.ExtraPeer) { // there is no mass start
		mayHaveLostAllPeers := p.partition.SilentPeriods() >= overlaySilencePeriods
		if p.table.LiveCount() < minOverlayMembers || mayHaveLostAllPeers {
			return false
		}
	}
	if n := &p.neighbours; !n.hasOverlay {
		n.hasOverlay = true
		n.version = 0
	}
	p.updateNeighbours()
	return true
}

// isRegularPeer reports whether this node sends routine traffic to a member. Without the overlay, that is true of all members.
func (p *peers) isRegularPeer(e *records.Entry) bool {
	return !p.usesOverlay() || p.neighbours.actualOverlay.has(e.Key())
}

// getsProbes reports whether a member gets regular probes from this node. Besides the regular peers, a member that should
// be an overlay peer but has never responded does, or nobody would detect its failure. That exception pauses while a mass
// start limits handshakes.
func (p *peers) getsProbes(e *records.Entry) bool {
	if p.isRegularPeer(e) {
		return true
	}
	return !p.table.IsTrusted(e) && p.neighbours.idealOverlay.has(e.Key()) && p.pace.MayContact(pace.SeveralNewPeers)
}

// overlayPeers returns each overlay peer once. The slice is valid until the next call.
func (p *peers) overlayPeers() []*records.Entry {
	n := &p.neighbours
	n.list = n.list[:0]
	for _, slot := range n.actualOverlay {
		if e := p.livePeer(slot.key); e != nil && !slices.Contains(n.list, e) {
			n.list = append(n.list, e)
		}
	}
	return n.list
}
