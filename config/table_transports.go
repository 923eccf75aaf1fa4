package config

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// transportNames are the values of the setting transport. Each is also the name
// of a section.
var transportNames = []string{"udp", "quic", "memory"}

// additionalTransportNames are the values of the setting additional_transports.
var additionalTransportNames = []string{"udp", "quic"}

// advertise is the address at which other nodes reach the node by one
// transport.
func advertise(section string) setting {
	var parsed netip.AddrPort
	row := address(section+".advertise", true, func(*Settings) *netip.AddrPort { return &parsed },
		"The address at which other nodes reach this node by this transport, if it differs from `advertise`. Port 0 stands for the bound port.").
		withDefault("the address in `advertise`. Its port applies to `transport` only; additional transports advertise their bound port")
	row.get = func(s *Settings) string { return formatAddress(s.Node.AdvertiseBy[section]) }
	parse := row.set
	row.set = func(s *Settings, values []string) error {
		if err := parse(s, values); err != nil {
			return err
		}
		if ip := parsed.Addr(); ip.IsUnspecified() || ip.IsMulticast() {
			return fmt.Errorf("%q is not the address of one node: give the address at which other nodes reach it", values[0])
		}
		if s.Node.AdvertiseBy == nil {
			s.Node.AdvertiseBy = make(map[string]netip.AddrPort)
		}
		s.Node.AdvertiseBy[section] = parsed
		return nil
	}
	return row
}

// inboxSlots is a setting of every transport.
func inboxSlots(section string, field func(*Settings) *int) setting {
	return number(section+".inbox_slots", "envelopes", 1, transport.MaxInboxSlots, transport.DefaultInboxSlots, field,
		"The number of received envelopes that can wait for the node's loop. Further envelopes are dropped and counted.")
}

// filter returns the settings allow and deny, which every transport has.
func filter(section string, field func(*Settings) *transport.Filter) []setting {
	return []setting{
		list(section+".allow", "list of prefixes", parsePrefix, func(s *Settings) *[]netip.Prefix { return &field(s).Allow },
			"The addresses with which the node communicates. An empty list allows all addresses that `deny` does not contain."),
		list(section+".deny", "list of prefixes", parsePrefix, func(s *Settings) *[]netip.Prefix { return &field(s).Deny },
			"The addresses with which the node never communicates. It has precedence over `allow`."),
	}
}

