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
var transportNames = []string{"udp", "quic", "tcp", "memory"}

// additionalTransportNames are the values of the setting additional_transports.
var additionalTransportNames = []string{"udp", "quic", "tcp"}

// advertise is the address at which other nodes reach the node by one
// transport.
func advertise(section string) setting {
	var parsed netip.AddrPort
	row := address(section+".advertise", true, func(*Settings) *netip.AddrPort { return &parsed },
		"Overrides `advertise` for this transport. Port 0 means the bound port.").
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
		"Capacity of the receive queue. When it is full, envelopes are dropped and counted.")
}

// filter returns the settings allow and deny, which every transport has.
func filter(section string, field func(*Settings) *transport.Filter) []setting {
	return []setting{
		list(section+".allow", "list of prefixes", parsePrefix, func(s *Settings) *[]netip.Prefix { return &field(s).Allow },
			"Addresses that the node may communicate with. An empty list allows everything not in `deny`."),
		list(section+".deny", "list of prefixes", parsePrefix, func(s *Settings) *[]netip.Prefix { return &field(s).Deny },
			"Addresses that the node never communicates with. Takes precedence over `allow`."),
	}
}

func udpSettings() []setting {
	rows := []setting{
		listen("udp", func(s *Settings) *netip.AddrPort { return &s.UDP.Listen },
			"Address to bind (agent flag: `-listen`). Use `[::]:7946` for all IPv4 and IPv6 addresses, or `0.0.0.0:7946` for "+
				"IPv4 only. The node can reach only peers in the address families it listens on. Port 0 picks a free port.").
			withDefault("`[::]:7946` with `key_file` or `insecure`, else 127.0.0.1:7946. An additional transport has no default"),
		advertise("udp"),
		file("udp.key_file", func(s *Settings) *string { return &s.UDP.KeyFile },
			"File of shared keys, one per line in base64, as created by `hearsay keygen`. The first key encrypts, and any key "+
				"can decrypt. Reloaded when it changes. Agent flag: `-key`.").
			withDefault("none. Required unless `insecure` is true or `listen` is a loopback address"),
		duration("udp.reload_interval", udp.MinReloadInterval, udp.MaxReloadInterval, udp.DefaultReloadInterval,
			func(s *Settings) *time.Duration { return &s.UDP.ReloadInterval },
			"How often to check `key_file` for changes."),
		boolean("udp.insecure", func(s *Settings) *bool { return &s.UDP.Insecure },
			"Runs without encryption or authentication, so any host that can reach the port can join. Agent flag: `-insecure`.").
			withDefault("true if there is no `key_file` and `listen` is a loopback address, else false"),
		choice("udp.plaintext", []string{string(udp.PlaintextSend), string(udp.PlaintextAccept), string(udp.PlaintextRefuse)},
			func(s *Settings) *udp.Plaintext { return &s.UDP.Plaintext },
			"How a node with keys treats plaintext while you [encrypt a running cluster](../operate/switch-transport.md). `send`"+
				" sends plaintext and `accept` sends encrypted datagrams; both accept either kind, so any host that can reach the "+
				"port can join. `refuse` sends and accepts only encrypted datagrams.").
			withDefault("refuse"),
		number("udp.senders", "senders", udp.MinSenders, udp.MaxSenders, udp.DefaultSenders,
			func(s *Settings) *int { return &s.UDP.Senders },
			"Number of senders tracked for replay protection; the least recently heard is evicted first. A restarted sender "+
				"counts as a new one, so allow at least twice the maximum cluster size."),
		number("udp.unknown_source_rate", "datagrams per second", 1, udp.MaxUnknownSourceRate, udp.DefaultUnknownSourceRate,
			func(s *Settings) *int { return &s.UDP.UnknownSourceRate },
			"Rate limit for datagrams from unknown addresses, per /24 or /64 network. The overall limit is 16 times this value."),
		size("udp.max_datagram_bytes", udp.MinMaxDatagramBytes, udp.MaxMaxDatagramBytes, udp.DefaultMaxDatagramBytes,
			func(s *Settings) *int { return &s.UDP.MaxDatagramBytes },
			"Maximum size of an outgoing envelope, excluding framing. Each envelope is sent as one unfragmented datagram."),
		size("udp.receive_max_bytes", udp.MinMaxDatagramBytes, udp.MaxReceiveMaxBytes, udp.DefaultReceiveMaxBytes,
			func(s *Settings) *int { return &s.UDP.ReceiveMaxBytes },
			"Maximum size of an incoming envelope; larger ones are dropped and counted. Must be at least `max_datagram_bytes`."),
		number("udp.send_queue", "datagrams", 1, udp.MaxSendQueue, udp.DefaultSendQueue,
			func(s *Settings) *int { return &s.UDP.SendQueue },
			"Capacity of the send queue. When it is full, sends fail and the protocol retries later."),
		size("udp.read_buffer_bytes", udp.MinBufferBytes, udp.MaxBufferBytes, udp.DefaultBufferBytes,
			func(s *Settings) *int { return &s.UDP.ReadBufferBytes },
			"Socket receive buffer size. The node logs a warning if the system grants less."),
		size("udp.write_buffer_bytes", udp.MinBufferBytes, udp.MaxBufferBytes, udp.DefaultBufferBytes,
			func(s *Settings) *int { return &s.UDP.WriteBufferBytes },
			"Socket send buffer size. The node logs a warning if the system grants less."),
		inboxSlots("udp", func(s *Settings) *int { return &s.UDP.InboxSlots }),
	}
	return append(rows, filter("udp", func(s *Settings) *transport.Filter { return &s.UDP.Filter })...)
}

