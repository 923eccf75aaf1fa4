// Package udp implements a transport that uses one UDP socket. Each envelope is one
// datagram, which is sealed with a key of the cluster. A datagram that is lost is not
// sent again.
//
//	node, err := udp.Config{
//		Listen:  netip.MustParseAddrPort("[::]:7946"),
//		KeyFile: "/etc/hearsay/keys",
//	}.Open(transport.LocalNode{NodeID: "a", Cluster: "prod", Logger: logger})
//
// To create the key file, run "hearsay keygen -file /etc/hearsay/keys" once for a
// cluster, and copy the file to every node. A program that stores its keys elsewhere
// uses a [Keyring].
//
// # Security
//
// Sealed means encrypted and authenticated, with AES-256-GCM. An attacker without the
// key cannot read or forge a datagram. A datagram of another cluster is dropped, even
// if both clusters use the same key. Source addresses are not authenticated, because
// NAT changes them.
//
// All members share the key, so a node that has the key can impersonate any member. If
// members must not be able to do that, use the QUIC or TCP transport.
//
// A node drops a datagram that it has received before. It accepts a datagram that an
// attacker has recorded and replays in two cases, once each: if the node has just started,
// or if the datagram was sent to another node. The membership protocol is safe in both
// cases: an old record never replaces a newer one, and an answer is ignored unless it
// contains the random number of a recent request.
//
// Two situations need care:
//
//   - All members stop at the same time, and start again without their state files.
//     Give them a new key. Otherwise an attacker can make old records replace new
//     ones for a moment.
//   - A process is restored from a snapshot of its memory. Set the system's clock before the
//     process continues, or restart the process. A sender begins a new session when its last
//     datagram is more than 10 s old. With a wrong clock, it continues the old session and
//     seals two datagrams with the same nonce. An attacker can then decrypt them.
//
// On a loopback address, a transport without keys uses the key of its user. The first one
// creates it as hearsay/loopback.key in $XDG_STATE_HOME, or in ~/.local/state. Without a
// writable home, it is in the user's folder among the temporary files.
//
// On any other address, Open returns an error without keys, unless Config.Insecure is set.
// Then datagrams are in plaintext, and Open logs a warning.
//
// The transport never answers a datagram by itself. If the sender's configuration differs,
// the transport logs the cause and the source address, at most once a minute for each cause.
//
// # From plaintext to sealed datagrams
//
// A running cluster that began with Config.Insecure can change to sealed datagrams. Give
// the cluster's keys to every node, and restart the nodes one by one with the next value of
// Config.Plaintext. Complete each step on every node before you begin the next:
//
//  1. [PlaintextSend]: the nodes still send plaintext, and accept both forms.
//  2. [PlaintextAccept]: the nodes seal their datagrams, and accept both forms. They log
//     the peers that still send plaintext.
//  3. [PlaintextRefuse]: the nodes accept only sealed datagrams.
//
// Until the last step is complete, anyone who can reach a port can act as a member.
//
// # Rotating keys
//
// The first key of the file is the primary key, which seals. All keys open datagrams.
// To replace a key, take three steps. Complete each step on every node before you begin
// the next:
//
//  1. hearsay keygen add -file F -once adds a new key.
//  2. hearsay keygen use -file F -key NEW makes it the primary key.
//  3. hearsay keygen retire -file F -keep NEW removes the old key.
//
// Nodes check the file every Config.ReloadInterval and log the IDs of their keys. No
// datagram is lost, and no node restarts. In a program, the steps are [Keyring.Add],
// [Keyring.Use] and [Keyring.Remove].
//
// If an attacker has obtained a key, a rotation does not protect datagrams that were
// recorded before it.
//
// # Format
//
// [docs/internals/formats.md] describes a datagram byte by byte. The header of a plaintext datagram
// has 5 bytes: the wire version with flags, and a tag of the cluster. Sealing adds 33
// bytes: a part of the key's ID, a session ID, a counter, and an authentication tag.
//
// # Unknown sources
//
// Config.Filter selects the addresses from which datagrams are accepted.
// Config.UnknownSourceRate limits the datagrams from addresses at which no member is
// known. Both are checked before a datagram is decrypted.
//
// # Sizes
//
// Config.MaxDatagramBytes limits the envelopes that are sent. By default a packet has
// at most 1,280 bytes, which every IPv6 path and every common tunnel carries. Datagrams
// are never fragmented: on Linux the transport sets the don't-fragment bit. If a path
// does not carry a datagram, it is lost. If the system reports that, it counts as
// transport.DropSend, and the transport logs one warning. Config.JumboBytes allows larger
// envelopes for large calls, on the paths that the node has tested.
//
// # Addresses
//
// A socket that is bound to 0.0.0.0 or to an IPv4 address uses only IPv4. A socket that
// is bound to :: uses IPv4 and IPv6, on OpenBSD and DragonFly BSD only IPv6. A socket that is
// bound to another IPv6 address uses only IPv6. For a target of another family, Send returns
// transport.ErrInvalidTarget.
//
// On Linux, a socket that is bound to all addresses sends from LocalNode.Advertised if the host has
// that address, and the target answers there. If the system would choose another source, the transport
// finds that out with probes of its own. Until one is answered, each datagram leaves from both
// addresses. A target that gets datagrams from the system's choice causes no notices meanwhile.
//
// # Using an existing socket
//
// Config.Conn replaces Config.Listen. Use it for a socket with special options, for a
// socket from systemd (net.FilePacketConn), or for a simulated connection in a test:
//
//	listener := net.ListenConfig{Control: bindToDevice}
//	conn, err := listener.ListenPacket(ctx, "udp", "[::]:7946")
//	...
//	node, err := udp.Config{Conn: conn, KeyFile: file}.Open(local)
//
// # Sending
//
// Send seals the envelope, appends it to a queue and returns. A writer goroutine drains the
// queue, on Linux in batches of 32 datagrams. To save a wake-up on Linux, the first Send
// after a Poll that returned at most one item writes its datagram directly, unless the write
// would block or the datagram is part of a large call. A datagram that the system rejects
// counts as transport.DropSend. Close flushes the queue before it closes the socket.
//
// # Bursts
//
// A large call sends bursts of transport.ClassBulk. These datagrams leave the last eighth of
// Config.SendQueue and Config.InboxSlots free, and those of small calls the last sixteenth. So a
// transfer does not displace probes or small calls. These still wait behind the bulk that was sent
// before them.
//
// On Linux, 4 to 32 datagrams in a row with one target and one size pass the network stack
// together, as a train (UDP_SEGMENT). The last one may be shorter. The datagrams on the wire are
// the same, but a packet capture or a firewall on the sender's host sees a train as one large
// packet. If the kernel rejects a train, as it may over IPsec, its datagrams are sent one by one.
//
// After the first 16 datagrams in a row with one source and one size of at least 512 bytes, the
// transport also receives trains whole (UDP_GRO). From then on its buffers take 256 KiB, and a
// train that the kernel discards may count as one transport.DropKernel. The transport does not
// set this option on Config.Conn, which may pass to a process that does not expect it. It uses
// the option if you have set it before Open.
//
// # Notices
//
// On Linux, Poll returns transport.NoticeUnreachable if the target's own host reports by
// ICMP that the port is closed. ICMP errors of routers are ignored. Other systems give no
// notices.
//
// # Cost
//
// A transport runs two goroutines, and a third to watch a key file. It keeps a small amount
// of state for each sender. Sending and receiving do not allocate in a steady state. Memory
// allocated for a burst is released when it stays unused. See docs/benchmarks for measurements.
//
// BenchmarkRoundTrip and BenchmarkPacedRoundTrip compare it with bare sockets. BenchmarkBurst
// measures the CPU time for each datagram of a burst.
//
// Config.ReadBufferBytes and Config.WriteBufferBytes set the sizes of the kernel's buffers.
// A burst that does not fit is lost. On Linux it counts as transport.DropKernel. The
// transport logs a warning if the system grants less than requested (on Linux, see
// net.core.rmem_max).
//
// [docs/internals/formats.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/internals/formats.md
package udp
