package mesh

import (
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

// receive reads a connection until it ends.
func (m *Mesh) receive(c *Connection) {
	if m.isRevoked(c) { // by a list that was loaded during the handshake
		m.dismiss(c)
		return
	}
	err := c.conn.Receive()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.handleEnd(c, err)
}

// NoteArrival records that something has arrived over c, and returns the first argument for Inbox.Deliver.
func (m *Mesh) NoteArrival(c *Connection) transport.Inbound {
	c.markUsed(time.Now())
	if !c.isConfirmed.Load() {
		m.confirm(c)
	}
	return c.origin
}

// confirm records that the peer has accepted this node.
func (m *Mesh) confirm(c *Connection) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c.isConfirmed.Store(true)
	c.unconfirmed.discardAll()
	if p := m.peers[c.address]; p != nil && p.link != nil && p.link == c.link && !p.hasWrongIdentity {
		p.resetBackoff()
	}
}

// handleEnd removes a connection that has ended. If the peer never confirmed it,
// the envelopes that were sent over it return to the queue. The caller must hold
// the lock.
func (m *Mesh) handleEnd(c *Connection, err error) {
	if m.isClosed.Load() || !c.isAttached {
		return
	}
	m.log.Debug("connection closed", "peer", c.address, "identity", c.identity, "error", err)
	p, now, failure := m.peers[c.address], time.Now(), m.network.Classify(err)
	if p != nil && failure == FailureReset {
		m.resumeAfterReset(p, c, now)
	}
	if p != nil && failure == FailureBroken && p.connection() == c && c.canRedial() {
		p.isBroken = true
	}
	if p == nil || !c.isOutgoing || c.isConfirmed.Load() || failure == FailureClosed || failure == FailureReset {
		m.detach(c)
		return
	}
	c.unconfirmed.requeue(&p.queue, now, m.config.QueueExpiry)
	// The peer has rejected this node's certificate after the handshake, or another
	// cause would probably end the next connection too.
	if c.link != nil && p.link == c.link {
		p.hasWrongIdentity = false
		m.backOff(p, now)
		if failure == FailureRefused {
			m.handleRefusal(p, err)
		}
	}
	m.detach(c)
	m.processQueue(p, now)
	m.setTimer(p, now)
}
