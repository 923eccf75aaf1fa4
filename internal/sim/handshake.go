package sim

import (
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Handshake makes the transport connection-oriented, as QUIC is: the first envelope
// to a peer waits for a handshake. The zero value is a transport without
// connections.
type Handshake struct {
	// Duration is the time that a handshake takes.
	Duration time.Duration
	// CPU is the time that a handshake takes of the shared core, at each end.
	CPU time.Duration
}

const (
	// maxHandshakes is the maximum number of concurrent handshakes of a node.
	maxHandshakes = 16
	// maxHandshakeQueue is the maximum number of envelopes that wait for one
	// handshake.
	maxHandshakeQueue = 64
	// handshakeTimeout is the time after which a waiting envelope expires.
	handshakeTimeout = time.Second
	// joinTimeout replaces it for a Join, which waits as long as a dial of QUIC.
	joinTimeout = 5 * time.Second
)

// connections are the connections of one process.
type connections struct {
	byTarget map[netip.AddrPort]*connection
	// queue contains the connections whose handshake has not begun. handshakes is the
	// number of running handshakes.
	queue      []*connection
	handshakes int
	notices    []transport.Inbound
}

type connection struct {
	target netip.AddrPort
	open   bool
	// other is the other end of the last open connection, or nil.
	other *connection
	// pending reports whether the handshake is queued or runs.
	pending bool
	waiting []waitingEnvelope
}

// close closes both ends.
func (conn *connection) close() {
	conn.open = false
	if conn.other != nil {
		conn.other.open = false
	}
}

type waitingEnvelope struct {
	out   transport.Outbound
	since membership.Instant
}

func (s *connections) to(target netip.AddrPort) *connection {
	if s.byTarget == nil {
		s.byTarget = make(map[netip.AddrPort]*connection)
	}
	conn := s.byTarget[target]
	if conn == nil {
		conn = &connection{target: target}
		s.byTarget[target] = conn
	}
	return conn
}

func (s *connections) closeAll() {
	for _, conn := range s.byTarget {
		conn.close()
	}
}

// connect queues a handshake.
func (s *connections) connect(conn *connection) {
	conn.pending = true
	s.queue = append(s.queue, conn)
}

// congested reports whether another handshake would wait for more than a quarter of
// the timeout.
func (s *connections) congested(duration time.Duration) bool {
	return time.Duration(len(s.queue))*duration/maxHandshakes > handshakeTimeout/4
}

// takeNotices moves notices into dst.
func (s *connections) takeNotices(dst []transport.Inbound) int {
	n := copy(dst, s.notices)
	s.notices = s.notices[n:]
	return n
}

// sendConnected sends an envelope over a connection, or queues it for the
// handshake.
func (t *nodeTransport) sendConnected(out transport.Outbound) error {
	c := t.process.node.cluster
	conn := t.connections.to(out.Target)
	if conn.open {
		return t.transmit(out)
	}
	if len(conn.waiting) >= maxHandshakeQueue || !conn.pending && t.connections.congested(c.options.Handshake.Duration) {
		return &transport.SendError{Target: out.Target, Err: transport.ErrQueueFull}
	}
	out.Envelope = out.Envelope.Clone()
	conn.waiting = append(conn.waiting, waitingEnvelope{out, c.now})
	if !conn.pending {
		t.connections.connect(conn)
		t.startHandshakes()
	}
	return nil
}

// startHandshakes starts as many queued handshakes as may run at once.
func (t *nodeTransport) startHandshakes() {
	c, s := t.process.node.cluster, &t.connections
	for len(s.queue) > 0 && s.handshakes < maxHandshakes {
		conn := s.queue[0]
		s.queue = s.queue[1:]
		s.handshakes++
		c.AfterFunc(c.options.Handshake.Duration, func() error { t.finishHandshake(conn); return nil })
	}
}

// finishHandshake opens the connection at both ends if the peer answers.
func (t *nodeTransport) finishHandshake(conn *connection) {
	n, c := t.process.node, t.process.node.cluster
	if n.process != t.process {
		return
	}
	t.connections.handshakes--
	conn.pending = false
	if peer := c.network.peer(n, conn.target); peer != nil && c.answers(n, peer) {
		other := peer.process.transport.connections.to(n.External())
		conn.open, conn.other = true, other
		other.open, other.other = true, conn
		c.coreFreeAt = max(c.coreFreeAt, c.now).Add(2 * c.options.Handshake.CPU)
	}
	t.flush(conn)
	t.startHandshakes()
}

// answers reports whether a peer answers the handshake of a node.
func (c *Cluster) answers(n, peer *Node) bool {
	split, p := c.network.current(), peer.process
	return p != nil && !p.blocked && p.pausedUntil <= c.now && (split == nil || !split.separates(n, peer))
}

// flush sends the waiting envelopes. If the handshake failed, it returns the expired
// ones as notices and queues another handshake for the others.
func (t *nodeTransport) flush(conn *connection) {
	n, c, kept := t.process.node, t.process.node.cluster, conn.waiting[:0]
	for _, w := range conn.waiting {
		timeout := handshakeTimeout
		if w.out.Envelope.Join != nil {
			timeout = joinTimeout
		}
		switch {
		case conn.open:
			_ = t.transmit(w.out) // lost, as in a full buffer
		case c.now.Sub(w.since) >= timeout:
			t.connections.notices = append(t.connections.notices, transport.Inbound{
				Source: w.out.Target, Network: w.out.Network, Notice: transport.NoticeExpired,
			})
			c.wake(n)
		default:
			kept = append(kept, w)
		}
	}
	clear(conn.waiting[len(kept):])
	conn.waiting = kept
	if len(conn.waiting) > 0 && !conn.pending {
		t.connections.connect(conn)
	}
}
