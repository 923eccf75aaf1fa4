package quic

import (
	"cmp"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
	"github.com/hearsay-gossip/hearsay/transport/internal/handshakes"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
)

// connectionIDLength makes collisions of connection IDs improbable. Every packet
// contains one ID.
const connectionIDLength = 8

// silenceLimit is generous: a peer that receives packets acknowledges them within milliseconds.
const silenceLimit = 2 * time.Second

var _ transport.Opener = Config{}

// Open implements transport.Opener. An error contains all problems of c and local,
// or a *CertificateError, or the system's error about the socket, such as
// syscall.EADDRINUSE.
func (c Config) Open(local transport.LocalNode) (transport.Transport, error) {
	if err := errors.Join(c.Validate(), local.Validate()); err != nil {
		return nil, setting.OfTransport(NetworkName, err)
	}
	c, local = c.withDefaults(), local.WithDefaults()
	local.Logger = cmp.Or(local.Logger, slog.New(slog.DiscardHandler)).With("transport", NetworkName)
	store, err := certs.Open(c.certificates(), local, local.Logger)
	if err != nil {
		return nil, setting.OfTransport(NetworkName, err)
	}
	resetKey, err := deriveResetKey(store.PrivateKey(), local.NodeID)
	if err != nil {
		return nil, setting.OfTransport(NetworkName, setting.Errorf("{KeyFile} %s: %w", c.KeyFile, err))
	}
	inbox, err := transport.NewInbox(transport.InboxConfig{
		Slots: c.InboxSlots, MaxEnvelopeBytes: c.MaxEnvelopeBytes, OnReady: local.OnReady,
	})
	if err != nil {
		return nil, setting.OfTransport(NetworkName, err)
	}
	conn := c.Conn
	if conn == nil {
		if conn, err = listenUDP(c.Listen); err != nil {
			return nil, setting.OfTransport(NetworkName, err)
		}
	}
	bound := addrPort(conn.LocalAddr()) // Validate has checked that of Conn
	n := &network{
		config: c, local: local, inbox: inbox, mismatches: mismatch.NewLog(local.Logger),
		certificates: store, quicConfig: newQUICConfig(c), budget: newBudget(c),
		incoming: handshakes.NewTable(float64(c.HandshakeRate), handshakes.StrangerPlaces, time.Now()),
	}
	n.Mesh = mesh.New(mesh.Config{
		Network: NetworkName, LocalAddr: bound, Filter: c.Filter, Certificates: store, SilenceLimit: silenceLimit,
		MaxDatagramBytes: c.MaxDatagramBytes, MaxEnvelopeBytes: c.MaxEnvelopeBytes, StreamQueueBytes: streamEnvelopes * c.MaxEnvelopeBytes,
		QueueEnvelopes: c.QueueEnvelopes, QueueBytes: c.QueueBytes, QueueExpiry: c.QueueExpiry,
		MaxConnections: c.MaxConnections, MaxDialsInFlight: c.MaxDialsInFlight,
		DialTimeout: c.DialTimeout, BackoffMin: c.BackoffMin, BackoffMax: c.BackoffMax,
	}, local, inbox, n)
	n.quicConfig.AllowConnectionWindowIncrease = n.budget.allowGrowth
	n.socket, err = newPacketSocket(conn, packetFilter{
		bound: bound, addresses: c.Filter, permitsAll: len(c.Filter.Allow) == 0 && len(c.Filter.Deny) == 0,
		countDrop: inbox.CountDrop, reportUDP: func(from netip.AddrPort) { n.mismatches.ReportLasting(otherTransport, from) },
	}, socketReports{unreachable: n.HandleUnreachable, refused: n.handleRefused})
	if err == nil {
		err = n.start(resetKey)
	}
	if err != nil {
		if c.Conn == nil {
			err = errors.Join(err, conn.Close())
		}
		return nil, setting.OfTransport(NetworkName, err)
	}
	return n, nil
}

// start listens on the socket and accepts connections.
func (n *network) start(resetKey quicgo.StatelessResetKey) error {
	err := n.listen(n.socket, resetKey)
	if system, ok := n.socket.(*systemSocket); ok && err != nil {
		n.local.Logger.Warn("quic socket options not set: packets are sent and received one by one", "error", err)
		err = n.listen(plainSocket{system}, resetKey)
	}
	if err != nil {
		return err
	}
	n.Start(n.accept)
	return nil
}

// listen gives a socket to quic-go. The socket stays open if that fails.
func (n *network) listen(socket net.PacketConn, resetKey quicgo.StatelessResetKey) (err error) {
	n.quicTransport = &quicgo.Transport{
		Conn:                socket,
		ConnectionIDLength:  connectionIDLength,
		StatelessResetKey:   &resetKey,
		VerifySourceAddress: n.needsProof,
		ConnContext:         n.trackHandshake,
		Tracer:              dropCounter{n.inbox},
	}
	n.listener, err = n.quicTransport.ListenEarly(&tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			return n.certificates.Server(hello, n.inbox.CountDrop)
		},
	}, n.listenerConfig())
	if err != nil {
		return errors.Join(err, n.quicTransport.Close())
	}
	return nil
}
