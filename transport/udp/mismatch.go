package udp

import (
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/frame"
)

// Log messages about peers with another configuration.
const (
	otherCluster      = "datagrams dropped: they come from another cluster or program"
	otherVersion      = "datagrams dropped: this node does not support their wire version"
	otherTransport    = "datagrams dropped: they are QUIC, and this port has the transport udp"
	otherKey          = "datagrams dropped: they are sealed with a key that this node does not have"
	refusedPlaintext  = "datagrams dropped: they are plaintext, and this node accepts only sealed ones"
	sealedWithoutKeys = "datagrams dropped: they are sealed, and this node has no keys"
	acceptedPlaintext = "datagrams accepted in plaintext: their senders do not encrypt yet"
)

// tooLarge is the log message about a path that does not carry whole datagrams. Small ones still arrive.
const tooLarge = "datagram is too large for the path to its target: lower udp.max_datagram_bytes on every node"

// noJumbo is the log message about a path that does not carry Config.JumboBytes. Calls still work, so it is none of knownProblems.
const noJumbo = "jumbo frames are too large for the path to their target, so calls use ordinary datagrams: raise the MTU, or lower udp.jumbo_bytes"

var knownProblems = []transport.Problem{
	{Text: otherCluster, Remedy: "if the senders belong here, give them the same cluster name; otherwise remove this address from their seeds"},
	{Text: otherTransport, Remedy: "give the senders the same transport setting, or a seed with the port of quic.listen"},
	{Text: otherVersion, PeerText: "it uses a different wire version", Remedy: "run the same release on the senders; hearsay version prints it"},
	{Text: otherKey, PeerText: "it uses a different key", Remedy: "use one key file on all hosts: copy that of a node that has joined, or during a rotation the one with the new key; to list the keys, run: hearsay keys"},
	{Text: refusedPlaintext, PeerText: "it does not encrypt", Remedy: "copy the key file to the senders, and set udp.key_file there"},
	{Text: sealedWithoutKeys, Remedy: "copy the key file of the senders to this host, and set udp.key_file"},
	{Kind: transport.ProblemSize, Text: tooLarge, Remedy: "raise the MTU to 1,280 bytes, or lower udp.max_datagram_bytes"},
}

// problemsWithUserKey is knownProblems for a transport that has no key file to copy.
func problemsWithUserKey() []transport.Problem {
	problems := slices.Clone(knownProblems)
	for i, p := range problems {
		switch p.Text {
		case otherKey:
			problems[i].Remedy = "without key settings, a node admits only those of the same user and home; " +
				"if the senders belong here, give all nodes one udp.key_file"
		case refusedPlaintext:
			problems[i].Remedy = "release 0.6 sends plaintext on loopback: restart all nodes without a key together, " +
				"or set udp.insecure on all of them, with a loopback address in udp.listen"
		}
	}
	return problems
}

// problems returns the faults for Info.
func (t *Transport) problems() []transport.Problem {
	found := t.mismatches.Problems(t.knownProblems)
	if t.keyFile != nil {
		if p := t.keyFile.problem.Load(); p != nil {
			found = append(found, *p)
		}
	}
	return found
}

// reportDrop logs the sender of a dropped datagram if the cause is its configuration.
func (t *Transport) reportDrop(source netip.AddrPort, datagram []byte, cause transport.DropCause) {
	message := otherKey
	switch {
	case cause == transport.DropMalformed && isQUICInitial(datagram):
		t.mismatches.ReportLasting(otherTransport, source)
		return
	case cause == transport.DropWrongCluster:
		message = otherCluster
	case cause == transport.DropVersion:
		message = otherVersion
	case cause != transport.DropUnauthenticated:
		return
	case !frame.IsSealed(datagram):
		message = refusedPlaintext
	case t.config.Insecure:
		message = sealedWithoutKeys
	}
	t.mismatches.Report(message, source, nil)
}

// isQUICInitial reports whether a datagram looks like the first one of a QUIC handshake: it has a long header with
// version 1, and is padded (RFC 9000 §14.1, §17.2).
func isQUICInitial(datagram []byte) bool {
	return len(datagram) >= 1200 && datagram[0]&0xc0 == 0xc0 && string(datagram[1:5]) == "\x00\x00\x00\x01"
}
