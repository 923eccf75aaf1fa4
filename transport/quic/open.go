package quic

import (
	"cmp"
	crand "crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// connectionIDLength makes collisions of connection IDs improbable. Every packet
// contains one ID.
const connectionIDLength = 8

var _ transport.Opener = Config{}

// Open implements transport.Opener. An error contains all problems of c and local,
// or a *CertificateError, or the system's error about the socket, such as
// syscall.EADDRINUSE.
func (c Config) Open(local transport.LocalNode) (transport.Transport, error) {
	if err := errors.Join(c.Validate(), local.Validate()); err != nil {
		return nil, fmt.Errorf("quic: %w", err)
	}
	c, local = c.withDefaults(), local.WithDefaults()
	log := cmp.Or(local.Logger, slog.New(slog.DiscardHandler)).With("transport", Network)
	store, loaded, err := newCredentialStore(c, local, log)
	if err != nil {
		return nil, fmt.Errorf("quic: %w", err)
	}
	resetKey, err := loaded.resetKey(local.NodeID)
	if err != nil {
		return nil, fmt.Errorf("quic: KeyFile %s: %w", c.KeyFile, err)
	}
	inbox, err := transport.NewInbox(transport.InboxConfig{
		Slots: c.InboxSlots, MaxEnvelopeBytes: c.MaxEnvelopeBytes, OnReady: local.OnReady,
	})
	if err != nil {
		return nil, fmt.Errorf("quic: %w", err)
	}
	conn := c.Conn
	if conn == nil {
		if conn, err = listenUDP(c.Listen); err != nil {
			return nil, fmt.Errorf("quic: %w", err)
		}
	}
	bound := addrPort(conn.LocalAddr()) // Validate has checked that of Conn
	m := &mesh{
		config: c, local: local, log: log, inbox: inbox, mismatches: mismatch.NewLog(log),
		credentials: store, localAddress: bound, quicConfig: newQUICConfig(c),
		peers:         make(map[netip.AddrPort]*peer),
		links:         make(map[linkKey]*link),
		connections:   make(map[*connection]struct{}),
		dialWindow:    newDialWindow(c.MaxDialsInFlight),
		incoming:      newHandshakeTable(c.HandshakeRate, time.Now()),
		random:        newRandom(),
		flushProgress: make(chan struct{}, 1),
		flushTimeout:  min(c.QueueExpiry, maxFlushTimeout),
	}
	m.streamMemory.free.Store(int64(c.StreamBytes))
	store.onReload, store.onCheck = m.closeUntrusted, m.closeExpired
	m.socket, err = newPacketSocket(conn, packetFilter{
		bound: bound, addresses: c.Filter, permitsAll: len(c.Filter.Allow) == 0 && len(c.Filter.Deny) == 0,
		countDrop: inbox.CountDrop, reportUDP: func(from netip.AddrPort) { m.mismatches.ReportLasting(otherTransport, from) },
	}, socketReports{unreachable: m.handleUnreachable, refused: m.handleRefused})
	if err == nil {
		err = m.start(resetKey)
	}
	if err != nil {
		if c.Conn == nil {
			err = errors.Join(err, conn.Close())
		}
		return nil, fmt.Errorf("quic: %w", err)
	}
	store.start()
	return m, nil
}

// start listens on the socket and accepts connections.
func (m *mesh) start(resetKey quicgo.StatelessResetKey) (err error) {
	m.quicTransport = &quicgo.Transport{
		Conn:                m.socket,
		ConnectionIDLength:  connectionIDLength,
		StatelessResetKey:   &resetKey,
		VerifySourceAddress: m.needsProof,
		ConnContext:         m.trackHandshake,
		Tracer:              dropCounter{m.inbox},
	}
	m.listener, err = m.quicTransport.ListenEarly(&tls.Config{
		MinVersion:         tls.VersionTLS13,
		GetConfigForClient: m.selectTLSConfig,
	}, m.listenerConfig())
	if err != nil {
		return errors.Join(err, m.quicTransport.Close())
	}
	m.goroutines.Go(m.accept)
	return nil
}

// selectTLSConfig returns the TLS configuration for an incoming handshake. It
// refuses a client of another cluster before the expensive part of the handshake.
func (m *mesh) selectTLSConfig(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if want := identity.ServerName(m.local.Cluster); !strings.EqualFold(hello.ServerName, want) {
		m.inbox.CountDrop(transport.DropWrongCluster)
		return nil, fmt.Errorf("%w: %q, not %q", identity.ErrOtherCluster, hello.ServerName, want)
	}
	server := m.credentials.tlsConfigs().server
	spoken := func(protocol string) bool { return slices.Contains(server.NextProtos, protocol) }
	if !slices.ContainsFunc(hello.SupportedProtos, spoken) {
		m.inbox.CountDrop(transport.DropVersion) // TLS refuses the handshake with the correct alert
	}
	return server, nil
}

// newRandom returns the random source of the back-off.
func newRandom() *rand.Rand {
	var seed [16]byte
	_, _ = crand.Read(seed[:]) // never fails
	return rand.New(rand.NewPCG(binary.LittleEndian.Uint64(seed[:8]), binary.LittleEndian.Uint64(seed[8:])))
}
