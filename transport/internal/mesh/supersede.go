package mesh

import "time"

const (
	// replacedCloseDelay is the time for which a connection is still read after the
	// node that had dialled it dials again. That node has probably lost the
	// connection.
	replacedCloseDelay = 2 * time.Second
	// endMarkerTimeout closes a superseded connection whose peer sends no end
	// marker.
	endMarkerTimeout = 30 * time.Second
	// reorderingDelay is the time for which a connection is still read after the
	// end marker, because datagrams may arrive late.
	reorderingDelay = 100 * time.Millisecond
)

// isPreferred reports whether the newer of two connections of a pair is kept.
func (m *Mesh) isPreferred(newer, older *Connection) bool {
	if newer.isAnonymous != older.isAnonymous && !older.isSilent() && m.areSimultaneous(newer, older) {
		return older.isAnonymous // the peer does not know that both lead to this node
	}
	return older.isSilent() || !m.areSimultaneous(newer, older) || newer.diallerID(m.local.NodeID) < older.diallerID(m.local.NodeID)
}

// areSimultaneous reports whether both nodes of a pair dialled at the same time. A
// later dial, or a second dial by the same node, replaces a connection that its
// node has lost.
func (m *Mesh) areSimultaneous(newer, older *Connection) bool {
	return newer.isOutgoing != older.isOutgoing && newer.establishedAt.Sub(older.establishedAt) <= m.config.DialTimeout
}

// diallerID returns the ID of the node that dialled the connection. The argument
// self is the ID of this node.
func (c *Connection) diallerID(self string) string {
	if c.isOutgoing {
		return self
	}
	return c.identity
}

// supersede closes the connection loser after its last packets have arrived. After
// simultaneous dials, the nodes exchange end markers; package quic lists
// the steps. The caller must hold the lock.
func (m *Mesh) supersede(loser, winner *Connection) {
	loser.link = nil
	switch {
	case loser.isSilent():
		m.closeAfter(loser, 0) // a goroutine may be waiting to send over it
	case loser.isAnonymous || !m.areSimultaneous(loser, winner) || !m.areSimultaneous(winner, loser):
		m.closeAfter(loser, replacedCloseDelay)
	default:
		m.closeAfter(loser, endMarkerTimeout)
		loser.isSuperseded = true
		if loser.isOutgoing || loser.hasReceivedEndMarker {
			m.sendEndMarker(loser)
		}
	}
}

// sendEndMarker informs the peer that this node sends nothing more over c. If that
// fails, c stays open until endMarkerTimeout. The caller must hold the lock.
func (m *Mesh) sendEndMarker(c *Connection) {
	m.spawn(func() { _ = c.conn.SendEndMarker() })
}

// HandleEndMarker records that the peer sends nothing more over c.
func (m *Mesh) HandleEndMarker(c *Connection) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c.hasReceivedEndMarker {
		return
	}
	c.hasReceivedEndMarker = true
	switch {
	case !c.isSuperseded: // the other connection is not attached here yet
	case c.isOutgoing:
		m.closeAfter(c, reorderingDelay)
	default:
		m.sendEndMarker(c)
	}
}

// closeAfter closes a superseded connection after a delay. The caller must hold the
// lock.
func (m *Mesh) closeAfter(c *Connection, delay time.Duration) {
	if !c.isAttached {
		return
	}
	c.closeTimer.Stop()
	c.closeTimer = time.AfterFunc(delay, func() { c.conn.Close(ReasonSuperseded) })
}
