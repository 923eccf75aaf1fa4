package config

// removedSettings has the settings of the previous release that are gone, each with what the reader says about it. Ignoring one
// would change what the node does, so it is an error in every source.
var removedSettings = map[string]string{
	"agent.quorum.shards": "is gone, because only the quorum grants leases: if a member has the value gossip or both, " +
		"finish the switch to the quorum with release 0.6; then remove the setting",
}
