package quic_test

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"testing"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// rawTLSConfig returns the TLS configuration of a peer that uses quic-go without
// this package.
func rawTLSConfig(ca *devca.Authority, pair devca.Pair, cluster string) *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(ca.Pair.Certificate)
	return &tls.Config{
		MinVersion:       tls.VersionTLS13,
		Certificates:     []tls.Certificate{{Certificate: [][]byte{pair.Certificate.Raw}, PrivateKey: pair.Key}},
		RootCAs:          roots,
		ClientCAs:        roots,
		ClientAuth:       tls.RequireAndVerifyClientCert,
		ServerName:       identity.ServerName(cluster),
		NextProtos:       []string{"hearsay/1"},
		CurvePreferences: []tls.CurveID{tls.X25519},
	}
}

// rawQUICConfig returns the QUIC configuration of a peer that uses quic-go directly.
func rawQUICConfig() *quicgo.Config {
	return &quicgo.Config{EnableDatagrams: true, DisablePathMTUDiscovery: true, MaxIncomingUniStreams: 16, HandshakeIdleTimeout: testenv.Hung}
}

// rawDial connects to target with quic-go alone.
func rawDial(tb testing.TB, socket net.PacketConn, target netip.AddrPort, config *tls.Config) (*quicgo.Conn, error) {
	tb.Helper()
	engine := &quicgo.Transport{Conn: socket}
	tb.Cleanup(func() { _ = engine.Close() })
	conn, err := engine.Dial(testenv.Context(tb), net.UDPAddrFromAddrPort(target), config, rawQUICConfig())
	if err == nil {
		tb.Cleanup(func() { _ = conn.CloseWithError(0, "") })
	}
	return conn, err
}

// rawStream sends content on a new stream. The stream stays open unless finish is
// set.
func rawStream(tb testing.TB, conn *quicgo.Conn, content []byte, finish bool) {
	tb.Helper()
	stream, err := conn.OpenUniStream()
	if err != nil {
		tb.Fatal(err)
	}
	_ = stream.SetWriteDeadline(testenv.Deadline())
	// The peer may stop reading early.
	_, _ = stream.Write(content)
	if finish {
		_ = stream.Close()
	}
}

// provokeDrop makes target, whose authority is ca, drop a packet or envelope for
// the given cause. It reports whether QUIC has that cause.
func provokeDrop(tb testing.TB, socket net.PacketConn, ca *devca.Authority, target transport.Transport, cluster string, cause transport.DropCause) bool {
	tb.Helper()
	pair, err := ca.Issue("hostile", devca.Options{})
	if err != nil {
		tb.Fatal(err)
	}
	config := rawTLSConfig(ca, pair, cluster)
	address := target.Info().LocalAddr
	switch cause {
	case transport.DropWrongCluster:
		config.ServerName = identity.ServerName("elsewhere")
	case transport.DropVersion:
		config.NextProtos = []string{"hearsay/99"}
	case transport.DropMalformed, transport.DropOversize, transport.DropUnauthenticated:
		conn, err := rawDial(tb, socket, address, config)
		if err != nil {
			tb.Fatal(err)
		}
		switch cause {
		case transport.DropMalformed:
			err = conn.SendDatagram([]byte{0xff, 0xff, 0xff})
		case transport.DropOversize:
			rawStream(tb, conn, make([]byte, target.Info().MaxEnvelopeBytes+1), true)
		default:
			err = conn.SendDatagram([]byte{0x09, 1, 2, 3, 4, 5, 6, 7, 8}) // with the sender key of another node
		}
		if err != nil {
			tb.Fatal(err)
		}
		return true
	default:
		return false
	}
	if conn, err := rawDial(tb, socket, address, config); err == nil {
		tb.Fatalf("a handshake succeeded that must be refused: %v", conn.ConnectionState().TLS.NegotiatedProtocol)
	}
	return true
}
