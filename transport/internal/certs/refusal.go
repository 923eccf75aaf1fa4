package certs

import "github.com/hearsay-gossip/hearsay/transport"

// Log messages about refused handshakes.
const (
	OtherCluster  = "handshake refused: the peer belongs to another cluster"
	RefusedPeer   = "handshake refused: the peer's certificate or wire version is not accepted"
	RefusedByPeer = "handshake refused by the peer: it does not accept this node's certificate or wire version"
	RevokedPeer   = "handshake refused: the peer is on the revocation list"
	RevokedByPeer = "handshake refused by the peer: this node's certificate is revoked"
)

// Refusals returns these messages with their remedies.
func Refusals(network string) []transport.Problem {
	return []transport.Problem{
		{Text: OtherCluster, Remedy: "if the peers belong here, give all nodes the same cluster name; otherwise correct the seeds"},
		{Text: RefusedPeer, PeerText: "its certificate or wire version is not accepted", Remedy: "only if the peer belongs here: renew the certificate of the peer, add its CA to " + network + ".ca_file, or correct a clock"},
		{Text: RefusedByPeer, Remedy: "run hearsay doctor on the peer to see the reason"},
		{Kind: transport.ProblemRevoked, Text: RevokedPeer, Remedy: "stop the peer, or block it in the firewall"},
		{Text: RevokedByPeer, Remedy: adviceReissue},
	}
}

// AlertOtherCluster is the TLS alert internal_error. crypto/tls sends it when Store.Server refuses the cluster, and
// rarely otherwise.
const AlertOtherCluster = 80

// The TLS alerts for a revoked certificate.
const (
	// AlertRevoked is certificate_revoked, which QUIC sends.
	AlertRevoked = 44
	// AlertBadCertificate is bad_certificate. Over TCP, crypto/tls offers no choice of the alert. From a server, this one still
	// tells the reason: an unknown CA and an expiry have other alerts, and a node checks the rest before it uses a certificate.
	AlertBadCertificate = 42
)
