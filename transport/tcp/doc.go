// Package tcp is the transport for networks that pass only TCP, such as those with proxies or a service mesh. It is
// also the fastest for large calls.
//
//	config := tcp.Config{
//		Listen:   netip.MustParseAddrPort("[::]:7946"),
//		CertFile: "certs/node-1.pem",
//		KeyFile:  "certs/node-1.key",
//		CAFile:   "certs/ca.pem",
//	}
//
// It uses mutual TLS 1.3. Certificates, their reload, identities and the life cycle of connections are those of package
// quic, whose documentation describes them. It does not link quic-go.
//
// # Connections
//
// A pair of nodes keeps one connection for both directions. When large calls exceed 32 KiB in a second, it gets a second
// socket, so that probes and small calls do not wait behind them. If that cannot be dialled, they use the first one.
// Stats.Connections and MaxConnections count both as one.
//
// If nothing arrives for about a second although this node sends, it dials again, and keeps the old connection until the
// new one works. This mends connections that a firewall has forgotten. A peer that has been slow gets more time.
// Envelopes on a connection that ends may be lost; the protocol and calls repeat them.
//
// A node that listens on all addresses dials from LocalNode.Advertised if the host has that address. If that does not succeed
// within 50 ms, it also tries the address that the system chooses. With Config.Dial, it chooses no source.
//
// # Proxies
//
// A proxy must pass the bytes unchanged, without a PROXY header. Each node needs an address of its own, which it must
// advertise. Only a completed handshake counts as an answer, so a proxy may accept connections for a dead node.
//
// The dialling node claims its advertised address, which becomes Inbound.Source. Through a proxy, a claim counts only
// once some peer has reached the node at that address. Until then, Source is the address of the socket, and peers dial
// the advertised one, so a wrong one is noticed. A node also dials each claimed address once, at most one in two seconds.
// Info.Problems names the peers that answer on their own connection but accept none.
//
// With TLS, a false claim displaces no connection, gets no envelope that expects another node, and causes no
// NoticeWrongIdentity. Plaintext has no identities, and gives no such protection.
//
// # Notices
//
//   - NoticeUnreachable: the host refuses the connection.
//   - NoticeWrongIdentity: a dial has found a node other than the expected one.
//   - NoticeRefused: the peer has another protocol, cluster, authority or wire version. Info.Problems says which.
//   - NoticeExpired: envelopes have waited for a second. There is none after a connection has broken, because the peer
//     has probably crashed.
//
// # Limits
//
// An envelope has at most 272 KiB, and a larger frame closes its socket. Partly received frames share 64 MiB. A socket
// ends when its peer takes no byte, or sends no further byte of a frame, for 15 to 30 seconds. Other peers are not delayed.
//
// Up to 512 incoming handshakes can be in progress, and 256 more from the hosts of members. A new one displaces one of
// the host that has the most, idle sockets first. Beyond 200 TLS handshakes a second, an unknown host may begin 50. Behind a
// proxy, all clients are one host. With a low limit of open files there are fewer places and connections, so that about
// half of the files stay free.
//
// # Wire format
//
// TLS has the server name and the ALPN protocols of package quic. Inside it, each direction begins with the line
// "hearsay/tcp 1", where 1 is the version of this format. Frames follow: a kind in one byte, a length in three,
// and the payload. Numbers are big-endian, and unknown kinds are skipped.
//
//	1  hello          the first frame; the dialling node sends first
//	2  envelope       the receiver sends some frame within 30 ms
//	3  answer         an envelope without that duty
//	4  receipt        for a receiver that has nothing else to send
//	5  end marker     no more envelopes, because the pair has a better connection
//	6  close request  the receiver closes the socket
//	7  ping           the receiver sends some frame within 30 ms
//
// A hello has flags, the lowest and the highest wire version (a byte each), the dialling port (2) and a session number (8).
// Four texts follow, each behind its length in one byte: cluster, node ID, dialled address and claimed address.
// The flags are 1 for the second socket, 2 for a claim that a peer has reached, 4 for a grant, and 8 for a test of the address.
//
// Shared keys are not supported. Go's TLS has no external pre-shared keys, and deriving certificates from a key would be a cryptographic
// construction of our own.
package tcp
