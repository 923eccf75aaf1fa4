package settings

import (
	"math"

	"github.com/hearsay-gossip/hearsay/internal/config"
)

// Store has the settings for cluster state. File and Memory are those of a clusterstate.Config.
type Store struct {
	IsOn   bool
	File   string
	Memory int
	// IsEphemeral allows a store without a file.
	IsEphemeral bool
}

// EphemeralStoreKey is the setting of Store.IsEphemeral.
const EphemeralStoreKey = "agent.kv_ephemeral"

// MaxStoreMemory is the largest Memory. With 32 bits, the store holds no more than 512 MiB.
const MaxStoreMemory = min(1<<40, math.MaxInt/4+1)

func storeSettings(a *Agent) []config.Setting {
	return []config.Setting{
		config.Boolean("agent.kv", &a.Store.IsOn,
			"Replicates cluster state: values and counters that any member can write. Needs `data_dir`, `agent.kv_file` or "+
				"`agent.kv_ephemeral`. Flag: `-kv`."),
		config.Boolean(EphemeralStoreKey, &a.Store.IsEphemeral,
			"Lets a member without `data_dir` keep cluster state in memory only. If no member has a file, the state ends with the last one."),
		config.File("agent.kv_file", &a.Store.File,
			"File in which to persist the cluster state. May contain `{node_id}`. Flag: `-kv-file`.").WithDefault("`kv.db` in `data_dir`"),
		config.Size("agent.kv_memory", 64<<10, MaxStoreMemory, 256<<20, &a.Store.Memory,
			"Size of the cluster state at which the agent rejects writes. Use the same value on all agents. An agent, but not a Go "+
				"service, lowers the default in a container with less than 1 GiB. Flag: `-kv-memory`."),
	}
}