func udpSettings() []setting {
	rows := []setting{
		listen("udp", func(s *Settings) *netip.AddrPort { return &s.UDP.Listen },
			"The address to bind. `[::]:7946` stands for all addresses of the host, IPv4 and IPv6, and 0.0.0.0:7946 for its IPv4 addresses. A node reaches only members and seeds of the address families that it listens on. With port 0 the system chooses the port.").
			withDefault("`[::]:7946` with `key_file` or `insecure`, else 127.0.0.1:7946. An additional transport has no default"),
		advertise("udp"),
		file("udp.key_file", func(s *Settings) *string { return &s.UDP.KeyFile },
			"The file of the cluster's shared keys, one per line in base64. The first key encrypts datagrams, and all keys decrypt them. `hearsay keygen` creates the file. The node reads it again when it changes.").
			withDefault("none. Then `insecure` must be true, unless `listen` is a loopback address"),
		duration("udp.reload_interval", udp.MinReloadInterval, udp.MaxReloadInterval, udp.DefaultReloadInterval,
			func(s *Settings) *time.Duration { return &s.UDP.ReloadInterval },
			"The time between two checks of `key_file` for changes."),
		boolean("udp.insecure", func(s *Settings) *bool { return &s.UDP.Insecure },
			"Starts the node without keys. Datagrams are then neither encrypted nor authenticated: every host that reaches the port can take part in the cluster.").
			withDefault("true if there is no `key_file` and `listen` is a loopback address, else false"),
		choice("udp.plaintext", []string{string(udp.PlaintextSend), string(udp.PlaintextAccept), string(udp.PlaintextRefuse)},
			func(s *Settings) *udp.Plaintext { return &s.UDP.Plaintext },
			"Whether a node with keys uses plaintext. Change it only to [encrypt a running cluster](moving.md#from-plaintext-to-encrypted-udp). `send` sends plaintext. `accept` encrypts. Both accept plaintext and encrypted datagrams, so every host that reaches the port can take part in the cluster. `refuse` encrypts, and accepts only encrypted datagrams.").
			withDefault("refuse"),
		number("udp.senders", "senders", udp.MinSenders, udp.MaxSenders, udp.DefaultSenders,
			func(s *Settings) *int { return &s.UDP.Senders },
			"Replay protection: the number of senders for which the node remembers the encrypted datagrams that it has received, to reject repeated ones. Beyond it, the node forgets the sender that has been silent longest. A sender that restarts counts as a new one, so use at least twice the size of the largest cluster."),
		number("udp.unknown_source_rate", "datagrams per second", 1, udp.MaxUnknownSourceRate, udp.DefaultUnknownSourceRate,
			func(s *Settings) *int { return &s.UDP.UnknownSourceRate },
			"The rate limit for datagrams from addresses without a known member. It applies to each /24 or /64 network. The limit for all networks together is 16 times as high."),
		size("udp.max_datagram_bytes", udp.MinMaxDatagramBytes, udp.MaxMaxDatagramBytes, udp.DefaultMaxDatagramBytes,
			func(s *Settings) *int { return &s.UDP.MaxDatagramBytes },
			"The largest envelope that the node sends, without framing. Each envelope is one datagram and is never fragmented."),
		size("udp.receive_max_bytes", udp.MinMaxDatagramBytes, udp.MaxReceiveMaxBytes, udp.DefaultReceiveMaxBytes,
			func(s *Settings) *int { return &s.UDP.ReceiveMaxBytes },
			"The largest envelope that the node accepts, at least `max_datagram_bytes`. Larger ones are dropped and counted."),
		number("udp.send_queue", "datagrams", 1, udp.MaxSendQueue, udp.DefaultSendQueue,
			func(s *Settings) *int { return &s.UDP.SendQueue },
			"The number of datagrams that can wait to be sent. If the queue is full, sending fails and the protocol tries again later."),
		size("udp.read_buffer_bytes", udp.MinBufferBytes, udp.MaxBufferBytes, udp.DefaultBufferBytes,
			func(s *Settings) *int { return &s.UDP.ReadBufferBytes },
			"The size of the socket's receive buffer. If the system grants less, the node logs a warning."),
		size("udp.write_buffer_bytes", udp.MinBufferBytes, udp.MaxBufferBytes, udp.DefaultBufferBytes,
			func(s *Settings) *int { return &s.UDP.WriteBufferBytes },
			"The size of the socket's send buffer. If the system grants less, the node logs a warning."),
		inboxSlots("udp", func(s *Settings) *int { return &s.UDP.InboxSlots }),
	}
	return append(rows, filter("udp", func(s *Settings) *transport.Filter { return &s.UDP.Filter })...)
}

