package config

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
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
func advertise(section string) Setting {
	var parsed netip.AddrPort
	row := address(section+".advertise", true, &parsed,
		"Overrides `advertise` for this transport. Port 0 means the bound port.").
		WithDefault("the address in `advertise`. Its port applies to `transport` only; additional transports advertise their bound port")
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
func inboxSlots(section string, field *int) Setting {
	return Number(section+".inbox_slots", "envelopes", 1, bounds.MaxInboxSlots, transport.DefaultInboxSlots, field,
		"Capacity of the receive queue. When it is full, envelopes are dropped and counted.")
}

// filter returns the settings allow and deny, which every transport has.
func filter(section string, field *transport.Filter) []Setting {
	return []Setting{
		List(section+".allow", "list of prefixes", ParsePrefix, &field.Allow,
			"Addresses that the node may communicate with. An empty list allows everything not in `deny`."),
		List(section+".deny", "list of prefixes", ParsePrefix, &field.Deny,
			"Addresses that the node never communicates with. Takes precedence over `allow`."),
	}
}

func udpSettings(s *Settings) []Setting {
	rows := []Setting{
		listen("udp.listen", &s.UDP.Listen, "Overrides `listen` for this transport.").WithDefault("`listen`"),
		advertise("udp"),
		File("udp.key_file", &s.UDP.KeyFile,
			"File of shared keys, one per line in base64, as created by `hearsay keygen`. The first key encrypts, and any key "+
				"can decrypt. Reloaded when it changes. Agent flag: `-key`.").
			WithDefault("none. Required for UDP, except on loopback or with `udp.insecure`"),
		Duration("udp.reload_interval", bounds.MinReloadInterval, bounds.MaxReloadInterval, udp.DefaultReloadInterval,
			&s.UDP.ReloadInterval,
			"How often to check `key_file` for changes."),
		Boolean("udp.insecure", &s.UDP.Insecure,
			"Runs without encryption or authentication, so any host that can reach the port can join. Agent flag: `-insecure`."),
		Choice("udp.plaintext", []string{string(udp.PlaintextSend), string(udp.PlaintextAccept), string(udp.PlaintextRefuse)},
			&s.UDP.Plaintext,
			"How a node with keys treats plaintext while you [encrypt a running cluster](../operate/networks.md). `send`"+
				" sends plaintext and `accept` sends encrypted datagrams; both accept either kind, so any host that can reach the "+
				"port can join. `refuse` sends and accepts only encrypted datagrams.").
			WithDefault("refuse"),
		Number("udp.senders", "senders", bounds.MinUDPSenders, bounds.MaxUDPSenders, udp.DefaultSenders,
			&s.UDP.Senders,
			"Number of senders tracked for replay protection. Allow at least twice the size of the cluster."),
		Number("udp.unknown_source_rate", "datagrams per second", 1, bounds.MaxUDPUnknownSourceRate, udp.DefaultUnknownSourceRate,
			&s.UDP.UnknownSourceRate,
			"Rate limit for datagrams from unknown addresses, per /24 or /64 network. The overall limit is 16 times this value."),
		Size("udp.max_datagram_bytes", udp.MinMaxDatagramBytes, bounds.MaxUDPDatagramBytes, udp.DefaultMaxDatagramBytes,
			&s.UDP.MaxDatagramBytes,
			"Maximum size of an outgoing envelope, excluding framing. Each envelope is sent as one unfragmented datagram."),
		Size("udp.jumbo_bytes", 0, bounds.MaxUDPJumboBytes, 0,
			&s.UDP.JumboBytes,
			"Maximum size of an envelope of a large call on a network with jumbo frames: 100 less than the MTU, and at least twice "+
				"`max_datagram_bytes`. It also raises `receive_max_bytes`. 0 turns jumbo frames off."),
		Size("udp.receive_max_bytes", udp.MinMaxDatagramBytes, bounds.MaxUDPReceiveBytes, udp.DefaultReceiveMaxBytes,
			&s.UDP.ReceiveMaxBytes,
			"Maximum size of an incoming envelope; larger ones are dropped and counted. Must be at least `max_datagram_bytes`."),
		Number("udp.send_queue", "datagrams", 1, bounds.MaxUDPSendQueue, udp.DefaultSendQueue,
			&s.UDP.SendQueue,
			"Capacity of the send queue. When it is full, sends fail and the protocol retries later."),
		Size("udp.read_buffer_bytes", bounds.MinUDPBufferBytes, bounds.MaxUDPBufferBytes, udp.DefaultBufferBytes,
			&s.UDP.ReadBufferBytes,
			"Socket receive buffer size. The node logs a warning if the system grants less."),
		Size("udp.write_buffer_bytes", bounds.MinUDPBufferBytes, bounds.MaxUDPBufferBytes, udp.DefaultBufferBytes,
			&s.UDP.WriteBufferBytes,
			"Socket send buffer size. The node logs a warning if the system grants less."),
		inboxSlots("udp", &s.UDP.InboxSlots),
	}
	return append(rows, filter("udp", &s.UDP.Filter)...)
}

func quicSettings(s *Settings) []Setting {
	const needed = "none. Required here or in `tls`"
	rows := []Setting{
		listen("quic.listen", &s.QUIC.Listen,
			"Overrides `listen` for this transport. A node with both UDP and QUIC needs a port for each.").WithDefault("`listen`"),
		advertise("quic"),
		certFile("quic", &s.QUIC.CertFile).WithDefault(needed),
		keyFile("quic", &s.QUIC.KeyFile).WithDefault(needed),
		caFile("quic", &s.QUIC.CAFile).WithDefault(needed),
		crlFile("quic", &s.QUIC.CRLFile),
		reloadInterval("quic", &s.QUIC.ReloadInterval),
		postQuantum("quic", &s.QUIC.PostQuantum),
		Number("quic.handshake_rate", "handshakes per second", 1, bounds.MaxQUICHandshakeRate, quic.DefaultHandshakeRate,
			&s.QUIC.HandshakeRate,
			"Rate of incoming handshakes above which clients must first validate their address."),
		Size("quic.max_datagram_bytes", bounds.MinQUICDatagramBytes, bounds.MaxQUICDatagramBytes, quic.DefaultMaxDatagramBytes,
			&s.QUIC.MaxDatagramBytes,
			"Maximum size of an envelope sent as an unreliable datagram. Larger envelopes use a stream."),
		Size("quic.max_envelope_bytes", bounds.MinQUICDatagramBytes, bounds.MaxQUICEnvelopeBytes, quic.DefaultMaxEnvelopeBytes,
			&s.QUIC.MaxEnvelopeBytes,
			"Maximum size of an envelope, sent or received. Must be at least `max_datagram_bytes`."),
		inboxSlots("quic", &s.QUIC.InboxSlots),

		Number("quic.queue_envelopes", "envelopes", 1, bounds.MaxQUICQueueEnvelopes, quic.DefaultQueueEnvelopes,
			&s.QUIC.QueueEnvelopes,
			"Capacity of each peer's send queue, which fills while connecting or when the peer is slow."),
		Size("quic.queue_bytes", bounds.MinQUICQueueBytes, bounds.MaxQUICQueueBytes, quic.DefaultQueueBytes,
			&s.QUIC.QueueBytes,
			"Size limit of each peer's send queue. An empty queue accepts an envelope of any size."),
		Duration("quic.queue_expiry", bounds.MinQUICQueueExpiry, bounds.MaxQUICQueueExpiry, quic.DefaultQueueExpiry,
			&s.QUIC.QueueExpiry,
			"Time after which a queued envelope is discarded as out of date."),
		Size("quic.stream_bytes", bounds.MinQUICDatagramBytes, bounds.MaxQUICStreamBytes, quic.DefaultStreamBytes,
			&s.QUIC.StreamBytes,
			"Memory limit for partially received streams, across all peers. Receive windows may grow by four times as much. "+
				"Must be at least `max_envelope_bytes`."),
		Duration("quic.stream_timeout", bounds.MinQUICStreamTimeout, bounds.MaxQUICStreamTimeout, quic.DefaultStreamTimeout,
			&s.QUIC.StreamTimeout,
			"Time limit for sending or receiving one envelope on a stream."),

		maxConnections("quic", &s.QUIC.MaxConnections),
		Number("quic.max_dials_in_flight", "handshakes", 1, bounds.MaxQUICDialsInFlight, quic.DefaultMaxDialsInFlight,
			&s.QUIC.MaxDialsInFlight,
			"Maximum number of concurrent outgoing handshakes; others wait. The node lowers the limit while handshakes are slow."),
		dialTimeout("quic", &s.QUIC.DialTimeout),
		Duration("quic.backoff_min", bounds.MinQUICBackoff, bounds.MaxQUICBackoff, quic.DefaultBackoffMin,
			&s.QUIC.BackoffMin,
			"Delay before retrying a failed handshake. It doubles with each further failure."),
		Duration("quic.backoff_max", bounds.MinQUICBackoff, bounds.MaxQUICBackoff, quic.DefaultBackoffMax,
			&s.QUIC.BackoffMax,
			"Maximum delay between handshake retries. Must be at least `backoff_min`.").
			WithDefault("5s, or `backoff_min` if that is longer"),
		idleTimeout("quic", &s.QUIC.IdleTimeout).
			WithDefault("4s for each open connection, within 3m to 2h"),
		Duration("quic.keep_alive", bounds.MinQUICKeepAlive, bounds.MaxIdleTimeout/2, 0,
			&s.QUIC.KeepAlive,
			"Interval between keep-alive packets, for firewalls that drop idle connections. Must not exceed half of "+
				"`idle_timeout`, or 90s if that is unset.").WithDefault("disabled"),
	}
	return append(rows, filter("quic", &s.QUIC.Filter)...)
}

func tcpSettings(s *Settings) []Setting {
	const needed = "none. Required here or in `tls`, unless `insecure` is true"
	rows := []Setting{
		listen("tcp.listen", &s.TCP.Listen,
			"Overrides `listen` for this transport. It may have the port number of UDP or QUIC.").WithDefault("`listen`"),
		advertise("tcp"),
		certFile("tcp", &s.TCP.CertFile).WithDefault(needed),
		keyFile("tcp", &s.TCP.KeyFile).WithDefault(needed),
		caFile("tcp", &s.TCP.CAFile).WithDefault(needed),
		Boolean("tcp.insecure", &s.TCP.Insecure,
			"Runs without encryption or authentication, so any host that can reach the port can join. Meant for a "+
				"[service mesh](../operate/networks.md) that provides both."),
		crlFile("tcp", &s.TCP.CRLFile),
		reloadInterval("tcp", &s.TCP.ReloadInterval),
		postQuantum("tcp", &s.TCP.PostQuantum),
		inboxSlots("tcp", &s.TCP.InboxSlots),
		maxConnections("tcp", &s.TCP.MaxConnections).
			WithDefault(fmt.Sprint(quic.DefaultMaxConnections, ", or an eighth of the limit of open files if that is less")),
		dialTimeout("tcp", &s.TCP.DialTimeout),
		idleTimeout("tcp", &s.TCP.IdleTimeout),
	}
	return append(rows, filter("tcp", &s.TCP.Filter)...)
}

func memorySettings(s *Settings) []Setting {
	rows := []Setting{
		address("memory.address", false, &s.Memory.Node.Address,
			"The node's address in the simulated network.").WithDefault("the next free address of 10.0.0.0/8"),
		Duration("memory.interval", 100*time.Microsecond, time.Second, time.Millisecond,
			&s.Memory.Interval,
			"How often the simulated network delivers envelopes."),
		Number("memory.seed", "", 0, 1<<62, 1,
			&s.Memory.Network.Seed,
			"Random seed for loss, duplication and delay."),
		Duration("memory.latency", 0, time.Minute, 0,
			&s.Memory.Network.Link.Latency,
			"Minimum one-way latency."),
		Duration("memory.spread", 0, time.Minute, 0,
			&s.Memory.Network.Link.Spread,
			"Maximum random delay added to `latency`. This jitter reorders envelopes."),
		Fraction("memory.loss", &s.Memory.Network.Link.Loss,
			"The fraction of envelopes that are lost."),
		Fraction("memory.duplicate", &s.Memory.Network.Link.Duplicate,
			"The fraction of envelopes that arrive twice."),
		Boolean("memory.report_unreachable", &s.Memory.Network.ReportUnreachable,
			"Simulates ICMP port-unreachable errors for datagrams sent to a closed port."),
		Size("memory.datagram_budget", 512, 65_000, memory.DefaultDatagramBudget,
			&s.Memory.Network.DatagramBudget,
			"Maximum size of an envelope sent as one datagram."),
		Size("memory.max_envelope_bytes", 512, bounds.MaxMemoryEnvelopeBytes, memory.DefaultMaxEnvelopeBytes,
			&s.Memory.Network.MaxEnvelopeBytes,
			"Maximum size of an envelope, sent or received. Must be at least `datagram_budget`."),
		Number("memory.queue_envelopes", "envelopes", 1, bounds.MaxMemoryQueueEnvelopes, memory.DefaultQueueEnvelopes,
			&s.Memory.Network.QueueEnvelopes,
			"Maximum number of envelopes in transit per node."),
		inboxSlots("memory", &s.Memory.Node.InboxSlots),
	}
	return append(rows, filter("memory", &s.Memory.Node.Filter)...)
}
