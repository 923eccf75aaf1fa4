package settings

// Quorum is the agent's part in the quorum. The first three fields are those of a quorum.Config.
type Quorum struct {
	Expect    int
	Dir       string
	Ephemeral bool
	// Client makes an agent without Expect use the group.
	Client bool
	Shards ShardLease
}

// IsOn reports whether the agent takes part in the quorum.
func (q Quorum) IsOn() bool { return q.Expect > 0 || q.Client }

// ShardLease is the lease that the holder of a shard needs.
type ShardLease string

// The stages of the switch to the quorum.
const (
	LeaseGossip ShardLease = "gossip"
	LeaseBoth   ShardLease = "both"
	LeaseQuorum ShardLease = "quorum"
)
