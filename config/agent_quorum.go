package config

import "github.com/hearsay-gossip/hearsay/internal/agent/settings"

// quorumSection is the only section within another.
const quorumSection = agentSection + ".quorum"

// quorumSettings are the agent's settings for the quorum. The limit is that of package quorum, which a program that reads a
// configuration need not link.
func quorumSettings() []setting {
	leases := []string{string(settings.LeaseGossip), string(settings.LeaseBoth), string(settings.LeaseQuorum)}
	return []setting{
		number("agent.quorum.expect", "", 0, 100_000, 0, func(s *Settings) *int { return &s.agent.Quorum.Expect },
			"Above 0, makes the agent a candidate for a vote in the quorum, which decides who holds locks and shards. A new group waits "+
				"for this many candidates, so set it to their usual number. Failover needs three. Flag: `-expect`."),
		directory("agent.quorum.dir", func(s *Settings) *string { return &s.agent.Quorum.Dir },
			"Directory for a candidate's quorum file. May contain `{node_id}`.").withDefault("`data_dir`"),
		boolean("agent.quorum.ephemeral", func(s *Settings) *bool { return &s.agent.Quorum.Ephemeral },
			"Declares that a candidate has no directory, or one that is deleted after a clean stop. It gives up its vote when it leaves."),
		boolean("agent.quorum.client", func(s *Settings) *bool { return &s.agent.Quorum.Client },
			"Makes the agent use the quorum without ever voting. It needs no directory. Excludes `agent.quorum.expect`."),
		choice("agent.quorum.shards", leases, func(s *Settings) *settings.ShardLease { return &s.agent.Quorum.Shards },
			"The lease with which an agent in a quorum holds shards. Only needed to switch a running cluster, with one rolling "+
				"restart for each value in turn.").withValue(string(settings.LeaseQuorum)),
	}
}
