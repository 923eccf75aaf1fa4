package membership

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/records"
)

// inventedAfter is the time in periods after a join in which a node does not doubt that members
// exist. It has heard few of them yet.
const inventedAfter = 10

// mayBeInvented reports whether a member may not exist: this node has never heard it. A hostile
// member can invent others, whose addresses do not answer.
func (c *core) mayBeInvented(e *records.Entry) bool { return !e.IsHeard() && c.now >= c.doubtAt }

// doubtfulWithPartners replaces the one member of mayContact for a node with partners, which never hears most
// of the real members.
const doubtfulWithPartners = 8

// mayContact reports whether this node may send to a member now. It sends to one member per period
// that may not exist. next is the earliest time of the next one.
func (c *core) mayContact(e *records.Entry, next *Instant) bool {
	if !c.mayBeInvented(e) {
		return true
	}
	if c.now < *next {
		return false
	}
	gap := c.cfg.ProbeInterval
	if c.cfg.Partners {
		gap /= doubtfulWithPartners
	}
	*next = max(*next, c.now.Add(gap-c.cfg.ProbeInterval)).Add(gap)
	return true
}

// pickPeers is pickAny for work that any peer can do. It returns partners, unless none of them fits.
func (c *core) pickPeers(count int, skip func(*records.Entry) bool) []*records.Entry {
	if !c.keepsToPartners() {
		return c.pickAny(count, skip)
	}
	if picks := c.pickFrom(c.partnerList(), 0, count, skip); len(picks) > 0 {
		return picks
	}
	return c.pickAny(count, func(e *records.Entry) bool { return !e.IsHeard() || skip != nil && skip(e) })
}

// pickAny returns at most count distinct random peers that this node can send to, and
// for which skip is false. skip may be nil. The slice is valid until the next call.
//
// In each period, at most one of all picked peers is a member that may not exist, unless there are
// too few others.
func (c *core) pickAny(count int, skip func(*records.Entry) bool) []*records.Entry {
	return c.pickFrom(c.table.Peers(), c.pending.Len(), count, skip)
}

// pickFrom picks from some peers, and from the first members with a pending death.
func (c *core) pickFrom(peers []*records.Entry, pending, count int, skip func(*records.Entry) bool) []*records.Entry {
	c.picks = c.picks[:0]
	total := len(peers) + pending
	if total == 0 {
		return nil
	}
	// A walk from a random place, by a random step that is coprime to the total, visits
	// each peer once in a different order each time, without a copy of the list.
	at, step := c.random.peers.IntN(total), 1
	if total > 2 {
		for step = 1 + c.random.peers.IntN(total-1); gcd(step, total) != 1; step = step%(total-1) + 1 {
		}
	}
	spare := c.spare[:0]
	for range total {
		if len(c.picks) == count {
			break
		}
		e := c.peerAt(peers, at)
		at = (at + step) % total
		if e == nil || skip != nil && skip(e) {
			continue
		}
		mayBeInvented := c.mayBeInvented(e)
		isSpare := mayBeInvented && c.now < c.nextDoubtfulAt
		if isSpare && len(spare) == count { // there can be many of them
			continue
		}
		if _, ok := c.route(e); !ok {
			continue
		}
		if isSpare {
			spare = append(spare, e)
			continue
		}
		if mayBeInvented {
			c.nextDoubtfulAt = c.now.Add(c.cfg.ProbeInterval)
		}
		c.picks = append(c.picks, e)
	}
	c.picks = append(c.picks, spare[:min(len(spare), count-len(c.picks))]...)
	c.spare = spare
	return c.picks
}