func quicSettings() []setting {
	rows := []setting{
		listen("quic", func(s *Settings) *netip.AddrPort { return &s.QUIC.Listen },
			"The UDP address to bind for incoming and outgoing connections. Use `[::]:7946` for all IPv4 and IPv6 addresses, or "+
				"`0.0.0.0:7946` for IPv4 only. Port 0 picks a free port.").required(),
		advertise("quic"),
		certFile("quic", func(s *Settings) *string { return &s.QUIC.CertFile }).required(),
		keyFile("quic", func(s *Settings) *string { return &s.QUIC.KeyFile }).required(),
		caFile("quic", func(s *Settings) *string { return &s.QUIC.CAFile }).required(),
		reloadInterval("quic", func(s *Settings) *time.Duration { return &s.QUIC.ReloadInterval }),
		postQuantum("quic", func(s *Settings) *bool { return &s.QUIC.PostQuantum }),
		number("quic.handshake_rate", "handshakes per second", 1, quic.MaxHandshakeRate, quic.DefaultHandshakeRate,
			func(s *Settings) *int { return &s.QUIC.HandshakeRate },
			"Rate of incoming handshakes above which clients must first validate their address."),
		size("quic.max_datagram_bytes", quic.MinMaxDatagramBytes, quic.MaxMaxDatagramBytes, quic.DefaultMaxDatagramBytes,
			func(s *Settings) *int { return &s.QUIC.MaxDatagramBytes },
			"Maximum size of an envelope sent as an unreliable datagram. Larger envelopes use a stream."),
		size("quic.max_envelope_bytes", quic.MinMaxDatagramBytes, quic.MaxMaxEnvelopeBytes, quic.DefaultMaxEnvelopeBytes,
			func(s *Settings) *int { return &s.QUIC.MaxEnvelopeBytes },
			"Maximum size of an envelope, sent or received. Must be at least `max_datagram_bytes`."),
		inboxSlots("quic", func(s *Settings) *int { return &s.QUIC.InboxSlots }),

		number("quic.queue_envelopes", "envelopes", 1, quic.MaxQueueEnvelopes, quic.DefaultQueueEnvelopes,
			func(s *Settings) *int { return &s.QUIC.QueueEnvelopes },
			"Capacity of each peer's send queue, which fills while connecting or when the peer is slow."),
		size("quic.queue_bytes", quic.MinQueueBytes, quic.MaxQueueBytes, quic.DefaultQueueBytes,
			func(s *Settings) *int { return &s.QUIC.QueueBytes },
			"Size limit of each peer's send queue. An empty queue accepts an envelope of any size."),
		duration("quic.queue_expiry", quic.MinQueueExpiry, quic.MaxQueueExpiry, quic.DefaultQueueExpiry,
			func(s *Settings) *time.Duration { return &s.QUIC.QueueExpiry },
			"Time after which a queued envelope is discarded as out of date."),
		size("quic.stream_bytes", quic.MinMaxDatagramBytes, quic.MaxStreamBytes, quic.DefaultStreamBytes,
			func(s *Settings) *int { return &s.QUIC.StreamBytes },
			"Memory limit for partially received streams, across all peers. Must be at least `max_envelope_bytes`."),
		duration("quic.stream_timeout", quic.MinStreamTimeout, quic.MaxStreamTimeout, quic.DefaultStreamTimeout,
			func(s *Settings) *time.Duration { return &s.QUIC.StreamTimeout },
			"Time limit for sending or receiving one envelope on a stream."),

		maxConnections("quic", func(s *Settings) *int { return &s.QUIC.MaxConnections }),
		number("quic.max_dials_in_flight", "handshakes", 1, quic.MaxMaxDialsInFlight, quic.DefaultMaxDialsInFlight,
			func(s *Settings) *int { return &s.QUIC.MaxDialsInFlight },
			"Maximum number of concurrent outgoing handshakes; others wait. The node lowers the limit while handshakes are slow."),
		dialTimeout("quic", func(s *Settings) *time.Duration { return &s.QUIC.DialTimeout }),
		duration("quic.backoff_min", quic.MinBackoff, quic.MaxBackoff, quic.DefaultBackoffMin,
			func(s *Settings) *time.Duration { return &s.QUIC.BackoffMin },
			"Delay before retrying a failed handshake. It doubles with each further failure."),
		duration("quic.backoff_max", quic.MinBackoff, quic.MaxBackoff, quic.DefaultBackoffMax,
			func(s *Settings) *time.Duration { return &s.QUIC.BackoffMax },
			"Maximum delay between handshake retries. Must be at least `backoff_min`.").
			withDefault("5s, or `backoff_min` if that is longer"),
		idleTimeout("quic", func(s *Settings) *time.Duration { return &s.QUIC.IdleTimeout }).
			withDefault("4s for each open connection, within 3m to 2h"),
		duration("quic.keep_alive", quic.MinKeepAlive, quic.MaxIdleTimeout/2, 0,
			func(s *Settings) *time.Duration { return &s.QUIC.KeepAlive },
			"Interval between keep-alive packets, for firewalls that drop idle connections. Must not exceed half of "+
				"`idle_timeout`, or 90s if that is unset.").withDefault("disabled"),
	}
	return append(rows, filter("quic", func(s *Settings) *transport.Filter { return &s.QUIC.Filter })...)
}

