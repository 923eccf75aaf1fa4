package transport

import "net/netip"

// Problem is a lasting fault of a transport that needs an operator.
type Problem struct {
	Kind ProblemKind
	// Text says what is wrong, and Remedy what helps.
	Text, Remedy string
	// PeerText replaces Text for a peer that is a known member, such as "it uses a different key". It is empty if the fault may
	// be this node's, or if another process may have the member's address.
	PeerText string
	// Peers has the addresses of some of the peers concerned. An attacker can forge them. The port is 0 for
	// a peer that has dialled over TCP.
	Peers []netip.AddrPort
}

// ProblemKind is the kind of a Problem.
type ProblemKind uint8

// The kinds of problems.
const (
	// ProblemPeer: peers have a different cluster name, key, CA, transport or wire version.
	ProblemPeer ProblemKind = iota
	// ProblemSize: datagrams are too large for the path to peers.
	ProblemSize
	// ProblemReload: a file of keys or certificates is missing or damaged. The transport uses its earlier content.
	ProblemReload
	// ProblemExpiry: the certificate has expired, expires soon or is revoked, or the revocation list has expired.
	ProblemExpiry
	// ProblemUnreachable: peers that have connected to this node accept no connections themselves.
	ProblemUnreachable
	// ProblemResources: the process lacks file descriptors or memory for sockets.
	ProblemResources
	// ProblemRevoked: the transport has refused peers whose certificates are revoked.
	ProblemRevoked
)
