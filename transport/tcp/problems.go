package tcp

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// Log messages.
const (
	speaksHTTP      = "handshake refused: the peer speaks HTTP"
	speaksPlaintext = "handshake refused: the peer speaks plaintext, and this node TLS"
	speaksTLS       = "handshake refused: the peer speaks TLS, and this node plaintext"
	speaksProxy     = "handshake refused: a proxy sends a PROXY header"
	speaksOther     = "handshake refused: the peer is not a hearsay node with the transport tcp"
	cannotBeDialled = "a connected peer accepts no connections at its advertised address"
	frameTooLarge   = "connection closed: the peer has sent a frame above the limit"
	notReading      = "connection closed: the peer has stopped reading"
	noFiles         = "connections fail: the process has no free file descriptor"
	acceptFailed    = "cannot accept connections"
)

const (
	sameSecurity   = "give all nodes certificates, or behind a mesh give all tcp.insecure: true"
	raiseFileLimit = "raise the limit of open files: ulimit -n 65536, or LimitNOFILE=65536 in a systemd unit"
)

var knownProblems = append(certs.Refusals(NetworkName), []transport.Problem{
	{Text: speaksHTTP, Remedy: "let proxies and health checks treat the port of tcp.listen as plain TCP, and give that port in the seeds"},
	{Text: speaksPlaintext, Remedy: sameSecurity},
	{Text: speaksTLS, Remedy: sameSecurity},
	{Text: speaksProxy, Remedy: "turn the PROXY protocol off for this port; in HAProxy, remove send-proxy"},
	{Text: speaksOther, Remedy: "give the port of tcp.listen in the seeds, and keep other programs off it"},
	{Text: frameTooLarge, Remedy: "no hearsay node sends such frames: look for a proxy that changes the bytes"},
	{Text: notReading, Remedy: "check whether the peer or its proxy is paused or overloaded"},
	{Kind: transport.ProblemResources, Text: noFiles, Remedy: raiseFileLimit},
	{Kind: transport.ProblemResources, Text: acceptFailed, Remedy: "check the memory and the limits of the host"},
}...)

// Answers from which a client of another protocol can tell what is wrong.
const (
	httpRefusal = "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Length: 52\r\n\r\n" +
		"This is the gossip port of a hearsay node, not HTTP\n"
	// tlsRefusal is the alert unexpected_message, three times to fill a preface.
	tlsRefusal = tlsAlert + tlsAlert + tlsAlert
	tlsAlert   = "\x15\x03\x03\x00\x02\x02\x0a"
)

// refusal is a handshake that has failed because of how a side is set up.
type refusal struct {
	message string
	drop    transport.DropCause
	cause   error
}

// Error implements error.
func (r *refusal) Error() string { return r.message + ": " + r.cause.Error() }

// Unwrap returns the cause.
func (r *refusal) Unwrap() error { return r.cause }

// tlsError is a failure of TLS itself, and not of the socket.
type tlsError struct{ error }

// Unwrap returns the cause.
func (e tlsError) Unwrap() error { return e.error }

// fromTLS marks an error of tls.Conn.Handshake.
func fromTLS(err error) error {
	if _, isSocket := errors.AsType[net.Error](err); isSocket || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	return tlsError{err}
}

// explain returns a *refusal for the error of a handshake, or the error itself. opening has the peer's first bytes.
func (n *network) explain(err error, opening []byte) error {
	if message, drop := n.foreignProtocol(string(opening)); message != "" {
		return &refusal{message, drop, fmt.Errorf("it begins with %q", opening)}
	}
	alert, isAlert := errors.AsType[*net.OpError](err)
	isAlert = isAlert && alert.Op == "remote error" // crypto/tls exports no type for it
	_, isTLS := errors.AsType[tlsError](err)
	switch {
	case errors.Is(err, identity.ErrOtherCluster), hasAlert(err, certs.AlertOtherCluster):
		return &refusal{certs.OtherCluster, transport.DropWrongCluster, err}
	case errors.Is(err, certs.ErrRevoked):
		return &refusal{certs.RevokedPeer, transport.DropFiltered, err}
	case isAlert:
		return &refusal{message: certs.RefusedByPeer, cause: err}
	case errors.Is(err, errVersion):
		return &refusal{certs.RefusedPeer, transport.DropVersion, err}
	case isTLS:
		return &refusal{certs.RefusedPeer, transport.DropUnauthenticated, err}
	case errors.Is(err, errBadHello), errors.Is(err, errFrameTooLarge):
		return &refusal{speaksOther, transport.DropMalformed, err}
	}
	return err
}

