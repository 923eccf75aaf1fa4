package mesh

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
)

// Connection is the state of a Conn in a Mesh.
type Connection struct {
	conn Conn
	// origin is the template of every Inbound that the connection delivers.
	origin        transport.Inbound
	identity      string
	address       netip.AddrPort
	isOutgoing    bool // dialled by this node
	isAnonymous   bool
	claim         netip.AddrPort
	establishedAt time.Time
	pathTime      time.Duration // Handshake.PathTime
	certificate   transport.Key // of the peer
	chain         []*x509.Certificate
	verified      [][]*x509.Certificate

	// isConfirmed is set when the first packet of the peer arrives, which proves
	// that the peer accepted this node's certificate.
	isConfirmed atomic.Bool
	// lastUsedAt is the time of the last packet sent or received, in Unix
	// nanoseconds.
	lastUsedAt atomic.Int64

	// The mesh's lock guards the following fields.
	link        *link // nil if the connection is only read
	silence     silence
	slowest     slowest
	watch       silenceWatch
	unconfirmed sentEntries
	// streams and callStreams are the envelopes that wait for a stream, with the one that is being sent.
	// isStreaming is set while a goroutine sends them.
	streams, callStreams queue
	isStreaming          bool
	// isSuperseded is set when the pair has a better connection, so that
	// this one is only read. hasReceivedEndMarker is set when the peer
	// sends nothing more over it.
	isSuperseded, hasReceivedEndMarker bool
	// A node that closes its transport sends a close request.
	hasSentCloseRequest bool
	isAttached          bool
	// closeTimer closes the connection when it is superseded or its certificate
	// expires.
	closeTimer *time.Timer
}

// Handshake is what a completed handshake has shown.
type Handshake struct {
	// Identity is the ID of the peer, and Chain has the certificates that prove it, or none.
	Identity string
	Chain    []*x509.Certificate
	// verified has the paths from the peer's certificate to the authorities.
	verified [][]*x509.Certificate
	// Version is the wire version.
	Version uint8
	// Address is the one that this node has dialled, or from which the peer has.
	Address    netip.AddrPort
	IsOutgoing bool
	// IsAnonymous means that the accepting node knows the dialling one only by the address of its socket, where nothing listens.
	IsAnonymous bool
	// Claim is the address at which an anonymous peer says that it listens, or the zero value.
	Claim netip.AddrPort
	// PathTime is the time that the packets of a dial have spent on the path, or 0 if the network cannot tell.
	PathTime time.Duration
}

// ReadTLS takes the identity, the chain and the version from TLS. It fails only if TLS accepted a peer against
// its configuration.
func (h *Handshake) ReadTLS(state tls.ConnectionState, cluster string) (err error) {
	if h.Identity, err = certs.PeerIdentity(state, cluster); err != nil {
		return err
	}
	h.Chain = state.PeerCertificates
	h.verified = state.VerifiedChains
	h.Version, err = certs.NegotiatedVersion(state.NegotiatedProtocol)
	return err
}

// NewConnection returns a connection for Accept, or as the result of Network.Dial.
func (m *Mesh) NewConnection(conn Conn, h Handshake) *Connection {
	c := &Connection{
		conn:          conn,
		origin:        transport.Inbound{Source: h.Address, Network: m.config.Network, Version: h.Version},
		identity:      h.Identity,
		address:       h.Address,
		isOutgoing:    h.IsOutgoing,
		establishedAt: time.Now(),
		pathTime:      h.PathTime,
		isAnonymous:   h.IsAnonymous,
		claim:         h.Claim,
		chain:         h.Chain,
		verified:      h.verified,
	}
	if len(h.Chain) > 0 {
		c.origin.Identity, c.certificate = h.Identity, certs.Describe(m.config.Network, h.Chain[0], h.Identity)
	}
	c.markUsed(c.establishedAt)
	return c
}

// PeerAddress returns the address of the peer, and whether it listens there. Call it only after Accept or Dial.
func (c *Connection) PeerAddress() (_ netip.AddrPort, isListening bool) {
	return c.address, c.canRedial()
}

// markUsed records that the connection is in use.
func (c *Connection) markUsed(now time.Time) { c.lastUsedAt.Store(now.UnixNano()) }

func (c *Connection) hasEnded() bool { return c.conn.Err() != nil }
