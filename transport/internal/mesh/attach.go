package mesh

import (
	"math"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

// Accept adds a connection that a peer has dialled. After Close, it closes the connection.
func (m *Mesh) Accept(c *Connection) (isClaimGranted bool) {
	m.mu.Lock()
	isClosed := m.isClosed.Load()
	if !isClosed {
		m.grantClaim(c)
		m.attach(c, c.establishedAt)
	}
	m.mu.Unlock()
	if isClosed {
		c.conn.Close(ReasonLeave)
	}
	return c.claim.IsValid() && !c.isAnonymous
}

// attach adds a connection to the mesh, chooses between the two connections of a
// pair, and starts to read. The caller must hold the lock.
func (m *Mesh) attach(c *Connection, now time.Time) {
	m.handshakes.made.Add(1)
	m.connections[c] = struct{}{}
	c.isAttached = true
	validity := time.Duration(math.MaxInt64)
	if len(c.chain) > 0 {
		// At ExpiresAt the certificate is still valid, so a new handshake would succeed.
		validity = time.Until(c.certificate.ExpiresAt.Add(time.Nanosecond))
		m.noteExpiry(c.identity, c.certificate.ExpiresAt)
	}
	c.closeTimer = time.AfterFunc(validity, func() { c.conn.Close(ReasonExpired) })
	key := linkKey{identity: c.identity}
	if c.identity == m.local.NodeID || m.config.IsReliable {
		key.address = c.address
	}
	p := m.peerAt(c.address)
	// A connection that was accepted from this node's own ID is only read. It is
	// the other end of a connection that this node dialled, or a second process
	// uses the same ID. An anonymous one is the only way to answer that process.
	if c.identity != m.local.NodeID || c.isOutgoing || c.isAnonymous {
		l := m.links[key]
		if l != nil && l.connection.address != c.address && m.areSimultaneous(c, l.connection) {
			// A second process may use the same ID. If not, the pair has two
			// connections.
			key.address = c.address
			l = m.links[key]
		}
		switch {
		case l == nil:
			l = &link{key: key, connection: c}
			m.links[key] = l
			c.link = l
		case m.isPreferred(c, l.connection):
			loser := l.connection
			l.connection, c.link = c, l
			m.supersede(loser, c)
		default:
			m.supersede(c, l.connection)
		}
		if p != nil {
			l.bind(p)
			p.isBroken = false
		}
	}
	c.isConfirmed.Store(m.config.IsReliable)
	if p != nil && (!c.isOutgoing || m.config.IsReliable) && !p.hasWrongIdentity {
		p.resetBackoff() // the peer verified this node before the handshake ended
	}
	m.spawn(func() { m.receive(c) })
	m.closeLeastUsed(c)
	if p != nil {
		m.processQueue(p, now)
	}
}

// detach removes a connection that has ended or is about to end. Peers that it
// served are dialled again if envelopes wait for them. The caller must hold the
// lock.
func (m *Mesh) detach(c *Connection) {
	if !c.isAttached {
		return
	}
	c.isAttached = false
	c.closeTimer.Stop()
	c.watch.stop()
	delete(m.connections, c)
	c.unconfirmed.discardAll()
	m.signalFlush()
	l := c.link
	if l == nil {
		return
	}
	c.link, l.connection = nil, nil
	delete(m.links, l.key)
	served := l.peers
	l.peers = nil
	now := time.Now()
	for _, p := range served {
		p.link = nil
		if !m.isClosed.Load() {
			m.processQueue(p, now)
		}
	}
}

// closeLeastUsed closes the least recently used connections until MaxConnections is
// met. It never closes kept. The caller must hold the lock.
func (m *Mesh) closeLeastUsed(kept *Connection) {
	for len(m.connections) > m.config.MaxConnections {
		leastUsed, count := m.leastUsed(func(c *Connection) bool { return c != kept && c.identity == kept.identity })
		if count < usualConnections {
			leastUsed, _ = m.leastUsed(func(c *Connection) bool { return c != kept })
		}
		m.detach(leastUsed)
		m.spawn(func() { leastUsed.conn.Close(ReasonEvicted) })
	}
}

// usualConnections is the most that one node has for a good reason. Further ones displace only its own.
const usualConnections = 3

// leastUsed returns the least recently used of some connections, and their number. The caller must hold the lock.
func (m *Mesh) leastUsed(isCandidate func(*Connection) bool) (found *Connection, count int) {
	for c := range m.connections {
		if !isCandidate(c) {
			continue
		}
		count++
		if found == nil || c.lastUsedAt.Load() < found.lastUsedAt.Load() {
			found = c
		}
	}
	return found, count
}

// peerAt returns the peer at an address. It creates a missing one, or returns nil
// if the mesh has no room for it. The caller must hold the lock.
func (m *Mesh) peerAt(address netip.AddrPort) *peer {
	p := m.peers[address]
	if p == nil && m.makeRoomForPeer() {
		p = &peer{address: address}
		p.drain = func() {
			defer m.goroutines.Done()
			m.drain(p)
		}
		m.peers[address] = p
	}
	return p
}

// makeRoomForPeer reports whether the mesh has room for one more peer. It may
// remove a replaceable one. The caller must hold the lock.
func (m *Mesh) makeRoomForPeer() bool {
	// Each connection has one address, and as many other addresses may be dialled.
	if len(m.peers) < 2*m.config.MaxConnections {
		return true
	}
	var victim *peer
	for _, p := range m.peers {
		if p.isReplaceable() && (victim == nil || p.retryAt.Before(victim.retryAt)) {
			victim = p
		}
	}
	if victim == nil {
		return false
	}
	m.removePeer(victim)
	return true
}

// removeIfEmpty removes p if it holds no data. The caller must hold the lock.
func (m *Mesh) removeIfEmpty(p *peer) {
	if p.isEmpty() && !p.isRemoved {
		m.removePeer(p)
	}
}

// handleTimer discards expired envelopes of p and dials p again if its back-off is
// over.
func (m *Mesh) handleTimer(p *peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p.isTimerSet = false
	if m.isClosed.Load() || p.isRemoved {
		return
	}
	now := time.Now()
	m.discardExpired(p, now)
	m.processQueue(p, now)
	m.setTimer(p, now)
}

// setTimer sets p's timer for the next expiry or the end of the back-off. It leaves
// an earlier timer alone, because the queue is usually empty before the timer
// fires. The caller must hold the lock.
func (m *Mesh) setTimer(p *peer, now time.Time) {
	first := p.queue.first()
	if p.isRemoved || first == nil {
		return
	}
	due := first.queued.Add(m.config.QueueExpiry)
	if p.dialState == dialIdle && !p.isDraining && p.retryAt.After(now) && p.retryAt.Before(due) {
		due = p.retryAt
	}
	if p.isTimerSet && !due.Before(p.timerAt) {
		return
	}
	p.isTimerSet, p.timerAt = true, due
	if p.timer == nil {
		p.timer = time.AfterFunc(due.Sub(now), func() { m.handleTimer(p) })
	} else {
		p.timer.Reset(due.Sub(now))
	}
}

// discardExpired discards the envelopes that have waited in p's queue for
// QueueExpiry. The caller must hold the lock.
func (m *Mesh) discardExpired(p *peer, now time.Time) {
	expired := false
	for p.queue.len() > 0 && now.Sub(p.queue.first().queued) >= m.config.QueueExpiry {
		e := p.queue.pop()
		if e.isJoin && p.dialState == dialInFlight && p.connection() == nil {
			p.joins.push(e)
			if p.joins.len() > maxWaitingJoins {
				m.discard(p.joins.pop())
			}
			continue
		}
		m.discard(e)
		expired = true
	}
	if expired {
		m.notify(p, transport.NoticeExpired, "")
	}
}

// maxWaitingJoins is the number of Joins that outlast QueueExpiry while their seed is being dialled. A Join does not
// get old, and a slow handshake would be wasted without one. The second one shows the seed that its nodes have to wait.
const maxWaitingJoins = 2

// requeueJoins returns the Joins that have waited for a dial to the queue. The caller must hold the lock.
func (p *peer) requeueJoins(now time.Time) {
	for p.joins.len() > 0 {
		e := p.joins.pop()
		e.queued = now
		p.queue.push(e)
	}
}
