package quic

import "time"

// silenceLimit is the time without a packet from the peer, and in addition to four round
// trips, after which a connection is silent. A peer that receives packets acknowledges them
// within milliseconds.
const silenceLimit = 2 * time.Second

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
	if roundTrip = min(roundTrip, maxSlowRoundTrip); roundTrip > s.roundTrip || now.Sub(s.at) > slowMemory {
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
}

// isSilent reports whether the peer should be dialled again. The connection stays in use until
// a new one replaces it, because a peer that only pauses will read it. The caller must hold the
// mesh's lock.
func (c *connection) isSilent() bool { return c != nil && c.silence.isOn }

// noteSend records that an envelope will be sent over c. The caller must hold the lock.
func (c *connection) noteSend(now time.Time) {
	stats := c.conn.ConnectionStats()
	switch s := &c.silence; {
	case s.since.IsZero() || s.heard != stats.PacketsReceived:
		c.slowest.note(max(stats.LatestRTT, s.length), now) // QUIC measures only the last of the packets that have waited
		*s = silence{since: now, heard: stats.PacketsReceived}
	default:
		s.length = now.Sub(s.since)
		s.isOn = s.isOn || s.length > silenceLimit+4*max(stats.SmoothedRTT, c.slowest.roundTrip)
	}
}

// markSilent records that no packet from the peer can arrive over c. The caller must hold the
// lock.
func (c *connection) markSilent(now time.Time) {
	c.silence = silence{since: now, heard: c.conn.ConnectionStats().PacketsReceived, isOn: true}
}
