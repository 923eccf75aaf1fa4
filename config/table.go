package config

import (
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/membership"
)

// table returns all settings in the order of the documentation. The reader, the
// documentation and the tests use it.
func table() []setting {
	return slices.Concat(nodeSettings(), stateSettings(), protocolSettings(), udpSettings(), quicSettings(), memorySettings())
}

// nodeSettings are the identity of the node, and how it finds and joins the
// cluster.
func nodeSettings() []setting {
	return []setting{
		text("cluster", 1, 64, func(s *Settings) *string { return &s.Node.Cluster },
			"The name of the cluster. The node drops messages of other clusters.").withValue("hearsay"),
		text("node_id", 1, 64, func(s *Settings) *string { return &s.Node.NodeID },
			"The unique node ID. No other node of the cluster may have it, and it must stay the same across restarts.").withDefault("the host name"),
		text("zone", 0, 64, func(s *Settings) *string { return &s.Node.Zone },
			"Where the node runs, such as a data centre. All members see it.").withDefault("none"),
		namedAddresses("services", func(s *Settings) *map[string]string { return &s.Node.Services },
			"The services that the application offers on this node, each with its port or address, such as `http: 8080`. All members see them. Without an IP address, a service has the one at which other nodes reach this node. Use short names, because the node's record has at most 256 bytes."),
		boolean("observer", func(s *Settings) *bool { return &s.Node.Observer },
			"Starts an observer. It receives all updates but is not a member, and no member sees it. It needs `seeds`."),
		boolean("takeover", func(s *Settings) *bool { return &s.Node.Takeover },
			"Replaces a running process with the same `node_id`. By default, the node does not join if such a process answers at another address ([details](operating.md#node-ids))."),
		choice("transport", transportNames, func(s *Settings) *string { return &s.Transport },
			"The transport for gossip. The section of the same name configures it. Sections of other transports are checked and have no effect.").withValue("udp"),
		choices("additional_transports", additionalTransportNames, func(s *Settings) *[]string { return &s.AdditionalTransports },
			"Further transports on which the node listens, while you migrate the cluster to another transport ([steps](moving.md)). The node uses them for members that do not listen on `transport`. Their sections configure them."),
		list("seeds", "list of host:port", parseSeed, func(s *Settings) *[]string { return &s.Node.Seeds },
			"The nodes that this node contacts to join the cluster: IP addresses, or DNS names for service discovery. One running seed is enough. Without a port, it is 7946. The node's own address may be in the list. Without any other seed, the node starts a new cluster."),
		file("seeds_file", func(s *Settings) *string { return &s.SeedsFile },
			"A file with further seeds, one per line. To update it, rename a new file over it.").withDefault("none"),
		duration("seed_interval", hearsay.MinSeedInterval, hearsay.MaxSeedInterval, hearsay.DefaultSeedInterval,
			func(s *Settings) *time.Duration { return &s.Node.SeedInterval },
			"The time after which the node resolves the names in `seeds` again and reads `seeds_file` again. It varies by up to half."),
		duration("start_alone_after", time.Second, hearsay.MaxStartAloneAfter, 0,
			func(s *Settings) *time.Duration { return &s.Node.StartAloneAfter },
			"The time after which a node that has not joined starts a cluster without its seeds, so that the last remaining node can start again. Nodes that are separated at their start then form several clusters, which merge when they reach each other ([details](operating.md#start-the-last-node-alone)).").withDefault("none. The node waits for a seed"),
		address("advertise", true, func(s *Settings) *netip.AddrPort { return &s.Node.Advertise },
			"The address at which other nodes reach this node, if it differs from the bound address. Port 0 stands for the bound port.").
			withDefault("the bound address. If the node binds all addresses, it finds one at which other members reach it, and follows changes of the host's address"),
		directory("data_dir", func(s *Settings) *string { return &s.Node.DataDir },
			"The [data directory](operating.md#the-data-directory), for all files that the node and its libraries write. The node creates it. Each node needs its own. A setting for a single file takes precedence. `{node_id}` stands for the node ID. Flag of the agent: `-data-dir`.").withDefault("none"),
		file("state_file", func(s *Settings) *string { return &s.Node.StateFile },
			"A file in which the node stores the addresses of other members, and its generation: a number that must rise with each restart, so that members can tell the new process from the old one. With the file, it also rises if no member remembers the node, and the nodes find each other without seeds if all restart. The file has no replicated state. `{node_id}` stands for the node ID.").
			withDefault("`node.state` in `data_dir`, if that is set. Otherwise only the other members remember the generation"),
	}
}

