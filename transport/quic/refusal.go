package quic

import (
	"errors"
	"net/netip"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// tooLarge is the log message about a network that cannot carry QUIC.
const tooLarge = "packets not sent: the interface to the peer has an MTU below 1,280 bytes, which QUIC needs"

// Log messages about refused handshakes. docs/operate/troubleshoot-joining.md lists them.
const (
	otherCluster  = "handshake refused: the peer belongs to another cluster"
	refusedPeer   = "handshake refused: the peer's certificate or wire version is not accepted"
	refusedByPeer = "handshake refused by the peer: it does not accept this node's certificate or wire version"
)

// otherTransport is the log message about nodes with the transport udp.
const otherTransport = "packets dropped: they are not QUIC, and this port has the transport quic"

var knownProblems = []transport.Problem{
	{Text: otherTransport, Remedy: "give the senders the same transport setting, or a seed with the port of udp.listen"},
	{Text: otherCluster, Remedy: "if the peers belong here, give all nodes the same cluster name; otherwise correct the seeds"},
	{Text: refusedPeer, PeerText: "its certificate or wire version is not accepted", Remedy: "renew the certificate of the peer, add its CA to quic.ca_file, or correct a clock"},
	{Text: refusedByPeer, Remedy: "run hearsay doctor on the peer to see the reason"},
	{Kind: transport.ProblemSize, Text: tooLarge, Remedy: "raise the MTU, or use UDP with a smaller udp.max_datagram_bytes"},
}

// alertInternalError is the QUIC error code of the TLS alert internal_error.
const alertInternalError quicgo.TransportErrorCode = 0x100 + 80

// reportRefusal logs that this node or the peer has refused a handshake.
func (m *mesh) reportRefusal(peer netip.AddrPort, err error) {
	message := refusedPeer
	closed, ok := errors.AsType[*quicgo.TransportError](err)
	isRemote := ok && closed.Remote
	switch {
	case errors.Is(err, identity.ErrOtherCluster), isRemote && closed.ErrorCode == alertInternalError:
		// crypto/tls sends this alert when the peer's selectTLSConfig refuses the
		// cluster. Its other causes are rare.
		message = otherCluster
	case isRemote:
		message = refusedByPeer
	}
	m.mismatches.Report(message, peer, err)
}
