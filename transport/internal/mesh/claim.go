package mesh

import "time"

// A peer that dials over TCP can only claim its address. The claim saves a handshake, and proves nothing. So it takes no
// address from another node, gets no envelope for another node, and is no evidence against one.

// grantClaim gives an accepted connection the address that it claims, unless another node is connected there.
// The caller must hold the lock.
func (m *Mesh) grantClaim(c *Connection) {
	if !c.claim.IsValid() || c.identity == m.local.NodeID {
		return
	}
	p := m.peerAt(c.claim)
	if p == nil || p.link != nil && p.connection().identity != c.identity {
		return
	}
	if p.link == nil {
		p.claim = claim{identity: c.identity}
	}
	c.address, c.origin.Source, c.isAnonymous = c.claim, c.claim, false
}

// claim is a granted claim that no dial has confirmed.
type claim struct {
	identity string
	// refutedAt is when a dial has found another node at the address.
	refutedAt time.Time
}

// isClaimed reports whether the connection of p rests on a claim.
func (p *peer) isClaimed() bool { return p.link != nil && p.connection().identity == p.claim.identity }

// carries reports whether the connection of p may take an envelope. A Join names no node, and must reach the one that
// really has the address.
func (p *peer) carries(e *entry) bool {
	return p.connection().matches(e.expect) && !(e.isJoin && e.expect == "" && p.isClaimed())
}

// settleClaim compares the claim to p with the node that a dial has found. The caller must hold the lock.
func (m *Mesh) settleClaim(p *peer, dialled *Connection, now time.Time) {
	if p.claim.identity == dialled.identity {
		p.claim = claim{}
		return
	}
	if p.claim.refutedAt.IsZero() {
		p.claim.refutedAt = now
	}
	if c := p.connection(); p.isClaimed() {
		p.unbind()
		m.detach(c)
		m.spawn(func() { c.conn.Close(ReasonIdentity) })
	}
}

// answersRefutedClaim reports whether an envelope probably has its target from a false claim.
func (m *Mesh) answersRefutedClaim(p *peer, e *entry) bool {
	return e.expect != "" && e.expect == p.claim.identity && e.queued.Before(p.claim.refutedAt.Add(m.config.QueueExpiry))
}
