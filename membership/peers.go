package membership

import (
	"net/netip"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// peers chooses the members to which this node sends, and their addresses. All parts of the protocol share one value.
//
// This file picks random members. peers_ring.go computes the fixed choices: successors, and the overlay peers to which a node
// limits itself when each peer costs a connection. peers_route.go finds the address of a member.
type peers struct {
	*core
	// neighbours caches the successors and overlay peers.
	neighbours neighbours
	// zones caches which zones there are, for the gossip of member state.
	zones zoneMap
	// routes chooses the network for members that have several.
	routes routeCheck
	// picks holds the result of the latest pick. The next pick overwrites it.
	picks []*records.Entry
}

// pickPeers is like pickAny, for work that any peer can do. If the node uses the overlay, it avoids new connections: it
// picks overlay peers or, if none of them fits, members that it has heard from.
func (p *peers) pickPeers(count int, skip func(*records.Entry) bool) []*records.Entry {
	if !p.usesOverlay() {
		return p.pickAny(count, skip)
	}
	p.picks = p.picks[:0]
	p.pickFrom(p.overlayPeers(), 0, count, skip)
	if len(p.picks) == 0 {
		p.pickFrom(p.table.Heard(), 0, count, skip)
	}
	return p.picks
}

// pickAny returns at most count distinct random peers that this node can send to, and
// for which skip is false. skip may be nil. The slice is valid until the next call.
//
// It includes members with a pending death, which the table has as dead while the view waits for their refutation. It picks
// untrusted members only if there are too few others.
func (p *peers) pickAny(count int, skip func(*records.Entry) bool) []*records.Entry {
	p.picks = p.picks[:0]
	p.pickFrom(p.table.Trusted(), p.trackedMembers.Len(), count, skip)
	p.pickFrom(p.table.Untrusted(), 0, count, skip)
	return p.picks
}

// pickFrom adds random members to p.picks until it has count. It draws from peers, and from the members with a pending
// death among the first tracked entries of core.trackedMembers. tracked is either the number of all entries, or 0.
func (p *peers) pickFrom(peers []*records.Entry, tracked, count int, skip func(*records.Entry) bool) {
	total := len(peers) + tracked
	if total == 0 || len(p.picks) >= count {
		return
	}
	// A walk from a random index, by a random step that is coprime to the total, visits
	// each peer once in a different order each time, without a copy of the list.
	at, step := p.random.peers.IntN(total), 1
	if total > 2 {
		step = 1 + p.random.peers.IntN(total-1)
		for gcd(step, total) != 1 {
			step = step%(total-1) + 1
		}
	}
	for i := 0; i < total && len(p.picks) < count; i, at = i+1, (at+step)%total {
		e := p.peerAt(peers, at)
		if e == nil {
			continue
		}
		if skip != nil && skip(e) {
			continue
		}
		if _, ok := p.route(e); ok {
			p.picks = append(p.picks, e)
		}
	}
}

// peerAt returns element i of the concatenation of peers and core.trackedMembers. For a tracked member it returns nil, unless the
// member has a pending death and is trusted.
func (p *peers) peerAt(peers []*records.Entry, i int) *records.Entry {
	if i < len(peers) {
		return peers[i]
	}
	if w := p.trackedMembers.At(i - len(peers)); w.deathDeferredUntil != 0 {
		if e := p.table.Lookup(w.Key); e != nil && p.table.IsTrusted(e) {
			return e
		}
	}
	return nil
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// countJoining returns the number of other members that are joining.
func (p *peers) countJoining() int {
	return countFunc(p.table.Peers(), func(e *records.Entry) bool { return e.Status() == StatusJoining })
}

// redirectDraws is the number of random members that redirect tries.
const redirectDraws = 8

// redirect helps a seed through which many nodes join at once. It returns the address of a random established member from which a
// joining node can fetch the member table instead, or the zero value if it finds none.
func (p *peers) redirect(joining *sender) netip.AddrPort {
	peers := p.table.Peers()
	for range min(redirectDraws, len(peers)) {
		e := peers[p.random.peers.IntN(len(peers))]
		isEstablished := e.IsHeard() && e.Status() == StatusUp && e != joining.entry
		if to, ok := p.routeVia(joining.in.Network, e); ok && isEstablished && !p.quarantine.has(e) {
			return to.address
		}
	}
	return netip.AddrPort{}
}
