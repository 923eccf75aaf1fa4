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
// [docs/guides/leader-election.md] has the guarantees and their assumptions.
//
// A group runs unchanged on the nodes of package sim, with its file on a simulated disk.
//
// [docs/guides/leader-election.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/guides/leader-election.md
package quorum

// # Terms
//
//   - A candidate is a member with Config.Expect. Up to five candidates are voters, which store the Raft log.
//   - In private code, the leader is the Raft leader. A process that runs a function of Lead is a holder, and
//     its time with the lock is a tenure.
//   - Each process has a session with the leader. A renewal of the session carries the process's wishes: the locks that
//     it waits for, and the locks that it has dropped. The response carries new grants of locks, and a lease on all of them.
//   - A charter identifies a group. An advert is what a member publishes about its part in the group.
//   - Times are counted in probe intervals, "intervals" for short. The messages call the interval Period.
//
// internal/schema defines the messages, and locktable.Table has the argument for safety.
//
// # Files
//
//	group, clock, calls, config    Group.do, through which every input passes; time; the calls between members
//	waits                          blocking a caller until a condition is met
//	adverts, bootstrap             finding or founding the group
//	oldmembers                     refusing candidates whose release is too old
//	lone                           the quick start of a cluster of one
//	session, holdings              in every process: renewing the lease, and tracking the locks
//	lead, tenure                   Lead and LeadWith
//	lockset, values, discards*     the private API for placements and sharded services
//	ttl_*                          locks with a lease of their own (LeadOptions.TTL)
//	jsonfile                       the small files beside the Raft log
//	raft_*                         running Raft on a candidate: elections, messages, disk, restored disks, faults
//	leader, leader_*               what only the Raft leader does: leases, grants, changes of voters
//	large_*                        limiting the load in groups of more than 32 members
//	readiness, departure           what the start and the stop of a node wait for
//	volumes                        whether the group needs the volumes of stopped members
//	status, operate, findings, findings_*, report
//	                               what operators see and do