// peerAt numbers the peers, and behind them the members with a pending death.
func (c *core) peerAt(peers []*records.Entry, i int) *records.Entry {
	if i < len(peers) {
		return peers[i]
	}
	return c.table.Lookup(c.pending.At(i - len(peers)).Key)
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// maxSuccessors is how many successors a node sends updates to in turn: the next member
// on the ring, and two more in case that one is unreachable or has the update.
const maxSuccessors = 3

// successors are the live members that follow this node on the ring of all keys. Members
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
type successors struct {
	keys []uint64
	// isKnown: keys matches the live members. isDoubtful: it was made after doubtAt.
	isKnown, isDoubtful bool
	// turn counts the updates that were sent to successors.
	turn int
	// isProbeTurn: the last regular probe went to a successor.
	isProbeTurn bool
}

// successorKeys returns the keys of this node's successors, the next one first.
func (c *broadcaster) successorKeys() []uint64 {
	s := &c.successors
	if c.keepsToPartners() {
		s.isKnown, s.keys = false, s.keys[:0]
		for _, e := range c.partnerList() {
			s.keys = addSuccessor(s.keys, c.key, e.Key())
		}
	} else if isDoubtful := c.now >= c.doubtAt; !s.isKnown || isDoubtful != s.isDoubtful {
		s.isKnown, s.isDoubtful = true, isDoubtful
		s.keys = s.keys[:0]
		for _, e := range c.table.Peers() {
			isNear := len(s.keys) < maxSuccessors || e.Key()-c.key < s.keys[maxSuccessors-1]-c.key
			if isNear && c.isDirect(e) && !c.mayBeInvented(e) {
				s.keys = addSuccessor(s.keys, c.key, e.Key())
			}
		}
	}
	return s.keys
}

// noteExists notes that this node has heard a member for the first time. Until then, the member was
// left out if successors are in doubt.
func (c *broadcaster) noteExists(e *records.Entry) {
	c.placePartner(e)
	if s := &c.successors; s.isKnown && s.isDoubtful && c.isDirect(e) {
		s.keys = addSuccessor(s.keys, c.key, e.Key())
	}
}

// nextSuccessor returns one of this node's successors, in turn, or nil.
func (c *broadcaster) nextSuccessor() *records.Entry {
	keys := c.successorKeys()
	if len(keys) == 0 {
		return nil
	}
	key := keys[c.successors.turn%len(keys)]
	c.successors.turn++
	return c.member(key)
}

// successorToProbe returns the next successor that is not accused, or nil. Confirmers
// probe accused members.
func (c *broadcaster) successorToProbe() *records.Entry {
	for _, key := range c.successorKeys() {
		if e := c.member(key); e != nil && !e.Accused() && !c.quarantine.has(e) {
			return e
		}
	}
	return nil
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
	if len(dst) < maxSuccessors {
		dst = append(dst, 0)
	}
	copy(dst[at+1:], dst[at:])
	dst[at] = candidate
	return dst
}

const (
	// partnerRings is the number of rings. A node has two partners on each.
	partnerRings = 5
	// minForPartners is the number of members from which a node keeps to its partners.
	minForPartners = 17
	// partnerSilence is the number of periods without a datagram after which a node turns to all members.
	partnerSilence = 2
)

// partners are the few members to which a node sends its probes and updates if each peer needs a
// connection (Config.Partners). All members are on several rings, each in another order of their keys, and
// neighbours on a ring are partners (Fireflies, Rapid). Both sides compute that without a message, and the rings
// together are a random graph, in which updates spread almost as fast as among all members.
//
// A neighbour may not exist, and its connection takes time. So the partners are the nearest members that the
// node has heard, and it greets nearer ones, one after the other.
type partners struct {
	// known are the nearest of all live members, and heard the nearest of those that have sent an envelope.
	// Without connections, it is enough that there is no doubt about them.
	known, heard neighbours
	// isCurrent: both match the table.
	isCurrent bool
	// next is the place in known for the next greeting, which is due at greetAt.
	next    int
	greetAt Instant
	// list is reused by partnerList.
	list []*records.Entry
}

// neighbours has the next member on each ring, and then the previous ones. Greetings have the same order, so two
// neighbours rarely dial each other at once. A place without a member has the key 0.
type neighbours [2 * partnerRings]struct{ key, distance uint64 }

// offer gives a member each place for which it is nearer to self than the present one.
func (n *neighbours) offer(self, key uint64) {
	for ring := range partnerRings {
		ahead := ringPosition(ring, key) - ringPosition(ring, self) // wraps around the ring
		for side, distance := range [2]uint64{ahead, -ahead} {
			if place := &n[side*partnerRings+ring]; place.key == 0 || distance < place.distance {
				place.key, place.distance = key, distance
			}
		}
	}
}

func (n *neighbours) has(key uint64) bool {
	for i := range n {
		if n[i].key == key {
			return true
		}
	}
	return false
}

// ringPosition returns the position of a key on a ring. The first ring is that of the successors.
func ringPosition(ring int, key uint64) uint64 {
	if ring == 0 {
		return key
	}
	return records.RendezvousRank(key, uint64(ring), 0)
}

// placePartner updates the partners after a member has changed, or was heard for the first time.
func (c *core) placePartner(e *records.Entry) {
	switch p := &c.partners; {
	case !p.isCurrent || e.Key() == c.key:
	case e.Live() && c.isDirect(e):
		if p.known.offer(c.key, e.Key()); e.IsHeard() || !c.cfg.Partners && !c.mayBeInvented(e) {
			p.heard.offer(c.key, e.Key())
		}
	case p.known.has(e.Key()) || p.heard.has(e.Key()):
		p.isCurrent = false
	}
}

// keepsToPartners reports whether this node limits itself to its partners now. It does not if all of them seem
// to be gone.
func (c *core) keepsToPartners() bool {
	if !c.cfg.Partners && !c.isInCrowd() && !c.isGrowing() || !c.hasRecord() {
		return false
	}
	if !c.isInCrowd() && (c.table.LiveCount() < minForPartners || c.isolation.silentPeriods >= partnerSilence) {
		return false
	}
	if p := &c.partners; !p.isCurrent {
		p.known, p.heard, p.isCurrent = neighbours{}, neighbours{}, true
		for _, e := range c.table.Peers() {
			c.placePartner(e)
		}
	}
	return true
}

// isPartner reports whether this node sends to a member without a special reason.
func (c *core) isPartner(e *records.Entry) bool {
	return !c.keepsToPartners() || c.partners.heard.has(e.Key())
}

// isWatched reports whether a member gets regular probes. A neighbour that answers no greeting does, so that
// it is accused.
func (c *core) isWatched(e *records.Entry) bool {
	return c.isPartner(e) || c.mayBeInvented(e) && c.partners.known.has(e.Key())
}

// partnerList returns the partners. The slice is valid until the next call.
func (c *core) partnerList() []*records.Entry {
	p := &c.partners
	p.list = p.list[:0]
	for _, place := range p.heard {
		if e := c.member(place.key); e != nil && !slices.Contains(p.list, e) {
			p.list = append(p.list, e)
		}
	}
	return p.list
}

// fallbackRoutes are the members, by key, that answer only through another network than
// the preferred one. This happens while a cluster moves to a new network and a firewall
// still blocks its port. Such members must stay alive and receive updates. Otherwise
// the map is empty.
type fallbackRoutes map[uint64]fallbackRoute

type fallbackRoute struct {
	network string
	// times counts the probes in a row that were answered in this way.
	times int
}

// reportedAnswers is the number of such answers in a row before an event reports the
// fallback route. A single lost packet on the preferred network is no event.
const reportedAnswers = 3

// route returns the address at which a member is reached: that of its fallback route,
// or of the preferred one. There is none for a quarantined member, or if the address is
// this node's own.
func (c *core) route(e *records.Entry) (destination, bool) {
	if len(c.fallbacks) > 0 {
		if d, ok := c.fallbacks[e.Key()]; ok && !c.quarantine.has(e) {
			if to, ok := c.routeVia(d.network, e); ok {
				return to, true
			}
		}
	}
	return c.preferredRoute(e)
}

// preferredRoute returns the address of a member on the first of this node's networks
// at which it listens. Probes always try it first.
func (c *core) preferredRoute(e *records.Entry) (destination, bool) {
	if c.quarantine.has(e) {
		return destination{}, false
	}
	for i := range c.cfg.Endpoints {
		if to, ok := c.routeVia(c.cfg.Endpoints[i].Network, e); ok {
			return to, true
		}
	}
	return destination{}, false
}

// alternateRoute returns the address of a member on the next network after the
// preferred one, or the preferred address if there is no other.
func (c *core) alternateRoute(e *records.Entry) (destination, bool) {
	first, ok := c.preferredRoute(e)
	if !ok {
		return first, false
	}
	for i := range c.cfg.Endpoints {
		if network := c.cfg.Endpoints[i].Network; network != first.network {
			if to, ok := c.routeVia(network, e); ok {
				return to, true
			}
		}
	}
	return first, true
}

// isDirect reports whether this node shares a network with a member.
func (c *core) isDirect(e *records.Entry) bool {
	return records.ShareNetwork(c.cfg.Endpoints, e.Endpoints())
}

// canHelp reports whether a helper that this node reaches shares a network with a
// member.
func (c *core) canHelp(helper, e *records.Entry) bool {
	return helper != e && c.isDirect(helper) && records.ShareNetwork(helper.Endpoints(), e.Endpoints())
}

// isReachable reports whether this node can probe a live member, directly or through a
// helper.
func (c *core) isReachable(e *records.Entry) bool {
	return c.isDirect(e) || slices.ContainsFunc(c.table.Peers(), func(helper *records.Entry) bool { return c.canHelp(helper, e) })
}

// routeVia returns the address of a member on one network.
func (c *core) routeVia(network string, e *records.Entry) (destination, bool) {
	endpoint, ok := e.Endpoint(network)
	if !ok || c.cfg.ownAddress(endpoint.Address) {
		return destination{}, false
	}
	return destination{
		address: endpoint.Address, network: network, key: e.Key(), id: e.ID(), version: c.versionFor(e),
	}, true
}

// noteAnswerVia records the network through which a member answered a probe.
func (c *core) noteAnswerVia(e *records.Entry, network string) {
	if len(c.cfg.Endpoints) == 1 {
		return
	}
	d := c.fallbacks[e.Key()]
	to, ok := c.preferredRoute(e)
	if !ok || to.network == network {
		if delete(c.fallbacks, e.Key()); d.times >= reportedAnswers {
			c.emit(FallbackRouteUsed{Member: e.ID(), Network: to.network, Recovered: true})
		}
		return
	}
	c.stats.FallbackAnswers++
	if c.fallbacks == nil {
		c.fallbacks = make(fallbackRoutes)
	}
	c.fallbacks[e.Key()] = fallbackRoute{network, d.times + 1}
	if d.times+1 == reportedAnswers {
		c.emit(FallbackRouteUsed{Member: e.ID(), Network: to.network, Fallback: network})
	}
}

// dropFallbackRoutes removes the fallback routes of members that are gone.
func (c *core) dropFallbackRoutes() {
	for key := range c.fallbacks {
		if c.member(key) == nil {
			delete(c.fallbacks, key)
		}
	}
}

// claimsOwnAddress reports whether a member publishes only addresses that are this
// node's own.
func (c *core) claimsOwnAddress(e *records.Entry) bool {
	if c.quarantine.has(e) {
		return false
	}
	if _, elsewhere := c.route(e); elsewhere {
		return false
	}
	return slices.ContainsFunc(c.cfg.Endpoints, func(own Endpoint) bool { return e.ListensAt(own.Network, own.Address) })
}

// versionFor returns the highest wire version that both sides support, or 0 if there is
// none.
func (c *core) versionFor(e *records.Entry) uint8 {
	lowest, highest := e.WireRange()
	if common := min(highest, c.cfg.WireMax); common >= max(lowest, c.cfg.WireMin) {
		return common
	}
	return 0
}