// stateSettings are the replicated state that the node publishes, and its
// limits.
func stateSettings() []setting {
	return []setting{
		list("roles", "list of text", acceptAny, func(s *Settings) *[]string { return &s.Node.Roles },
			"The roles of the node. All members see them, and the application can change them.").asText(),
		namedTexts("labels", func(s *Settings) *map[string]string { return &s.Node.Labels },
			"Further properties of the node, each with a name. All members see them, and the application can change them."),
		text("app_version", 0, 256, func(s *Settings) *string { return &s.Node.AppVersion },
			"The version of the application. All members see it.").withDefault("none"),
		size("state_budget", membership.MinStateBudget, membership.MaxStateBudget, membership.DefaultStateBudget, func(s *Settings) *int { return &s.Node.StateBudget },
			"The largest size of the replicated state that the node publishes, with roles and labels."),
		size("state_memory", membership.MinStateMemory, membership.MaxStateMemory, membership.DefaultStateMemory, func(s *Settings) *int { return &s.Node.StateMemory },
			"The largest memory for the replicated state of all other members. Beyond it, the node holds a part of the state and logs a warning."),
		duration("tombstone_retention", membership.MinTombstoneRetention, membership.MaxTombstoneRetention, membership.DefaultTombstoneRetention,
			func(s *Settings) *time.Duration { return &s.Node.TombstoneRetention },
			"How long the node keeps a tombstone, the marker that tells others that a field or map entry of its replicated state was deleted. A node that was away for longer receives the whole state again."),
	}
}

// protocolSettings are the intervals of the protocol. The defaults suit
// clusters of any size.
func protocolSettings() []setting {
	return []setting{
		duration("tick_interval", gossiper.MinTickInterval, gossiper.MaxTickInterval, gossiper.DefaultTickInterval,
			func(s *Settings) *time.Duration { return &s.Node.TickInterval },
			"The longest time for which the node's event loop sleeps while it has nothing to do. Received messages and timers wake it earlier, so this setting does not delay probes or gossip."),
		duration("probe_interval", membership.MinProbeInterval, membership.MaxProbeInterval, membership.DefaultProbeInterval,
			func(s *Settings) *time.Duration { return &s.Node.ProbeInterval },
			"The time between two probes for failure detection. In each interval the node probes one member."),
		duration("gossip_interval", membership.MinGossipInterval, membership.MaxProbeInterval, 0,
			func(s *Settings) *time.Duration { return &s.Node.GossipInterval },
			"The time between two gossip rounds, at most `probe_interval`. The node publishes its events at the same interval.").withDefault("a fifth of `probe_interval`"),
		duration("topology_interval", membership.MinGossipInterval, membership.MaxTopologyInterval, 0,
			func(s *Settings) *time.Duration { return &s.Node.TopologyInterval },
			"The shortest time between two `TopologyUpdated` events, which tell the application that the member list has changed. All changes within this time are combined into one event (debouncing).").withDefault("`gossip_interval`"),
		duration("pause_tolerance", membership.MinProbeInterval, membership.MaxPauseIntervals*membership.MaxProbeInterval, 0,
			func(s *Settings) *time.Duration { return &s.Node.PauseTolerance },
			"The suspicion timeout of failure detection: how long a member may stay silent after the first accusation before it is declared dead. It is 1 to 100 times `probe_interval`.").withDefault("3 times `probe_interval`"),
		boolean("quick_return", func(s *Settings) *bool { return &s.Node.QuickReturn },
			"Makes the node return at once when it learns that it was declared dead. By default it [stays out for a while](troubleshooting.md#a-member-runs-but-is-shown-as-dead), so that a bad link does not move work back and forth."),
	}
}
