package settings

import "github.com/hearsay-gossip/hearsay/internal/config"

// Quorum is the agent's part in the quorum. The first three fields are those of a quorum.Config.
type Quorum struct {
	Expect    int
	Dir       string
	Ephemeral bool
	// Client makes an agent without Expect use the group.
	Client bool
}

// IsOn reports whether the agent takes part in the quorum.
func (q Quorum) IsOn() bool { return q.Expect > 0 || q.Client }

// quorumSettings are the agent's settings for the quorum. The limit is that of package quorum.
func quorumSettings(a *Agent) []config.Setting {
	return []config.Setting{
		config.Number("agent.quorum.expect", "", 0, 100_000, 0, &a.Quorum.Expect,
			"Above 0, makes the agent a candidate for a vote in the quorum, which decides who holds locks and shards. A new quorum waits "+
				"for this many candidates, so set it to their usual number. Failover needs three. Flag: `-expect`."),
		config.Directory("agent.quorum.dir", &a.Quorum.Dir,
			"Directory for a candidate's quorum file. May contain `{node_id}`.").WithDefault("`data_dir`"),
		config.Boolean("agent.quorum.ephemeral", &a.Quorum.Ephemeral,
			"Declares that a candidate has no directory, or one that is deleted after a clean stop. It gives up its vote when it leaves."),
		config.Boolean("agent.quorum.client", &a.Quorum.Client,
			"Makes the agent use the quorum without ever voting. It needs no directory. Excludes `agent.quorum.expect`."),
	}
}
