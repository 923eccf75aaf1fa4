package tcp

import (
	"net/netip"

	"github.com/hearsay-gossip/hearsay/transport"
)

// directAddress returns where this node listens, as seen from the other end of a socket without a proxy.
func (n *network) directAddress(s *socket) netip.AddrPort {
	if !n.bound.Addr().IsUnspecified() {
		return withoutZone(n.bound)
	}
	return netip.AddrPortFrom(addrPort(s.raw.LocalAddr()).Addr().WithZone(""), n.bound.Port())
}

// ownAddress returns the advertised address, or the zero value.
func (n *network) ownAddress(s *socket) netip.AddrPort {
	if n.local.Advertised == nil {
		return n.directAddress(s)
	}
	return n.local.Advertised(NetworkName)
}

// addClaim puts the advertised address into the hello of a dial, unless it may be wrong. Peers would send over this
// connection instead of dialling the address, and nobody would notice.
func (n *network) addClaim(h *hello, s *socket) {
	own := n.ownAddress(s)
	n.mu.Lock()
	defer n.mu.Unlock()
	switch own {
	case netip.AddrPort{}:
	case n.reachedAt:
		h.claim, h.Flags = own, h.Flags|flagReached
	case n.directAddress(s):
		h.claim, h.Port = own, addrPort(s.raw.LocalAddr()).Port()
	}
}

// readClaim returns the address that the mesh may give to a peer that has dialled, or the zero value.
func (n *network) readClaim(h hello, s *socket) netip.AddrPort {
	if h.target != n.ownAddress(s) {
		// The peer expects its answers from the address that it has dialled, so they must stay on this connection.
		return netip.AddrPort{}
	}
	n.mu.Lock()
	n.reachedAt = h.target
	n.mu.Unlock()
	claim, err := transport.CanonicalTarget(h.claim)
	if claim.Addr().IsLinkLocalUnicast() { // the peer is on the link of this socket
		claim = netip.AddrPortFrom(claim.Addr().WithZone(s.remote.Addr().Zone()), claim.Port())
	}
	isDirect := s.remote == netip.AddrPortFrom(claim.Addr(), h.Port)
	if err != nil || !n.config.Filter.Permits(claim.Addr()) || !isDirect && h.Flags&flagReached == 0 {
		return netip.AddrPort{}
	}
	return claim
}

// withoutZone removes the name of an interface, which means nothing on another host.
func withoutZone(address netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(address.Addr().WithZone(""), address.Port())
}
