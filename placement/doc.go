// Package placement assigns keys to the members of a cluster, and provides leases on them.
//
// Keys are hashed to a fixed number of shards. Each member computes the owners of every shard from its own view:
//
//	shards, err := placement.Start(node, placement.Config{Shards: 4096, Copies: 3})
//	if err != nil {
//		return err
//	}
//	owner := shards.Owner(key)   // the node ID of the first owner
//	owners := shards.Owners(key) // three owners, in different zones if possible
//
// A member that has started the placement owns shards while [hearsay.Member.Available] is true. Suspects keep their
// shards, even if they are Unreachable; unhealthy and leaving members lose them. A [Filter] restricts ownership further.
//
// Ownership is eventually consistent. Members disagree briefly after a change, and each side of a partition assigns
// all shards to itself. Members with the same [Shards.Epoch] agree.
//
// # Leases
//
// For mutual exclusion, set Config.Quorum, and use [Shards.Holds] or [Shards.Fence]:
//
//	group, err := quorum.Start(node, quorum.Config{Expect: 3})
//	…
//	shards, err := placement.Start(node, placement.Config{Shards: 4096, Quorum: group})
//
// A shard's first owner then asks the group for its lease, and holds it while it reaches most voters. A process can be
// paused between checking its lease and writing, so send the fencing token with every write.
// [docs/guides/sharding.md] has the assumptions. To elect a leader, use quorum.Group.Lead.
//
// Without Config.Quorum, a placement has owners but no leaseholders. Asking it for a lease raises a finding.
//
// # Moving data
//
// Package placement/sharded replicates data and routes requests for you. To move data yourself, set Config.Handover,
// follow [Shards.Changes], and call [Shards.SetReady] when a shard is loaded. [docs/guides/sharding.md] describes the steps.
//
// To stop a member, call hearsay.Node.Drain, which waits for others to take over its shards, and then Leave.
//
// # Testing
//
// [Start] also accepts a node from package sim. Package placementtest detects conflicting owners and overlapping leases
// in such simulations.
//
// [docs/guides/sharding.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/guides/sharding.md
package placement

// The files, in an order for reading:
//
//	config, shards           configuration, start, main loop and close
//	settings, inputs         the entry that each member publishes, and reading the entries of others
//	lineage                  ignoring the members of an unrelated quorum
//	rule, assign, table      the pure algorithm that computes owners
//	handover, ready          keeping a shard with its data until the new owner has loaded it
//	lookup, nearest, changes, wait, lastgood, inspect
//	                         reading the owners
//	lease, session           the lease that the quorum grants
//	holds, promise           the public methods on top of it
//	noquorum                 reporting a program that asks for a lease without a quorum
//	guard                    giving way to members of release 0.6 that use the gossip lease
//	lifecycle                readiness, Drain and Leave
//	report, explain, overload
//	                         findings and metrics
//	inside                   the private API for package sharded
