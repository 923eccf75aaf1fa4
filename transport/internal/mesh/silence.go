package mesh

import (
	"errors"
	"net/netip"
	"time"
)

// An overloaded peer acknowledges late, and a handshake would add to its load. So for slowMemory, the longest round trip
// replaces the usual one, up to maxSlowRoundTrip.
const (
	slowMemory       = time.Minute
	maxSlowRoundTrip = 3 * time.Second
)

// slowest is the longest recent round trip of a connection.
type slowest struct {
	roundTrip time.Duration
	at        time.Time
}

// note takes the latest round trip into account.
func (s *slowest) note(roundTrip time.Duration, now time.Time) {
	roundTrip = min(roundTrip, maxSlowRoundTrip)
	if roundTrip > s.roundTrip || now.Sub(s.at) > slowMemory {
		*s = slowest{roundTrip, now}
	}
}

// silence detects a connection over which nothing arrives any more, although this node sends:
// the address of an end has changed, the peer has restarted, or the path has failed. QUIC
// itself would wait for minutes, until the idle timeout. The mesh's lock guards it.
type silence struct {
	// since is the time of the first envelope after the last packet from the peer, and heard
	// the number of packets from the peer up to then.
	since time.Time
	heard uint64
	// length is the time from since to the last envelope.
	length time.Duration
	isOn   bool
	// lastSent is the last datagram that was sent while isOn, or has no payload.
	lastSent entry
}

// isSilent reports whether the peer should be dialled again. The connection stays in use until
// a new one replaces it, because a peer that only pauses will read it. The caller must hold the
// mesh's lock.
func (c *Connection) isSilent() bool { return c != nil && c.silence.isOn }

// noteSend records that an envelope will be sent over c. The caller must hold the lock.
func (c *Connection) noteSend(now time.Time, limit time.Duration) {
	stats := c.conn.Activity()
	switch s := &c.silence; {
	case s.since.IsZero() || s.heard != stats.Heard:
		c.slowest.note(max(stats.LatestRTT, s.length), now) // QUIC measures only the last of the packets that have waited
		*s = silence{since: now, heard: stats.Heard}
	default:
		s.length = now.Sub(s.since)
		s.isOn = s.isOn || s.length > c.patience(limit, stats)
	}
}

// patience returns the time without a packet after which c is silent.
func (c *Connection) patience(limit time.Duration, stats Activity) time.Duration {
	return limit + 4*max(stats.SmoothedRTT, c.slowest.roundTrip)
}

// canRedial reports whether the peer listens at the address of c.
func (c *Connection) canRedial() bool { return c.isOutgoing || !c.isAnonymous }

// silenceWatch finds a silence without a further envelope. A firewall that forgets its flows ends all TCP connections
// of a member at once, which would be dead by the time that each had been used twice.
type silenceWatch struct {
	timer *time.Timer
	isSet bool
}

func (w *silenceWatch) stop() {
	if w.timer != nil {
		w.timer.Stop()
	}
}

// watchSilence calls checkSilence when c may have become silent. The caller must hold the lock.
func (m *Mesh) watchSilence(c *Connection, now time.Time) {
	w := &c.watch
	if !m.config.IsReliable || w.isSet || c.isSilent() {
		return
	}
	wait := c.silence.since.Add(c.patience(m.config.SilenceLimit, c.conn.Activity())).Sub(now) + time.Millisecond
	w.isSet = true
	if w.timer == nil {
		w.timer = time.AfterFunc(wait, func() { m.checkSilence(c) })
	} else {
		w.timer.Reset(wait)
	}
}

func (m *Mesh) checkSilence(c *Connection) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c.watch.isSet = false
	p, now := m.peers[c.address], time.Now()
	if m.isClosing.Load() || p == nil || p.connection() != c || c.conn.Activity().Heard != c.silence.heard {
		return
	}
	c.noteSend(now, m.config.SilenceLimit)
	if c.isSilent() {
		m.requestDial(p, now)
	}
	m.watchSilence(c, now)
}

// MarkSilent records that no packet can arrive over the connection to an address.
func (m *Mesh) MarkSilent(address netip.AddrPort) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[address]; p != nil && p.link != nil {
		c := p.connection()
		c.silence = silence{since: time.Now(), heard: c.conn.Activity().Heard, isOn: true}
	}
}

// keep replaces lastSent.
func (s *silence) keep(e entry) {
	if s.lastSent.payload != nil {
		FreePayload(s.lastSent.payload)
	}
	s.lastSent = e
}

// errPathRestored cancels a dial that began while the path was down. QUIC would repeat its packets only after seconds.
var errPathRestored = errors.New("the peer answers again")

// resumeAfterReset handles the reset of a connection of p. A stateless reset that ends a silence shows that the path works
// again, and that the peer has dropped the connection meanwhile. The datagram that has caused the reset is then sent
// again, and its dial does not wait for those that the outage has spoiled. The caller must hold the lock.
func (m *Mesh) resumeAfterReset(p *peer, c *Connection, now time.Time) {
	if !c.isSilent() || p.connection() != c || p.hasWrongIdentity {
		return
	}
	p.resetBackoff()
	if p.cancelDial != nil && now.Sub(p.dialledAt) >= slowDialTime {
		p.cancelDial(errPathRestored)
	}
	if e := c.silence.lastSent; e.payload != nil && p.queue.len() == 0 && now.Sub(e.queued) < m.config.QueueExpiry {
		c.silence.lastSent = entry{}
		p.queue.push(e)
		m.setTimer(p, now)
	}
}
