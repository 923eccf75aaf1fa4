package mesh

import "time"

// DirectConn is a Conn that can send in the goroutine that calls Send. Waking another one costs more than the system call: a
// single small call over TCP would take about 25% more CPU time ("make figures NAME=calls").
type DirectConn interface {
	// TrySend is SendDatagram, or with isBulk SendStream for a call, if that needs no wait. Otherwise it reports false,
	// and sends nothing. It must not call the Mesh.
	TrySend(d Datagram, isBulk bool) bool
}

// burstGap is the time after a direct write within which a further envelope belongs to a burst. Other goroutines send that, so
// that the driver can go on.
const burstGap = 5 * time.Microsecond

// sendDirectly reports whether it has sent an envelope. No earlier one of its kind may wait. The caller must hold the lock.
func (m *Mesh) sendDirectly(c *Connection, e entry) bool {
	conn, ok := c.conn.(DirectConn)
	if !ok || m.needsStream(e) != e.isBulk || e.queued.Sub(m.directAt) < burstGap || !conn.TrySend(Datagram{*e.payload, e.isAnswer}, e.isBulk) {
		return false
	}
	m.directAt = time.Now()
	c.markUsed(m.directAt)
	return true
}
