package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// protocolPrefix and a wire version form an ALPN protocol.
const protocolPrefix = "hearsay/"

// protocols returns the ALPN protocols of a node, the highest version first.
func protocols(local transport.LocalNode) []string {
	var names []string
	for version := int(local.WireMax); version >= int(local.WireMin); version-- {
		names = append(names, protocolPrefix+strconv.Itoa(version))
	}
	return names
}

// NegotiatedVersion returns the wire version of an ALPN protocol.
func NegotiatedVersion(protocol string) (uint8, error) {
	digits, found := strings.CutPrefix(protocol, protocolPrefix)
	version, err := strconv.ParseUint(digits, 10, 8)
	if !found || err != nil {
		return 0, fmt.Errorf("unexpected application protocol %q", protocol)
	}
	return uint8(version), nil
}

// tlsConfigs returns the TLS configurations for incoming and outgoing handshakes.
// Both ends verify each other's certificate in every handshake, with TLS 1.3 only.
// Session resumption is disabled for two reasons. Tickets are stored by server
// name, which all nodes of a cluster share. And an attacker can replay 0-RTT data.
func (c *credentials) tlsConfigs(local transport.LocalNode, postQuantum bool, checkRevoked func([][]*x509.Certificate) error) (server, client *tls.Config) {
	curves := []tls.CurveID{tls.X25519, tls.CurveP256}
	if postQuantum {
		curves = append([]tls.CurveID{tls.X25519MLKEM768}, curves...)
	}
	base := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{c.certificate},
		NextProtos:             protocols(local),
		CurvePreferences:       curves,
		SessionTicketsDisabled: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			_, err := PeerIdentity(state, local.Cluster)
			if err != nil {
				return err
			}
			return checkRevoked(state.VerifiedChains)
		},
	}
	server = base.Clone()
	server.ClientAuth = tls.RequireAndVerifyClientCert
	server.ClientCAs = c.authorities
	client = base.Clone()
	client.ServerName = identity.ServerName(local.Cluster)
	client.RootCAs = c.authorities
	return server, client
}

// PeerIdentity returns the node ID in the peer's certificate.
func PeerIdentity(state tls.ConnectionState, cluster string) (string, error) {
	if len(state.PeerCertificates) == 0 {
		return "", identity.ErrNoIdentity
	}
	return identity.NodeID(state.PeerCertificates[0], cluster)
}

// Server returns the TLS configuration for an incoming handshake. It
// refuses a client of another cluster before the expensive part of the handshake.
func (s *Store) Server(hello *tls.ClientHelloInfo, countDrop func(transport.DropCause)) (*tls.Config, error) {
	if want := identity.ServerName(s.local.Cluster); !strings.EqualFold(hello.ServerName, want) {
		countDrop(transport.DropWrongCluster)
		return nil, fmt.Errorf("%w: %q, not %q", identity.ErrOtherCluster, hello.ServerName, want)
	}
	server := s.current.Load().server
	spoken := func(protocol string) bool { return slices.Contains(server.NextProtos, protocol) }
	if !slices.ContainsFunc(hello.SupportedProtos, spoken) {
		countDrop(transport.DropVersion) // TLS refuses the handshake with the correct alert
	}
	return server, nil
}

// IsTrusted reports whether the peer's certificate would still pass a handshake.
func IsTrusted(chain []*x509.Certificate, authorities *x509.CertPool) bool {
	intermediates := x509.NewCertPool()
	for _, certificate := range chain[1:] {
		intermediates.AddCert(certificate)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: authorities, Intermediates: intermediates, CurrentTime: time.Now(),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	return err == nil
}
