package mesh

import (
	crand "crypto/rand"
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/known"
)

// Mesh has all connections of a node, and implements transport.Transport on a Network.
//
// One lock guards the tables. It is never held during a call of a Conn that may
// block. Such calls run in goroutines, and Close waits for all of them.
type Mesh struct {
	config  Config
	network Network
	local   transport.LocalNode
	log     *slog.Logger
	inbox   *transport.Inbox

	handshakes struct{ made, failed atomic.Uint64 }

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
	links       map[linkKey]*link
	connections map[*Connection]struct{}
	expiries    map[string]time.Time // of the peers' certificates, by node ID
	dialQueue   []*peer              // peers to dial, in order
	dialWindow  dialWindow
	directAt    time.Time // the end of the last direct write
	random      *rand.Rand
}

var _ transport.Transport = (*Mesh)(nil)

// New returns a mesh without connections. local must have its defaults, and a logger.
func New(config Config, local transport.LocalNode, inbox *transport.Inbox, network Network) *Mesh {
	return &Mesh{
		config: config, network: network, local: local, log: local.Logger, inbox: inbox,
		peers:         make(map[netip.AddrPort]*peer),
		links:         make(map[linkKey]*link),
		connections:   make(map[*Connection]struct{}),
		expiries:      make(map[string]time.Time),
		dialWindow:    newDialWindow(config.MaxDialsInFlight),
		random:        newRandom(),
		flushProgress: make(chan struct{}, 1),
		flushTimeout:  min(config.QueueExpiry, maxFlushTimeout),
	}
}

// newRandom returns the random source of the back-off.
func newRandom() *rand.Rand {
	var seed [16]byte
	_, _ = crand.Read(seed[:]) // never fails
	return rand.New(rand.NewPCG(binary.LittleEndian.Uint64(seed[:8]), binary.LittleEndian.Uint64(seed[8:])))
}

// Start runs the loop that accepts connections, and begins to watch the certificate files. The transport fails
// if the loop returns before Close.
func (m *Mesh) Start(accept func() error) {
	m.goroutines.Go(func() {
		if err := accept(); !m.isClosing.Load() {
			m.inbox.End(err)
		}
	})
	if store := m.config.Certificates; store != nil {
		store.Start(m.handleReload, func(now time.Time) {
			m.closeExpired(now)
			m.closeRevoked()
		})
	}
}

// Poll implements transport.Transport.
func (m *Mesh) Poll(dst []transport.Inbound) (int, error) { return m.inbox.Poll(dst) }

// Ready implements transport.Transport.
func (m *Mesh) Ready() <-chan struct{} { return m.inbox.Ready() }

// Info implements transport.Transport.
func (m *Mesh) Info() transport.Info {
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
	info := transport.Info{
		Networks:         []string{m.config.Network},
		LocalAddr:        m.config.LocalAddr,
		SingleFamily:     !m.canReach(netip.IPv4Unspecified()) || !m.canReach(netip.IPv6Unspecified()),
		Filter:           m.config.Filter,
		DatagramBudget:   m.config.MaxDatagramBytes,
		MaxEnvelopeBytes: m.config.MaxEnvelopeBytes,
		HasConnections:   true,
		Reliable:         m.config.IsReliable,
		ExpiredPeers:     m.expiredPeers(time.Now()),
		Stats:            stats,
	}
	m.mu.Unlock()
	if store := m.config.Certificates; store != nil {
		info.HasIdentities, info.Keys, info.Problems = true, store.Keys(m.peerKeys()), store.Problems()
		info.Revocations = store.Revocations()
	}
	info.Problems = append(info.Problems, m.network.Problems()...)
	return info
}

// canReach reports whether the node listens in the address family of a target.
func (m *Mesh) canReach(target netip.Addr) bool {
	bound := m.config.LocalAddr.Addr()
	if target.Is4() {
		return bound.Is4() || bound.IsUnspecified()
	}
	return bound.Is6()
}

// peerKeys describes the certificates of the connected nodes.
func (m *Mesh) peerKeys() []transport.Key {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]transport.Key, 0, len(m.links))
	for key, l := range m.links {
		if key.identity != m.local.NodeID {
			all = append(all, l.connection.certificate)
		}
	}
	slices.SortFunc(all, func(a, b transport.Key) int { return strings.Compare(a.NodeID, b.NodeID) })
	return slices.Compact(all)
}

// Connections returns the number of connections.
func (m *Mesh) Connections() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.connections)
}

// Knows reports whether this node has exchanged envelopes with an address in the last minutes.
func (m *Mesh) Knows(address netip.AddrPort) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	wasPeer, _ := m.formerPeers.Has(address, time.Now())
	return wasPeer || m.peers[address] != nil
}

// Go runs f in a goroutine for which Close waits. It reports false, and does nothing, after the mesh is closed.
func (m *Mesh) Go(f func()) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.spawn(f)
	return !m.isClosed.Load()
}

// spawn runs f in a goroutine for which Close waits. It does nothing after the mesh
// is closed. The caller must hold the lock.
func (m *Mesh) spawn(f func()) {
	if !m.isClosed.Load() {
		m.goroutines.Go(f)
	}
}

// startDrain drains the queue of p in another goroutine. Unlike
// spawn, it does not allocate. The caller must hold the lock.
func (m *Mesh) startDrain(p *peer) {
	if m.isClosed.Load() {
		return
	}
	p.isDraining = true
	m.goroutines.Add(1)
	go p.drain()
}

// Forget implements transport.Transport. It closes the connection to the target and
// cancels a dial.
func (m *Mesh) Forget(target netip.AddrPort) {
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
		m.spawn(func() { c.conn.Close(ReasonForgotten) })
	}
}

// removePeer removes p and discards its queue. The caller must hold the lock.
func (m *Mesh) removePeer(p *peer) {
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
