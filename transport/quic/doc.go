// Package quic is the QUIC transport. It uses TLS 1.3 with mutual authentication and
// one UDP socket per node. Small envelopes travel in datagrams, large ones in streams.
//
//	config := quic.Config{
//		Listen:   netip.MustParseAddrPort("[::]:7946"),
//		CertFile: "certs/node-1.pem",
//		KeyFile:  "certs/node-1.key",
//		CAFile:   "certs/ca.pem",
//	}
//	t, err := config.Open(transport.LocalNode{NodeID: "node-1", Cluster: "prod"})
//
// As with every transport, call Send to send, and Poll after Ready is signalled.
//
// # Certificates
//
// A node's certificate contains its ID and its cluster. Any certificate authority (CA) in
// CAFile can grant access to the cluster. For development, create certificates with:
//
//	hearsay cert ca   -cluster prod -dir certs
//	hearsay cert node -cluster prod -dir certs -id node-1 -id node-2
//
// In production, use your own CA. The certificate of node-1 needs the URI SAN
// hearsay://prod/node-1, the DNS SAN prod.hearsay, and key usage for server and client
// authentication. Package identity describes these names. Certificates contain no
// address, so a node may move.
//
// The node checks the files for changes at each Config.ReloadInterval, and logs a
// warning before its certificate or a CA above it expires. A connection is closed when the peer's
// certificate expires or appears in CRLFile, or its CA is removed from CAFile. To replace a CA:
//
//  1. Put the old and the new CA into every CAFile.
//  2. Issue new certificates for all nodes.
//  3. Remove the old CA from every CAFile.
//
// Keep the private key when you restart a node. It is the source of the key for
// stateless resets, which inform the peers at once that the old connections are
// gone. With a new private key, the peers notice it after two seconds of silence.
//
// # Identity
//
// Every Inbound contains the verified ID of the peer. An envelope with another sender
// is dropped as DropUnauthenticated. Outbound.ExpectedID names the node that should receive
// an envelope. If another node uses the address, the envelope is discarded, and
// NoticeWrongIdentity reports the ID of that node.
//
// # Connection life cycle
//
// The first Send to a target creates a connection, which then serves both directions.
// A pair of nodes keeps one connection.
//
//	Send ---> dialling ---> unconfirmed ---> active ---> superseded ---> closed
//	              |              |            ^  |                         ^
//	              v              |            |  |                         |
//	          back-off <---------+            |  +-------------------------+
//	                                          |
//	                               the peer dials this node
//
// The states of a connection are:
//
//  1. Dialling. Envelopes wait in the queue of the peer. A node starts with two
//     handshakes at the same time, and with more when they prove fast. Send rejects an
//     envelope with ErrQueueFull if its dial would start too late. After a failed dial,
//     Send returns ErrBackoff for a while. That does not hold for the Joins with which a
//     member looks for an absent seed.
//  2. Unconfirmed. The handshake is complete, but the peer may still reject this node's
//     certificate or be overloaded. This node keeps a copy of each envelope that it sends.
//     If the connection closes now, it sends the copies over the next one. The accepting
//     node confirms the connection at once with an empty datagram.
//  3. Active. Any packet from the peer confirms the connection. It is closed after
//     the idle timeout, by Forget or Close, when a certificate expires, or when the node
//     exceeds MaxConnections.
//  4. Superseded. If both nodes dial at the same time, they keep the connection that
//     the node with the smaller ID dialled. The node that dialled the other connection
//     sends an end marker over it, which means that no more envelopes follow. The other
//     node answers with an end marker when it also uses the better connection. Then the
//     first node closes the superseded one. Without simultaneous dials, a new connection
//     replaces the old one, because the dialling node must have lost it by a restart.
//     If the addresses of simultaneous dials differ, both connections stay, because two
//     processes may use the same ID.
//
// If nothing arrives over a connection for two seconds although this node sends, the node
// dials the peer again, and the new connection replaces the old one. This happens after a
// change of an address, and after a failure of the network. A peer that has answered late within
// the last minute gets up to twelve seconds more. If a dial finds a node other than the one
// that is connected at the address, the next dial waits for a back-off, as after a failure.
// If the peer answers a silent connection with a stateless reset, the node dials at once, and
// sends its last datagram again.
//
// Close sends all accepted envelopes first. It takes a round trip, and at most a second
// if a peer does not answer.
//
// # Failures of this host
//
// No error of the socket closes a connection: neither ICMP errors, nor a full interface queue
// or firewall table, nor an interface without a link. The packet is lost, and QUIC retransmits
// streams and handshakes. Without a route to a peer, the node dials again every BackoffMin.
//
// # Cost
//
// Each connection needs memory and goroutines on both sides, and a message takes more CPU
// time than over UDP. See docs/benchmarks for measurements.
//
// On Linux, the first envelope of more than 16 KiB that arrives lets the kernel deliver trains of
// packets (UDP_GRO), which needs 128 KiB of buffers until Close. The node never sets this option on
// Config.Conn.
//
// Config.IdleTimeout describes how long idle connections are
// kept. They send no keep-alive packets unless Config.KeepAlive is set.
//
// # Notices
//
//   - NoticeUnreachable: the host reports that no process uses the port. Linux only; on
//     other systems the envelopes expire.
//   - NoticeWrongIdentity: a node other than the expected one uses the address.
//   - NoticeRefused: one side rejects the other's certificate, cluster or wire versions.
//     The log contains the reason.
//   - NoticeExpired: envelopes were discarded, because the target was not reachable in
//     time or is too slow.
//
// One notice may stand for several envelopes. Stats counts the envelopes.
//
// # Wire format
//
// The ALPN protocol is "hearsay/" and the wire version. TLS thus negotiates the highest
// version that both nodes support. There is no session resumption and no 0-RTT. The
// cluster's name is sent unencrypted, as the TLS server name. Node IDs are encrypted.
//
//	datagram, empty              the accepting node confirms the connection
//	datagram                     an envelope of up to MaxDatagramBytes
//	unidirectional stream        a larger envelope
//	stream, empty                end marker: no more envelopes over this connection
//	stream with one zero byte    close request of a node that closes its transport
//
// # Limits
//
// A lost datagram is not sent again; a stream is. StreamTimeout bounds the duration of
// a stream, and StreamBytes the memory for all streams that are being received. quic-go also keeps
// data that arrives out of order, up to the receive window of each connection. That window fits four
// of the largest envelopes, and grows to 4 MiB on a long link. docs/reference/limits.md has the sum.
// QueueEnvelopes, QueueBytes and QueueExpiry bound the queue of each peer, and a slow
// peer delays no other. The last two Joins do not expire while their seed is being dialled.
//
// Each connection sends one stream at a time, and datagrams pass it. While large envelopes wait
// for a slow link, Send rejects further ones with ErrQueueFull: they would mostly duplicate what is
// in flight. At most four times MaxEnvelopeBytes wait.
//
// Large envelopes of calls have a queue of their own on each connection, with the same bound, and
// are rejected only when that is full. They take no room in the queue of a connected peer, and a
// large envelope of the protocol waits only for the one that is being sent. They are discarded
// when the connection closes, because the caller retransmits them.
//
// HandshakeRate limits incoming handshakes from unvalidated addresses. A validated address
// may start 50 per second. At most 1,280 incoming handshakes can be in progress, and 256 of
// these slots are reserved for the addresses of known members. When the other slots are
// full, the node evicts the oldest handshake of the address that has the most.
// Packets from addresses that Filter excludes are dropped before QUIC processes them.
//
// quic-go requests socket buffers of 7 MiB. If the system grants less, it writes one
// message to the standard logger. On Linux, set sysctl net.core.rmem_max and wmem_max.
package quic
