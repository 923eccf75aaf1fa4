package membership

import (
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// peers selects the members to send to, and their addresses.
type peers struct {
	*core
	neighbours neighbours
	zones      zoneMap
	routes     routeCheck
	// picks is reused by pickPeers.
	picks []*records.Entry
}

// pickPeers is pickAny for work that any peer can do. It returns partners, unless none of them fits.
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
// Members with a pending death are among them. It picks members that may not exist only if there are too few others.
func (p *peers) pickAny(count int, skip func(*records.Entry) bool) []*records.Entry {
	p.picks = p.picks[:0]
	p.pickFrom(p.table.Trusted(), p.trackedMembers.Len(), count, skip)
	p.pickFrom(p.table.Doubted(), 0, count, skip)
	return p.picks
}

// pickFrom fills picks up to count from some peers, and from the pending deaths among the first watches.
func (p *peers) pickFrom(peers []*records.Entry, watches, count int, skip func(*records.Entry) bool) {
	total := len(peers) + watches
	if total == 0 || len(p.picks) >= count {
		return
	}
	// A walk from a random place, by a random step that is coprime to the total, visits
	// each peer once in a different order each time, without a copy of the list.
	at, step := p.random.peers.IntN(total), 1
	if total > 2 {
		for step = 1 + p.random.peers.IntN(total-1); gcd(step, total) != 1; step = step%(total-1) + 1 {
		}
	}
	for i := 0; i < total && len(p.picks) < count; i, at = i+1, (at+step)%total {
		if e := p.peerAt(peers, at); e != nil && (skip == nil || !skip(e)) {
			if _, ok := p.route(e); ok {
				p.picks = append(p.picks, e)
			}
		}
	}
}

// peerAt numbers the peers, and behind them the watches. It returns nil for a watch without a pending death.
func (p *peers) peerAt(peers []*records.Entry, i int) *records.Entry {
	if i < len(peers) {
		return peers[i]
	}
	if w := p.trackedMembers.At(i - len(peers)); w.pendingUntil != 0 {
		if e := p.table.Lookup(w.Key); e != nil && !p.table.IsDoubted(e) {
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

// neighbours are the members next to this node on the rings of keys: its successors and partners.
// They follow from the table, which they have read up to version and forgets.
type neighbours struct {
	version, forgets uint64
	// successors has keys, the next one first.
	successors []uint64
	// following are the members that would be the successors if all were known to exist.
	following []uint64
	// known are the nearest of all live members, and heard the nearest of those that have sent an envelope.
	// Without connections, it is enough that the table does not doubt that they exist.
	// Both are empty until hasPartners.
	known, heard ringSlots
	hasOverlay   bool
	// list and keys are reused by overlayPeers and successorKeys.
	list []*records.Entry
	keys []uint64
}

// updateNeighbours reads the changes of the table. If a neighbour is lost, it reads all members again.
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
		n.successors, n.following, n.known, n.heard = n.successors[:0], n.following[:0], ringSlots{}, ringSlots{}
		for _, e := range p.table.Peers() {
			p.updateNeighbour(e)
		}
	}
	n.version, n.forgets = p.table.Version(), p.table.ForgottenCount()
}

// resetNeighbours makes the next update read all members.
func (p *peers) resetNeighbours() { p.neighbours.version, p.zones.renewAt = 0, 0 }

// updateNeighbour gives a member the places that it may have. It reports whether it has another one.
func (p *peers) updateNeighbour(e *records.Entry) (isLost bool) {
	n, key := &p.neighbours, e.Key()
	isKnown := key != p.key && e.Live() && p.isDirect(e)
	isTrusted := isKnown && !p.table.IsDoubted(e)
	isHeard := isTrusted && (e.IsHeard() || !p.cfg.Partners)
	isSuccessor := slices.Contains(n.successors, key)
	if isTrusted && !isSuccessor {
		n.successors = addSuccessor(n.successors, p.key, key)
	}
	isFollowing := slices.Contains(n.following, key)
	if isKnown && !isFollowing {
		n.following = addSuccessor(n.following, p.key, key)
	}
	if n.hasOverlay && isKnown {
		n.known.offer(p.key, key)
	}
	if n.hasOverlay && isHeard {
		n.heard.offer(p.key, key)
	}
	return !isTrusted && isSuccessor || !isKnown && (isFollowing || n.known.has(key)) || !isHeard && n.heard.has(key)
}

// maxSuccessors is how many successors a node sends updates to in turn: the next member
// on the ring, and two more in case that one is unreachable or has the update.
const maxSuccessors = 3

// successorKeys returns the live members that follow this node on the ring of all keys. Members
// that share no network with this node are left out, and those that may not exist.
//
// Random peers alone leave out a fraction e⁻ᵏ of all members after k sends by each
// node. To reach the last of n members takes ln n sends and luck. By then nearly every
// member has the update, also the one before a member that was left out. So one send of
// each gossip round goes to a successor, and dissemination ends with the first round.
// (Karp et al. 2000 end it by pull requests, which cost a round trip, and traffic in
// quiet times.)
//
// Probes have the same problem: if each of n members probes a random one per period, a
// fraction e⁻ᵏ is not probed for k periods. A member that its predecessor probes in
// every second period waits two periods at most.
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

// Partners are the few members to which a node sends its probes and updates if each peer needs a
// connection (Config.Partners). All members are on several rings, each in another order of their keys, and
// neighbours on a ring are partners (Fireflies, Rapid). Both sides compute that without a message, and the rings
// together are a random graph, in which updates spread almost as fast as among all members.
//
// A neighbour may not exist, and its connection takes time. So the partners are the nearest members that the
// node has heard, and it greets nearer ones, one after the other.
const (
	// overlayRings is the number of rings. A node has two partners on each.
	overlayRings = 5
	// minOverlayMembers is the number of members from which a node keeps to its partners.
	minOverlayMembers = 17
	// overlaySilencePeriods is the number of periods without a datagram after which a node turns to all members.
	overlaySilencePeriods = 2
)

// ringSlots has the next member on each ring, and then the previous ones. Greetings have the same order, so two
// neighbours rarely dial each other at once. A place without a member has the key 0.
type ringSlots [2 * overlayRings]ringSlot

type ringSlot struct{ key, distance uint64 }

// offer gives a member each place for which it is nearer to self than the present one.
func (n *ringSlots) offer(self, key uint64) {
	for ring := range overlayRings {
		ahead := records.RingPosition(ring, key) - records.RingPosition(ring, self) // wraps around the ring
		for side, distance := range [2]uint64{ahead, -ahead} {
			if place := &n[side*overlayRings+ring]; place.key == 0 || distance < place.distance {
				place.key, place.distance = key, distance
			}
		}
	}
}

func (n *ringSlots) has(key uint64) bool {
	return slices.ContainsFunc(n[:], func(place ringSlot) bool { return place.key == key })
}

// usesOverlay reports whether this node limits itself to its partners now. It does not if all of them seem
// to be gone.
func (p *peers) usesOverlay() bool {
	if p.pace.MayContact(pace.AnyMember) || !p.hasRecord() {
		return false
	}
	if p.pace.MayContact(pace.ExtraPeer) && (p.table.LiveCount() < minOverlayMembers || p.partition.SilentPeriods() >= overlaySilencePeriods) {
		return false
	}
	if n := &p.neighbours; !n.hasOverlay {
		n.hasOverlay, n.version = true, 0
	}
	p.updateNeighbours()
	return true
}

// isRegularPeer reports whether this node sends to a member without a special reason.
func (p *peers) isRegularPeer(e *records.Entry) bool {
	return !p.usesOverlay() || p.neighbours.heard.has(e.Key())
}

// getsProbes reports whether a member gets regular probes. A neighbour that answers no greeting does, so that
// it is accused. In a crowd, that would be one more handshake at a time.
func (p *peers) getsProbes(e *records.Entry) bool {
	return p.isRegularPeer(e) || p.table.IsDoubted(e) && p.neighbours.known.has(e.Key()) && p.pace.MayContact(pace.SeveralNewPeers)
}

// overlayPeers returns the partners. The slice is valid until the next call.
func (p *peers) overlayPeers() []*records.Entry {
	n := &p.neighbours
	n.list = n.list[:0]
	for _, place := range n.heard {
		if e := p.member(place.key); e != nil && !slices.Contains(n.list, e) {
			n.list = append(n.list, e)
		}
	}
	return n.list
}

// fallbackRoute is the network of a member that does not answer through the preferred one. This happens while a
// cluster moves to a new network and a firewall still blocks its port. Such members must stay alive and receive updates.
type fallbackRoute struct {
	network string
	// times counts the probes in a row that were answered in this way. Those before countsAt are repetitions.
	times    int
	countsAt Instant
	// retryAt is when the routeCheck tries the preferred network again.
	retryAt Instant
}

// reportedAnswers is the number of such answers in a row before an event reports the
// fallback route. A single lost packet on the preferred network is no event.
const reportedAnswers = 3

// route returns the address at which a member is reached: that of its fallback route,
// or of the preferred one. There is none for a quarantined member, or if the address is
// this node's own.
func (p *peers) route(e *records.Entry) (destination, bool) {
	if len(p.cfg.Endpoints) > 1 {
		if d := p.tracked(e.Key()).fallback; d.times > 0 && !p.quarantine.has(e) {
			if to, ok := p.routeVia(d.network, e); ok {
				return to, true
			}
		}
	}
	return p.preferredRoute(e)
}

// preferredRoute returns the address of a member on the first of this node's networks
// at which it listens. Probes always try it first.
func (p *peers) preferredRoute(e *records.Entry) (destination, bool) { return p.routeExcept("", e) }

// alternateRoute returns the address of a member on the next network after the
// preferred one, or the preferred address if there is no other.
func (p *peers) alternateRoute(e *records.Entry) (destination, bool) {
	first, hasFirst := p.preferredRoute(e)
	if to, ok := p.routeExcept(first.network, e); ok {
		return to, true
	}
	return first, hasFirst
}

func (p *peers) hasFallbackRoute(key uint64) bool {
	return p.tracked(key).fallback.times > 0
}

// hasSecondRoute reports whether this node can send to a member on several networks.
func (p *peers) hasSecondRoute(e *records.Entry) bool {
	first, _ := p.preferredRoute(e)
	_, ok := p.routeExcept(first.network, e)
	return ok
}

// routeExcept returns the first address of a member that is not on one network.
func (p *peers) routeExcept(network string, e *records.Entry) (destination, bool) {
	for i := range p.cfg.Endpoints {
		if to, ok := p.routeVia(p.cfg.Endpoints[i].Network, e); ok && to.network != network && !p.quarantine.has(e) {
			return to, true
		}
	}
	return destination{}, false
}

// routeTo is route for the key of a live member.
func (p *peers) routeTo(key uint64) (destination, bool) {
	if e := p.member(key); e != nil {
		return p.route(e)
	}
	return destination{}, false
}

// addressOf is route for a member that was picked, and so has one.
func (p *peers) addressOf(e *records.Entry) destination {
	to, _ := p.route(e)
	return to
}

// isDirect reports whether this node shares a network with a member.
func (p *peers) isDirect(e *records.Entry) bool {
	return records.ShareNetwork(p.cfg.Endpoints, e.Endpoints())
}

// canHelp reports whether a helper that this node reaches shares a network with a
// member.
func (p *peers) canHelp(helper, e *records.Entry) bool {
	return helper != e && p.isDirect(helper) && records.ShareNetwork(helper.Endpoints(), e.Endpoints())
}

// isReachable reports whether this node can probe a live member, directly or through a
// helper.
func (p *peers) isReachable(e *records.Entry) bool {
	return p.isDirect(e) || slices.ContainsFunc(p.table.Peers(), func(helper *records.Entry) bool { return p.canHelp(helper, e) })
}

// routeVia returns the address of a member on one network.
func (p *peers) routeVia(network string, e *records.Entry) (destination, bool) {
	endpoint, ok := e.Endpoint(network)
	if !ok || p.cfg.ownAddress(endpoint.Address) {
		return destination{}, false
	}
	return destination{
		address: endpoint.Address, network: network, key: e.Key(), id: e.ID(), version: p.versionFor(e),
	}, true
}

// noteAnswerVia records the network through which a member answered a probe.
func (p *peers) noteAnswerVia(e *records.Entry, network string) {
	if len(p.cfg.Endpoints) == 1 {
		return
	}
	d := p.tracked(e.Key()).fallback
	to, ok := p.preferredRoute(e)
	if !ok || to.network == network {
		if d.times > 0 {
			p.track(e).fallback = fallbackRoute{}
		}
		if d.times >= reportedAnswers {
			p.emit(FallbackRouteUsed{Member: e.ID(), Network: to.network, Recovered: true})
		}
		return
	}
	p.stats.FallbackAnswers++
	route := &p.track(e).fallback
	route.network = network
	if p.now < route.countsAt {
		return
	}
	route.times, route.countsAt = route.times+1, p.now.Add(p.cfg.ProbeInterval*3/4)
	if route.times == reportedAnswers {
		p.emit(FallbackRouteUsed{Member: e.ID(), Network: to.network, Fallback: network})
	}
}

// claimsOwnAddress reports whether a member publishes only addresses that are this
// node's own.
func (p *peers) claimsOwnAddress(e *records.Entry) bool {
	if _, elsewhere := p.route(e); elsewhere || p.quarantine.has(e) {
		return false
	}
	return slices.ContainsFunc(p.cfg.Endpoints, func(own Endpoint) bool { return e.ListensAt(own.Network, own.Address) })
}

// versionFor returns the highest wire version that both sides support, or 0 if there is
// none.
func (p *peers) versionFor(e *records.Entry) uint8 {
	lowest, highest := e.WireRange()
	if common := min(highest, p.cfg.WireMax); common >= max(lowest, p.cfg.WireMin) {
		return common
	}
	return 0
}

// countJoining returns the number of other members that are joining.
func (p *peers) countJoining() int {
	return countFunc(p.table.Peers(), func(e *records.Entry) bool { return e.Status() == StatusJoining })
}

// redirectDraws limits the search of redirect.
const redirectDraws = 8

// redirect returns the address of a member to which a busy seed sends a joining node for the table, or the zero value.
func (p *peers) redirect(joining *sender) netip.AddrPort {
	peers := p.table.Peers()
	for range min(redirectDraws, len(peers)) {
		e := peers[p.random.peers.IntN(len(peers))]
		if to, ok := p.routeVia(joining.in.Network, e); ok && e.IsHeard() && e.Status() == StatusUp && e != joining.entry && !p.quarantine.has(e) {
			return to.address
		}
	}
	return netip.AddrPort{}
}
