package config

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/membership"
)

// table returns all settings in the order of the documentation. The reader, the
// documentation and the tests use it.
func table(s *Settings) []Setting {
	return slices.Concat(nodeSettings(s), stateSettings(s), protocolSettings(s),
		udpSettings(s), quicSettings(s), tcpSettings(s), tlsSettings(s), memorySettings(s), s.agent)
}

// nodeSettings are the identity of the node, and how it finds and joins the
// cluster.
func nodeSettings(s *Settings) []Setting {
	return []Setting{
		Text("cluster", 1, 64, &s.Node.Cluster,
			"Cluster name. Messages from other clusters are dropped.").WithValue("hearsay"),
		Text("node_id", 1, 64, &s.Node.NodeID,
			"Node ID. It must be unique in the cluster and stable across restarts. Agent flag: `-id`.").WithDefault("the host name"),
		Text("zone", 0, 64, &s.Node.Zone,
			"Location of the node, such as a data centre or availability zone. Visible to all members.").WithDefault("none"),
		namedAddresses("services", &s.Node.Services,
			"Services that this node offers to other members, each with a port or address, such as `http: 8080`. A bare port "+
				"uses the node's advertised IP address."),
		Boolean("observer", &s.Node.Observer,
			"Runs the node as an observer, which receives all updates but is invisible to members. Requires `seeds`."),
		Boolean("takeover", &s.Node.Takeover,
			"Replaces a running process that has the same node ID. Otherwise the node does not join while that process responds."),
		Choice("transport", transportNames, &s.Transport,
			"The [transport](../operate/networks.md) that carries all traffic between members.").WithValue("udp"),
		Choices("additional_transports", additionalTransportNames, &s.AdditionalTransports,
			"Extra transports, for members that do not respond on `transport`. They serve as a fallback, or while you "+
				"[switch transports](../operate/networks.md#switch-the-transport)."),
		listen("listen", &s.listen,
			"Address to bind. With `0.0.0.0:7946`, the node reaches only IPv4 peers. Port 0 picks a free port. "+
				"Agent flag: [`-listen`](../guides/configuration.md#override-the-address).").
			WithDefault("`[::]:7946`, but 127.0.0.1:7946 for UDP without `udp.key_file` or `udp.insecure`"),
		List("seeds", "list of host:port", parseSeed, &s.Node.Seeds,
			"IP addresses or DNS names to contact when joining; the default port is 7946. One running seed is enough, and the "+
				"list may include the node itself. A node with no other seed starts a new cluster. Agent flag: `-join`."),
		File("seeds_file", &s.SeedsFile,
			"File of additional seeds, one per line. Update it atomically, by renaming a new file over it.").WithDefault("none"),
		Duration("seed_interval", bounds.MinSeedInterval, bounds.MaxSeedInterval, hearsay.DefaultSeedInterval,
			&s.Node.SeedInterval,
			"How often to resolve the names in `seeds` and reread `seeds_file`, with up to 50% jitter."),
		Duration("start_alone_after", time.Second, bounds.MaxStartAloneAfter, 0,
			&s.Node.StartAloneAfter,
			"How long to wait for seeds or missing members before continuing without them. "+
				"The sides of a longer partition then run as separate clusters, which merge when it heals. It grants no lease.").WithDefault("none. The node keeps waiting"),
		address("advertise", true, &s.Node.Advertise,
			"Address that other nodes use to reach this node, if it differs from the bound address. Port 0 means the bound port.").
			WithDefault("the bound address. With a wildcard address, the node detects a reachable one"),
		Directory("data_dir", &s.Node.DataDir,
			"Directory for all files that the node writes, created if necessary. Each node needs its own. "+
				"May contain `{node_id}`. Agent flag: `-data-dir`.").WithDefault("none"),
		File("state_file", &s.Node.StateFile,
			"File in which the node counts its restarts and saves the addresses of its peers. May contain `{node_id}`.").
			WithDefault("`node.state` in `data_dir`, if that is set"),
	}
}

// stateSettings are the replicated state that the node publishes, and its
// limits.
func stateSettings(s *Settings) []Setting {
	return []Setting{
		List("roles", "list of text", AcceptAny, &s.Node.Roles,
			"Initial roles of the node. Visible to all members.").AsText(),
		NamedTexts("labels", &s.Node.Labels,
			"Initial key-value labels of the node. Visible to all members."),
		Text("app_version", 0, 256, &s.Node.AppVersion,
			"Application version. Visible to all members.").WithDefault("none"),
		Size("state_budget", bounds.MinStateBudget, bounds.MaxStateBudget, membership.DefaultStateBudget, &s.Node.StateBudget,
			"Maximum size of the member state that this node publishes, including roles and labels."),
		Size("state_memory", bounds.MinStateMemory, bounds.MaxStateMemory, membership.DefaultStateMemory, &s.Node.StateMemory,
			"Memory limit for the state of all other members. Above it, the node keeps only part of that state and logs a warning."),
		Duration("tombstone_retention", bounds.MinTombstoneRetention, bounds.MaxTombstoneRetention, membership.DefaultTombstoneRetention,
			&s.Node.TombstoneRetention,
			"How long to keep tombstones for deleted fields and map entries of member state. A peer that was away for longer "+
				"receives the full state again."),
	}
}

// protocolSettings are the intervals of the protocol. The defaults suit
// clusters of any size.
func protocolSettings(s *Settings) []Setting {
	return []Setting{
		Duration("tick_interval", bounds.MinTickInterval, bounds.MaxTickInterval, gossiper.DefaultTickInterval,
			&s.Node.TickInterval,
			"Maximum sleep of the idle event loop. It does not delay probes or gossip."),
		Duration("probe_interval", bounds.MinProbeInterval, bounds.MaxProbeInterval, membership.DefaultProbeInterval,
			&s.Node.ProbeInterval,
			"Interval between failure-detection probes. The node probes one member per interval."),
		Duration("gossip_interval", bounds.MinGossipInterval, bounds.MaxProbeInterval, 0,
			&s.Node.GossipInterval,
			"Interval between gossip rounds, and between deliveries of events. Must not exceed `probe_interval`.").WithDefault("a fifth of `probe_interval`"),
		Duration("topology_interval", bounds.MinGossipInterval, bounds.MaxTopologyInterval, 0,
			&s.Node.TopologyInterval,
			"Minimum interval between `TopologyUpdated` events.").WithDefault("`gossip_interval`"),
		Duration("pause_tolerance", bounds.MinProbeInterval, membership.MaxPauseIntervals*bounds.MaxProbeInterval, 0,
			&s.Node.PauseTolerance,
			"How long a suspected member may stay silent before it is declared dead. A "+
				"member that was slow recently gets three times as long. Must be 1 to 100 times `probe_interval`.").WithDefault("3 times `probe_interval`"),
		Duration("reap_after", bounds.MinReapAfter, bounds.MaxReapAfter, 0,
			&s.Node.ReapAfter,
			"How long this node goes on listing a dead member. It is safe to use during partitions.").WithDefault("none. Dead members are listed until they expire"),
		Boolean("quick_return", &s.Node.QuickReturn,
			"Rejoins immediately after being declared dead, even over a "+
				"[flapping link](../operate/troubleshooting.md#a-running-member-is-shown-as-dead)."),
	}
}
