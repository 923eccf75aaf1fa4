package transport

import (
	"iter"
	"net/netip"
)

// Info describes an open transport. Its slices are read-only.
type Info struct {
	// Networks are the names of the transport's networks in endpoints, such as
	// "udp". There is at least one; the first is the preferred one.
	Networks []string
	// LocalAddr is the address to which the transport is bound, with the actual
	// port. The address may be unspecified (0.0.0.0 or ::).
	LocalAddr netip.AddrPort
	// SingleFamily reports whether the transport can only send to addresses of the family of
	// LocalAddr, IPv4 or IPv6.
	SingleFamily bool
	// Filter selects the addresses with which the transport exchanges datagrams.
	Filter Filter
	// LastFiltered is the source of the latest packet that Filter has dropped within the last minute, or the zero value.
	// An attacker can forge it. The transports udp and tcp set it.
	LastFiltered netip.Addr
	// DatagramBudget is the greatest size in bytes of an encoded envelope that
	// fits into one datagram, without the transport's framing. Larger envelopes
	// are split or sent over a stream.
	DatagramBudget int
	// MaxEnvelopeBytes is the greatest size in bytes of an encoded envelope
	// that Send accepts. It is at least DatagramBudget.
	MaxEnvelopeBytes int
	// JumboBytes, unless it is 0, replaces MaxEnvelopeBytes for an envelope of ClassBulk. Such an envelope is one datagram,
	// which the path or the receiver may not take, so the sender tests that first.
	JumboBytes int
	// HasIdentities reports whether the transport verifies the ID of each
	// sender and sets Inbound.Identity.
	HasIdentities bool
	// HasConnections reports whether the first network needs a connection for each peer. The node then
	// sends most envelopes to a few members.
	HasConnections bool
	// Reliable reports whether the transport retransmits and paces envelopes itself, and keeps those of
	// ClassBulk in order. It still loses envelopes when a connection ends or a queue is full.
	Reliable bool
	// Keys are the keys and certificates in use: first those of this node, then the
	// certificates of connected peers. It is empty on transports without keys.
	Keys []Key
	// ExpiredPeers are the certificates that peers have shown in their last handshake, and that have expired. They have no
	// Fingerprint, and may be unverified. A peer may have a new one that this node has not seen.
	ExpiredPeers []Key
	// Revocations is a short text that is equal on nodes whose revocation lists
	// have the same certificates. It is empty without a list.
	Revocations string
	// Problems are the faults that need an operator at present.
	Problems []Problem
	// Stats are the counters since the transport was opened.
	Stats Stats
	// Parts describe the transports that a combined transport consists of, in
	// the order of Networks. For a combined transport, sizes are the smallest
	// of all parts, Stats is the sum, and all other fields are the fields of
	// the first part. Parts is nil for a single transport.
	Parts []Info
}

// Reaches reports whether the transport can send to ip: it has a socket for the address family,
// and its Filter permits ip. For a combined transport, one part is enough.
func (i Info) Reaches(ip netip.Addr) bool {
	for _, part := range i.ByNetwork() {
		if part.hasFamily(ip) && part.Filter.Permits(ip) {
			return true
		}
	}
	return false
}

// hasFamily reports whether a single transport has a socket for the address family of ip.
func (i Info) hasFamily(ip netip.Addr) bool {
	return !i.SingleFamily || i.LocalAddr.Addr().Unmap().Is4() == ip.Unmap().Is4()
}

// ByNetwork ranges over the names in Networks, each with the Info of the
// transport that has this network.
func (i Info) ByNetwork() iter.Seq2[string, Info] {
	return func(yield func(string, Info) bool) {
		for _, part := range i.Parts {
			for network, info := range part.ByNetwork() {
				if !yield(network, info) {
					return
				}
			}
		}
		if len(i.Parts) > 0 {
			return
		}
		for _, network := range i.Networks {
			if !yield(network, i) {
				return
			}
		}
	}
}
