package certs

import "github.com/hearsay-gossip/hearsay/transport"

// Log messages about refused handshakes. docs/operate/troubleshoot-joining.md lists them.
const (
	OtherCluster  = "handshake refused: the peer belongs to another cluster"
	RefusedPeer   = "handshake refused: the peer's certificate or wire version is not accepted"
	RefusedByPeer = "handshake refused by the peer: it does not accept this node's certificate or wire version"
)

// Refusals returns these messages with their remedies.
func Refusals(network string) []transport.Problem {
	return []transport.Problem{
		{Text: OtherCluster, Remedy: "if the peers belong here, give all nodes the same cluster name; otherwise correct the seeds"},
		{Text: RefusedPeer, PeerText: "its certificate or wire version is not accepted", Remedy: "renew the certificate of the peer, add its CA to " + network + ".ca_file, or correct a clock"},
		{Text: RefusedByPeer, Remedy: "run hearsay doctor on the peer to see the reason"},
	}
}

// AlertOtherCluster is the TLS alert internal_error. crypto/tls sends it when Store.Server refuses the cluster, and
// rarely otherwise.
const AlertOtherCluster = 80
