package handshakes

import (
	"net/netip"
	"slices"
	"time"
)

// AddSocket is Add for an accepted TCP connection, which end closes. It refuses none: behind a proxy all clients have one
// origin, and idle sockets would keep members out. If all places are taken, it ends a handshake of the origin with
// the most: the oldest that has not begun, or else the oldest.
func (t *Table) AddSocket(client netip.Addr, isMember bool, end func()) (added *Handshake, hasDisplaced bool) {
	p := &t.strangers
	if isMember {
		p = &t.members
	}
	hasDisplaced = p.count >= p.limit
	if hasDisplaced {
		rivals := p.byOrigin[p.replaceable(0).origin]
		displaced := rivals[max(0, slices.IndexFunc(rivals, func(h *Handshake) bool { return !h.hasBegun }))]
		t.Remove(displaced)
		displaced.End()
	}
	added = &Handshake{origin: originOf(client), places: p, End: end}
	p.add(added)
	return added, hasDisplaced
}

// Begin reports whether the expensive part of a handshake of AddSocket may begin. Health checks and scanners do not get
// so far, and so use up no rate.
func (t *Table) Begin(h *Handshake, now time.Time) bool {
	h.hasBegun = h.places == &t.members || !t.NeedsProof(now) || t.takeFromOrigin(h.origin.Addr(), now)
	return h.hasBegun
}
