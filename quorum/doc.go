// Package quorum decides which member leads a job or holds a shard. It embeds etcd's Raft in the members, so there is still
// no server:
//
//	group, err := quorum.Start(node, quorum.Config{Expect: 3})
//	…
//	err = group.Lead(ctx, "billing", func(ctx context.Context, token uint64) error {
//		return bill(ctx, token) // runs on one member, until ctx ends
//	})
//
// For shards, pass the group as placement.Config.Quorum.
//
// A cluster has one group. It chooses up to five voters across zones, and replaces those that fail. It works while most
// voters reach each other. Give the node a data directory, so that the group also outlasts a restart of most voters at once.
// docs/reference/quorum-guarantees.md has the guarantees and their assumptions.
//
// A group runs unchanged on the nodes of package sim, with its file on a simulated disk.
package quorum