// explainDial is explain for the dialling node.
func (n *network) explainDial(err error, opening []byte) error {
	if hasAlert(err, certs.AlertBadCertificate) {
		return &refusal{message: certs.RevokedByPeer, cause: err}
	}
	return n.explain(err, opening)
}

// hasAlert reports whether the peer has sent a TLS alert.
func hasAlert(err error, alert tls.AlertError) bool {
	remote, ok := errors.AsType[*net.OpError](err)
	return ok && remote.Op == "remote error" && remote.Err.Error() == alert.Error()
}

// foreignProtocol returns the message about a peer's first bytes. It is empty if they fit this node, or are too few to tell.
func (n *network) foreignProtocol(opening string) (message string, drop transport.DropCause) {
	begins := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(opening, prefix) })
	}
	isTLS, isPlaintext := begins("\x16\x03", "\x15\x03"), begins(prefaceName[:4])
	switch {
	case isTLS && n.config.Insecure:
		return speaksTLS, transport.DropUnauthenticated
	case isPlaintext && !n.config.Insecure:
		return speaksPlaintext, transport.DropUnauthenticated
	case isTLS, isPlaintext, len(opening) < 4:
		return "", 0
	case begins("HTTP", "GET ", "HEAD", "POST", "PUT ", "DELE", "PATC", "OPTI", "CONN", "PRI "):
		return speaksHTTP, transport.DropMalformed
	case begins("PROX", "\r\n\r\n"):
		return speaksProxy, transport.DropMalformed
	}
	return speaksOther, transport.DropMalformed
}

func lacksFiles(err error) bool { return errors.Is(err, errNoFiles) || errors.Is(err, syscall.ENFILE) }

// Classify implements mesh.Network.
func (*network) Classify(err error) mesh.Failure {
	_, isRefusal := errors.AsType[*refusal](err)
	switch {
	case isRefusal:
		return mesh.FailureRefused
	case errors.Is(err, errGoodbye):
		return mesh.FailureClosed
	case errors.Is(err, errClosedPort):
		return mesh.FailureUnreachable
	case lacksFiles(err), oserror.Is(err, syscall.ENETUNREACH), oserror.Is(err, syscall.EADDRNOTAVAIL):
		return mesh.FailureBusy
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.Canceled):
		return mesh.FailureSilent
	}
	return mesh.FailureBroken
}

// ReportRefusal implements mesh.Network.
func (n *network) ReportRefusal(peer netip.AddrPort, err error) {
	if r, ok := errors.AsType[*refusal](err); ok {
		n.mismatches.Report(r.message, peer, r.cause)
	}
}

// reportEnd tells the operator why a socket has ended, if the peer has misbehaved.
func (n *network) reportEnd(peer netip.AddrPort, err error) {
	switch {
	case errors.Is(err, errFrameTooLarge):
		n.inbox.CountDrop(transport.DropOversize)
		n.mismatches.Report(frameTooLarge, peer, err)
	case errors.Is(err, errNotReading):
		n.mismatches.Report(notReading, peer, nil)
	}
}

// WithdrawProblem implements mesh.Network.
func (n *network) WithdrawProblem(text string) { n.mismatches.Withdraw(text) }

// Problems implements mesh.Network.
func (n *network) Problems() []transport.Problem {
	return append(n.mismatches.Problems(knownProblems), n.dialBacks.problems()...)
}
