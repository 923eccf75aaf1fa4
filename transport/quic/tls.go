package quic

import (
	"crypto/tls"
	"fmt"
	"strconv"
	"strings"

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

// negotiatedVersion returns the wire version of an ALPN protocol.
func negotiatedVersion(protocol string) (uint8, error) {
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
func (c *credentials) tlsConfigs(local transport.LocalNode, postQuantum bool) (server, client *tls.Config) {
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
			_, err := peerIdentity(state, local.Cluster)
			return err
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

// peerIdentity returns the node ID in the peer's certificate.
func peerIdentity(state tls.ConnectionState, cluster string) (string, error) {
	if len(state.PeerCertificates) == 0 {
		return "", identity.ErrNoIdentity
	}
	return identity.NodeID(state.PeerCertificates[0], cluster)
}