func quicSettings() []setting {
	rows := []setting{
		listen("quic", func(s *Settings) *netip.AddrPort { return &s.QUIC.Listen },
			"The address of the node's UDP socket, which serves incoming and outgoing connections. `[::]:7946` stands for all addresses of the host, IPv4 and IPv6, and 0.0.0.0:7946 for its IPv4 addresses. With port 0 the system chooses the port.").required(),
		advertise("quic"),
		file("quic.cert_file", func(s *Settings) *string { return &s.QUIC.CertFile },
			"The node's certificate for mutual TLS (mTLS), followed by any intermediate certificates, PEM. `{node_id}` stands for the node ID.").required(),
		file("quic.key_file", func(s *Settings) *string { return &s.QUIC.KeyFile },
			"The private key of the certificate, PEM. `{node_id}` stands for the node ID.").required(),
		file("quic.ca_file", func(s *Settings) *string { return &s.QUIC.CAFile },
			"The certificates of the authorities that may issue the certificates of peers, PEM.").required(),
		duration("quic.reload_interval", quic.MinReloadInterval, quic.MaxReloadInterval, quic.DefaultReloadInterval,
			func(s *Settings) *time.Duration { return &s.QUIC.ReloadInterval },
			"The time between two checks of the three files for changes."),
		boolean("quic.post_quantum", func(s *Settings) *bool { return &s.QUIC.PostQuantum },
			"Enables the hybrid key exchange X25519MLKEM768. A handshake then costs 25 % more CPU and one more packet."),
		number("quic.handshake_rate", "handshakes per second", 1, quic.MaxHandshakeRate, quic.DefaultHandshakeRate,
			func(s *Settings) *int { return &s.QUIC.HandshakeRate },
			"The rate of incoming handshakes that start at once. Above it, a client must first prove that it receives packets at its address."),
		size("quic.max_datagram_bytes", quic.MinMaxDatagramBytes, quic.MaxMaxDatagramBytes, quic.DefaultMaxDatagramBytes,
			func(s *Settings) *int { return &s.QUIC.MaxDatagramBytes },
			"The largest envelope that the node sends as one datagram, which is never retransmitted. A larger envelope uses a stream."),
		size("quic.max_envelope_bytes", quic.MinMaxDatagramBytes, quic.MaxMaxEnvelopeBytes, quic.DefaultMaxEnvelopeBytes,
			func(s *Settings) *int { return &s.QUIC.MaxEnvelopeBytes },
			"The largest envelope that the node sends and accepts, at least `max_datagram_bytes`."),
		inboxSlots("quic", func(s *Settings) *int { return &s.QUIC.InboxSlots }),

		number("quic.queue_envelopes", "envelopes", 1, quic.MaxQueueEnvelopes, quic.DefaultQueueEnvelopes,
			func(s *Settings) *int { return &s.QUIC.QueueEnvelopes },
			"The number of envelopes that can wait for one peer, while the node connects to it or while it is slow."),
		size("quic.queue_bytes", quic.MinQueueBytes, quic.MaxQueueBytes, quic.DefaultQueueBytes,
			func(s *Settings) *int { return &s.QUIC.QueueBytes },
			"The size of the envelopes that can wait for one peer. An empty queue accepts an envelope of any size."),
		duration("quic.queue_expiry", quic.MinQueueExpiry, quic.MaxQueueExpiry, quic.DefaultQueueExpiry,
			func(s *Settings) *time.Duration { return &s.QUIC.QueueExpiry },
			"The time after which a waiting envelope is discarded, because old gossip is useless."),
		size("quic.stream_bytes", quic.MinMaxDatagramBytes, quic.MaxStreamBytes, quic.DefaultStreamBytes,
			func(s *Settings) *int { return &s.QUIC.StreamBytes },
			"The memory limit for partly received streams of all peers, at least `max_envelope_bytes`."),
		duration("quic.stream_timeout", quic.MinStreamTimeout, quic.MaxStreamTimeout, quic.DefaultStreamTimeout,
			func(s *Settings) *time.Duration { return &s.QUIC.StreamTimeout },
			"The longest time to send or receive one envelope on a stream."),

		number("quic.max_connections", "connections", quic.MinMaxConnections, quic.MaxMaxConnections, quic.DefaultMaxConnections,
			func(s *Settings) *int { return &s.QUIC.MaxConnections },
			"The largest number of open connections. A node needs about ten all the time. A seed, and a node that waits until all members agree, has one to each member for a while."),
		number("quic.max_dials_in_flight", "handshakes", 1, quic.MaxMaxDialsInFlight, quic.DefaultMaxDialsInFlight,
			func(s *Settings) *int { return &s.QUIC.MaxDialsInFlight },
			"The largest number of outgoing handshakes at the same time. Further ones wait. While handshakes are slow, the node uses a lower limit."),
		duration("quic.dial_timeout", quic.MinDialTimeout, quic.MaxDialTimeout, quic.DefaultDialTimeout,
			func(s *Settings) *time.Duration { return &s.QUIC.DialTimeout },
			"The longest duration of a handshake."),
		duration("quic.backoff_min", quic.MinBackoff, quic.MaxBackoff, quic.DefaultBackoffMin,
			func(s *Settings) *time.Duration { return &s.QUIC.BackoffMin },
			"The time between a failed handshake with a peer and the next attempt. It doubles after each further failure."),
		duration("quic.backoff_max", quic.MinBackoff, quic.MaxBackoff, quic.DefaultBackoffMax,
			func(s *Settings) *time.Duration { return &s.QUIC.BackoffMax },
			"The upper limit of that time, at least `backoff_min`.").
			withDefault("5s, or `backoff_min` if that is longer"),
		duration("quic.idle_timeout", quic.MinIdleTimeout, quic.MaxIdleTimeout, quic.DefaultIdleTimeout,
			func(s *Settings) *time.Duration { return &s.QUIC.IdleTimeout },
			"The time without a received packet after which a connection is closed. Use at least 60 probe intervals to avoid repeated handshakes.").
			withDefault("4s for each open connection, within 3m to 2h"),
		duration("quic.keep_alive", quic.MinKeepAlive, quic.MaxIdleTimeout/2, 0,
			func(s *Settings) *time.Duration { return &s.QUIC.KeepAlive },
			"The idle time after which a connection sends a packet, for firewalls that drop idle connections. It is at most half of `idle_timeout`, or 90s if that is not set.").withDefault("disabled"),
	}
	return append(rows, filter("quic", func(s *Settings) *transport.Filter { return &s.QUIC.Filter })...)
}

