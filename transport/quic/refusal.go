package quic

import (
	"errors"
	"net/netip"
	"slices"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// tooLarge is the log message about a network that cannot carry QUIC.
const tooLarge = "packets not sent: the interface to the peer has an MTU below 1,280 bytes, which QUIC needs"

// otherTransport is the log message about nodes with the transport udp.
const otherTransport = "packets dropped: they are not QUIC, and this port has the transport quic"

var knownProblems = slices.Concat([]transport.Problem{
	{Text: otherTransport, Remedy: "give the senders the same transport setting, or a seed with the port of udp.listen"},
}, certs.Refusals(NetworkName), []transport.Problem{
	{Kind: transport.ProblemSize, Text: tooLarge, Remedy: "raise the MTU, or use UDP with a smaller udp.max_datagram_bytes"},
})

// WithdrawProblem implements mesh.Network.
func (n *network) WithdrawProblem(text string) { n.mismatches.Withdraw(text) }

// Problems implements mesh.Network.
func (n *network) Problems() []transport.Problem { return n.mismatches.Problems(knownProblems) }

// alertInternalError is the QUIC error code of the TLS alert internal_error.
const alertInternalError quicgo.TransportErrorCode = 0x100 + certs.AlertOtherCluster

// alertRevoked is the QUIC error code of the TLS alert certificate_revoked.
const alertRevoked quicgo.TransportErrorCode = 0x100 + certs.AlertRevoked

// ReportRefusal logs that this node or the peer has refused a handshake.
func (n *network) ReportRefusal(peer netip.AddrPort, err error) {
	message := certs.RefusedPeer
	closed, ok := errors.AsType[*quicgo.TransportError](err)
	isRemote := ok && closed.Remote
	switch {
	case errors.Is(err, identity.ErrOtherCluster), isRemote && closed.ErrorCode == alertInternalError:
		message = certs.OtherCluster
	case errors.Is(err, certs.ErrRevoked):
		message = certs.RevokedPeer
	case isRemote && closed.ErrorCode == alertRevoked:
		message = certs.RevokedByPeer
	case isRemote:
		message = certs.RefusedByPeer
	}
	n.mismatches.Report(message, peer, err)
}

// Classify implements mesh.Network.
func (*network) Classify(err error) mesh.Failure {
	if closed, ok := errors.AsType[*quicgo.TransportError](err); ok {
		switch {
		case closed.ErrorCode.IsCryptoError():
			return mesh.FailureRefused
		case closed.ErrorCode == quicgo.ConnectionRefused, closed.ErrorCode == quicgo.ApplicationErrorErrorCode:
			// The peer refused the handshake, or ended it for another one.
			return mesh.FailureBusy
		}
	}
	if _, ok := errors.AsType[*quicgo.VersionNegotiationError](err); ok {
		return mesh.FailureRefused
	}
	if _, ok := errors.AsType[*quicgo.StatelessResetError](err); ok {
		return mesh.FailureReset
	}
	if _, ok := errors.AsType[*quicgo.IdleTimeoutError](err); ok {
		return mesh.FailureClosed
	}
	if closed, ok := errors.AsType[*quicgo.ApplicationError](err); ok && closed.Remote {
		return mesh.FailureClosed
	}
	return mesh.FailureSilent
}