func tcpSettings() []setting {
	const needed = "none. Required unless `insecure` is true"
	rows := []setting{
		listen("tcp", func(s *Settings) *netip.AddrPort { return &s.TCP.Listen },
			"The TCP address to bind. It may have the port number of UDP or QUIC. Port 0 picks a free port.").withDefault("`[::]:7946`"),
		advertise("tcp"),
		certFile("tcp", func(s *Settings) *string { return &s.TCP.CertFile }).withDefault(needed),
		keyFile("tcp", func(s *Settings) *string { return &s.TCP.KeyFile }).withDefault(needed),
		caFile("tcp", func(s *Settings) *string { return &s.TCP.CAFile }).withDefault(needed),
		boolean("tcp.insecure", func(s *Settings) *bool { return &s.TCP.Insecure },
			"Runs without encryption or authentication, so any host that can reach the port can join. Meant for a "+
				"[service mesh](../operate/proxies.md) that provides both."),
		reloadInterval("tcp", func(s *Settings) *time.Duration { return &s.TCP.ReloadInterval }),
		postQuantum("tcp", func(s *Settings) *bool { return &s.TCP.PostQuantum }),
		inboxSlots("tcp", func(s *Settings) *int { return &s.TCP.InboxSlots }),
		maxConnections("tcp", func(s *Settings) *int { return &s.TCP.MaxConnections }).
			withDefault(fmt.Sprint(quic.DefaultMaxConnections, ", or an eighth of the limit of open files if that is less")),
		dialTimeout("tcp", func(s *Settings) *time.Duration { return &s.TCP.DialTimeout }),
		idleTimeout("tcp", func(s *Settings) *time.Duration { return &s.TCP.IdleTimeout }),
	}
	return append(rows, filter("tcp", func(s *Settings) *transport.Filter { return &s.TCP.Filter })...)
}