func memorySettings() []setting {
	rows := []setting{
		address("memory.address", false, func(s *Settings) *netip.AddrPort { return &s.Memory.Node.Address },
			"The node's address in the simulated network.").withDefault("the next free address of 10.0.0.0/8"),
		duration("memory.interval", 100*time.Microsecond, time.Second, time.Millisecond,
			func(s *Settings) *time.Duration { return &s.Memory.Interval },
			"The time between two deliveries of the simulated network."),
		number("memory.seed", "", 0, 1<<62, 1,
			func(s *Settings) *uint64 { return &s.Memory.Network.Seed },
			"The seed of the random numbers that determine loss, duplication and delay."),
		duration("memory.latency", 0, time.Minute, 0,
			func(s *Settings) *time.Duration { return &s.Memory.Network.Link.Latency },
			"The shortest travel time of an envelope."),
		duration("memory.spread", 0, time.Minute, 0,
			func(s *Settings) *time.Duration { return &s.Memory.Network.Link.Spread },
			"The jitter: a random additional travel time of up to this value. It reorders envelopes."),
		fraction("memory.loss", func(s *Settings) *float64 { return &s.Memory.Network.Link.Loss },
			"The fraction of envelopes that are lost."),
		fraction("memory.duplicate", func(s *Settings) *float64 { return &s.Memory.Network.Link.Duplicate },
			"The fraction of envelopes that arrive twice."),
		boolean("memory.report_unreachable", func(s *Settings) *bool { return &s.Memory.Network.ReportUnreachable },
			"Simulates the ICMP errors with which a running host answers datagrams to a closed port."),
		size("memory.datagram_budget", 512, 65_000, memory.DefaultDatagramBudget,
			func(s *Settings) *int { return &s.Memory.Network.DatagramBudget },
			"The largest envelope that travels as one datagram."),
		size("memory.max_envelope_bytes", 512, memory.LimitEnvelopeBytes, memory.DefaultMaxEnvelopeBytes,
			func(s *Settings) *int { return &s.Memory.Network.MaxEnvelopeBytes },
			"The largest envelope that the node sends and accepts, at least `datagram_budget`."),
		number("memory.queue_envelopes", "envelopes", 1, memory.MaxQueueEnvelopes, memory.DefaultQueueEnvelopes,
			func(s *Settings) *int { return &s.Memory.Network.QueueEnvelopes },
			"The number of envelopes of one node that can be in transit."),
		inboxSlots("memory", func(s *Settings) *int { return &s.Memory.Node.InboxSlots }),
	}
	return append(rows, filter("memory", func(s *Settings) *transport.Filter { return &s.Memory.Node.Filter })...)
}
