package membership

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/records"
)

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

// greet sends a probe to the next neighbour that this node has not heard. Its answer makes it a partner.
// A resting node asks its seed instead whether it is still busy. It returns the time of the next call.
func (c *broadcaster) greet() Instant {
	p := &c.partners
	if !c.isResting() && (!c.keepsToPartners() || p.known == p.heard) {
		return Never
	}
	if c.now < p.greetAt {
		return p.greetAt
	}
	if c.isResting() {
		p.greetAt = c.now.Add(c.cfg.ProbeInterval)
		c.sendProbe(c.crowd.busy, c.random.sequence())
		return p.greetAt
	}
	p.greetAt = c.now.Add(c.cfg.GossipInterval)
	for range p.known {
		e := c.member(p.known[p.next].key)
		p.next = (p.next + 1) % len(p.known)
		if e == nil { // a full table has dropped it
			p.isCurrent = false
		} else if to, ok := c.route(e); ok && !e.IsHeard() {
			c.sendProbe(to, c.random.sequence())
			break
		}
	}
	return p.greetAt
}