func memorySettings() []setting {
	rows := []setting{
		address("memory.address", false, func(s *Settings) *netip.AddrPort { return &s.Memory.Node.Address },
			"The node's address in the simulated network.").withDefault("the next free address of 10.0.0.0/8"),
		duration("memory.interval", 100*time.Microsecond, time.Second, time.Millisecond,
			func(s *Settings) *time.Duration { return &s.Memory.Interval },
			"How often the simulated network delivers envelopes."),
		number("memory.seed", "", 0, 1<<62, 1,
			func(s *Settings) *uint64 { return &s.Memory.Network.Seed },
			"Random seed for loss, duplication and delay."),
		duration("memory.latency", 0, time.Minute, 0,
			func(s *Settings) *time.Duration { return &s.Memory.Network.Link.Latency },
			"Minimum one-way latency."),
		duration("memory.spread", 0, time.Minute, 0,
			func(s *Settings) *time.Duration { return &s.Memory.Network.Link.Spread },
			"Maximum random delay added to `latency`. This jitter reorders envelopes."),
		fraction("memory.loss", func(s *Settings) *float64 { return &s.Memory.Network.Link.Loss },
			"The fraction of envelopes that are lost."),
		fraction("memory.duplicate", func(s *Settings) *float64 { return &s.Memory.Network.Link.Duplicate },
			"The fraction of envelopes that arrive twice."),
		boolean("memory.report_unreachable", func(s *Settings) *bool { return &s.Memory.Network.ReportUnreachable },
			"Simulates ICMP port-unreachable errors for datagrams sent to a closed port."),
		size("memory.datagram_budget", 512, 65_000, memory.DefaultDatagramBudget,
			func(s *Settings) *int { return &s.Memory.Network.DatagramBudget },
			"Maximum size of an envelope sent as one datagram."),
		size("memory.max_envelope_bytes", 512, memory.LimitEnvelopeBytes, memory.DefaultMaxEnvelopeBytes,
			func(s *Settings) *int { return &s.Memory.Network.MaxEnvelopeBytes },
			"Maximum size of an envelope, sent or received. Must be at least `datagram_budget`."),
		number("memory.queue_envelopes", "envelopes", 1, memory.MaxQueueEnvelopes, memory.DefaultQueueEnvelopes,
			func(s *Settings) *int { return &s.Memory.Network.QueueEnvelopes },
			"Maximum number of envelopes in transit per node."),
		inboxSlots("memory", func(s *Settings) *int { return &s.Memory.Node.InboxSlots }),
	}
	return append(rows, filter("memory", func(s *Settings) *transport.Filter { return &s.Memory.Node.Filter })...)
}
