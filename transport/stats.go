package transport

// DropCause is the reason for which a transport discards a datagram, an
// envelope or a notice. Discarded items are counted in Stats.Dropped. They are
// not answered, and never returned by Poll. The transport logs only those that
// show a mistake in a configuration, at most once a minute.
type DropCause uint8

const (
	// DropMalformed: the bytes are not a valid envelope.
	DropMalformed DropCause = iota
	// DropOversize: the item is larger than the transport receives.
	DropOversize
	// DropWrongCluster: the sender belongs to another cluster.
	DropWrongCluster
	// DropVersion: this node does not support the wire version.
	DropVersion
	// DropFiltered: the transport's Filter excludes the sender's address, or the
	// sender's certificate is revoked.
	DropFiltered
	// DropUnauthenticated: the datagram cannot be opened with the node's keys,
	// or the sender in the envelope is not the verified identity.
	DropUnauthenticated
	// DropReplayed: the datagram was received before.
	DropReplayed
	// DropInboxFull: items arrive faster than the driver polls.
	DropInboxFull
	// DropSend: Send accepted the envelope, and it was not sent. The system
	// rejected it, it expired, or Forget or Close discarded it.
	DropSend
	// DropRateLimited: a source that is not a known member sent more than the
	// rate limit allows.
	DropRateLimited
	// DropKernel: the receive buffer of the socket was full. It is counted with
	// the next datagram, and only on systems that report it.
	DropKernel

	dropCauseCount
)

var dropCauseNames = [dropCauseCount]string{
	"malformed", "oversize", "wrong cluster", "version", "filtered",
	"unauthenticated", "replayed", "inbox full", "send", "rate limited", "kernel",
}

// String returns the name of the cause in lower case.
func (d DropCause) String() string {
	if d < dropCauseCount {
		return dropCauseNames[d]
	}
	return "unknown"
}

// Stats are the counters of a transport since it was opened. The last three
// fields are current values instead.
type Stats struct {
	// Sent counts the envelopes that Send accepted. Received counts the
	// envelopes that entered the inbox.
	Sent, Received uint64
	// SentBytes and ReceivedBytes count the encoded bytes of these envelopes,
	// without framing.
	SentBytes, ReceivedBytes uint64
	// ReceivedPlaintext counts the envelopes in Received that arrived over UDP in
	// plaintext.
	ReceivedPlaintext uint64
	// Notices counts the notices that entered the inbox.
	Notices uint64
	// Dropped counts the discarded items, with a DropCause as the index.
	Dropped [dropCauseCount]uint64
	// Handshakes counts the connections that were established, by either side.
	// HandshakesFailed counts the failed attempts of this node. Both are 0 on
	// transports without connections.
	Handshakes, HandshakesFailed uint64

	// Queued is the current number of envelopes that wait to be sent.
	Queued int
	// Waiting is the current number of envelopes and notices that wait for
	// Poll.
	Waiting int
	// Connections is the current number of open connections.
	Connections int
}

// Plus returns the sums of the fields of s and other.
func (s Stats) Plus(other Stats) Stats {
	s.Sent += other.Sent
	s.Received += other.Received
	s.SentBytes += other.SentBytes
	s.ReceivedBytes += other.ReceivedBytes
	s.ReceivedPlaintext += other.ReceivedPlaintext
	s.Notices += other.Notices
	s.Handshakes += other.Handshakes
	s.HandshakesFailed += other.HandshakesFailed
	s.Queued += other.Queued
	s.Waiting += other.Waiting
	s.Connections += other.Connections
	for cause := range s.Dropped {
		s.Dropped[cause] += other.Dropped[cause]
	}
	return s
}
