package quic

import (
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/known"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
)

// mesh is the open transport. It contains all connections of a node.
//
// One lock guards the tables. It is never held during a call of quic-go that may
// block. Such calls run in goroutines, and Close waits for all of them.
type mesh struct {
	config Config
	local  transport.LocalNode
	log    *slog.Logger
	inbox  *transport.Inbox
	// mismatches logs peers whose configuration differs.
	mismatches *mismatch.Log

	credentials   *credentialStore
	socket        packetSocket
	localAddress  netip.AddrPort
	quicTransport *quicgo.Transport
	listener      *quicgo.EarlyListener
	quicConfig    *quicgo.Config
	streamMemory  memoryBudget // for streams that are being received
	handshakes    struct{ made, failed atomic.Uint64 }

	goroutines sync.WaitGroup
	// isClosing is set when Close starts: Send accepts nothing more, and accepted
	// envelopes are still sent. isClosed is set when no new work may start. Both
	// change once, under the lock.
	isClosing, isClosed atomic.Bool
	// flushProgress wakes flush, which waits for flushTimeout at most.
	flushProgress chan struct{}
	flushTimeout  time.Duration

	mu          sync.Mutex
	peers       map[netip.AddrPort]*peer
	formerPeers known.Addresses // removed from peers some minutes ago
	incoming    *handshakeTable
	links       map[linkKey]*link
	connections map[*connection]struct{}
	dialQueue   []*peer // peers to dial, in order
	dialWindow  dialWindow
	callDrainer callDrainer
	random      *rand.Rand
}

var _ transport.Transport = (*mesh)(nil)

// Poll implements transport.Transport.
func (m *mesh) Poll(dst []transport.Inbound) (int, error) {
	n, err := m.inbox.Poll(dst)
	m.noteTransfers(dst[:n])
	return n, err
}

// noteTransfers asks the socket for trains when the first transfer arrives. Config.Conn keeps its options,
// because its owner may pass it to a process that does not expect trains.
func (m *mesh) noteTransfers(arrived []transport.Inbound) {
	s, ok := m.socket.(*systemSocket)
	if !ok || m.config.Conn != nil || s.batches.isWanted.Load() {
		return
	}
	if slices.ContainsFunc(arrived, func(in transport.Inbound) bool { return isTransfer(in.Envelope) }) {
		s.batches.isWanted.Store(true)
	}
}

// Ready implements transport.Transport.
func (m *mesh) Ready() <-chan struct{} { return m.inbox.Ready() }

// Info implements transport.Transport.
func (m *mesh) Info() transport.Info {
	stats := m.inbox.Stats()
	stats.Handshakes, stats.HandshakesFailed = m.handshakes.made.Load(), m.handshakes.failed.Load()
	m.mu.Lock()
	stats.Connections = len(m.connections)
	for _, p := range m.peers {
		stats.Queued += p.queue.len()
	}
	for c := range m.connections {
		stats.Queued += c.streams.len() + c.callStreams.len()
	}
	keys := m.keys()
	m.mu.Unlock()
	return transport.Info{
		Networks:         []string{Network},
		LocalAddr:        m.localAddress,
		SingleFamily:     !m.socket.canReach(netip.IPv4Unspecified()) || !m.socket.canReach(netip.IPv6Unspecified()),
		Filter:           m.config.Filter,
		DatagramBudget:   m.config.MaxDatagramBytes,
		MaxEnvelopeBytes: m.config.MaxEnvelopeBytes,
		HasConnections:   true,
		HasIdentities:    true,
		Keys:             keys,
		Problems:         append(m.credentials.problems(), m.mismatches.Problems(knownProblems)...),
		Stats:            stats,
	}
}

// keys describes the certificates of this node and of the connected nodes, and then the authorities. The caller
// must hold the lock.
func (m *mesh) keys() []transport.Key {
	current := m.credentials.tlsConfigs()
	all := make([]transport.Key, 1, 1+len(m.links)+len(current.trusted))
	all[0] = current.own
	for key, l := range m.links {
		if key.identity != m.local.NodeID {
			all = append(all, l.connection.certificate)
		}
	}
	slices.SortFunc(all[1:], func(a, b transport.Key) int { return strings.Compare(a.NodeID, b.NodeID) })
	return append(all, current.trusted...)
}

// spawn runs f in a goroutine for which Close waits. It does nothing after the mesh
// is closed. The caller must hold the lock.
func (m *mesh) spawn(f func()) {
	if !m.isClosed.Load() {
		m.goroutines.Go(f)
	}
}

// startDrain drains the queue of p, which must not be empty, in another goroutine. Unlike
// spawn, it does not allocate. The caller must hold the lock.
func (m *mesh) startDrain(p *peer) {
	if m.isClosed.Load() {
		return
	}
	p.isDraining = true
	if !p.queue.first().isCall || !m.callDrainer.take(m, p) {
		m.goroutines.Add(1)
		go p.drain()
	}
}

// Forget implements transport.Transport. It closes the connection to the target and
// cancels a dial.
func (m *mesh) Forget(target netip.AddrPort) {
	target, err := transport.CanonicalTarget(target)
	if err != nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[target]
	if p == nil || m.isClosed.Load() {
		return
	}
	c := p.connection()
	m.removePeer(p)
	if c != nil {
		m.detach(c)
		m.spawn(func() { c.close(codeForgotten, "forgotten") })
	}
}

// removePeer removes p and discards its queue. The caller must hold the lock.
func (m *mesh) removePeer(p *peer) {
	p.isRemoved = true
	delete(m.peers, p.address)
	m.formerPeers.Add(p.address)
	p.unbind()
	if p.timer != nil {
		p.timer.Stop()
	}
	if p.cancelDial != nil {
		p.cancelDial(nil)
	}
	if p.dialState == dialWaiting {
		m.dialQueue = slices.DeleteFunc(m.dialQueue, func(other *peer) bool { return other == p })
	}
	m.discardAll(p)
}
