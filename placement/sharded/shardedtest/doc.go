// Package shardedtest checks that a service built on package sharded stays linearizable under faults.
//
// [Run] simulates a cluster. You supply a function that starts a member and returns a client that can read, append,
// put and delete. If your service lacks one of these operations, add it for the test.
//
//	sim.Seeds(t, 100, func(t *testing.T, seed uint64) {
//		if _, err := shardedtest.Run(shardedtest.Options{Seed: seed, Copies: 3, Start: start}); err != nil {
//			t.Fatal(err)
//		}
//	})
//
// The example for Run shows such a function. It starts no quorum, because each member already runs one. To keep the seed from
// deciding whether the service is a cache, it sets or clears Cache in Member.Config.
//
// To test real processes, inject the faults yourself and use a [History].
//
// # What the seed determines
//
//   - 2 to 6 members, 1 to 16 shards, a latency of 1 to 100 ms, and whether the service is a cache. One run in four has
//     2 or 3 zones, with round trips of up to 250 ms. Each member has a data directory, and is a candidate of the quorum.
//   - A few hundred operations in concurrent bursts, sent to random members, including paused and partitioned ones.
//   - Three rounds of overlapping faults: crashes, pauses, suspensions, one-way and two-way isolation, partitions,
//     blocked or degraded links, slow or failing stores, and the loss of a host. Most rounds have fewer failures than replicas.
//     Some let replicas fall behind, and then pause or cut off the others for up to 30 seconds.
//   - Planned changes: rolling restarts, scaling, new node IDs and full restarts. One run in ten has only these.
//
// # What is checked
//
//   - Each key is linearizable, except while it is excused. A rejected operation has no effect, and one without a
//     response takes effect at most once.
//   - Each shard has at most one leaseholder, with increasing fencing tokens. See placementtest.OneHolder.
//   - After each round, every key is readable within 90 seconds, and every shard has all its replicas within 5 minutes.
//   - No operation fails in a run with only planned changes.
//
// # Excuses
//
// Unless the service is a cache, pauses and partitions alone excuse nothing. With three replicas on disk, no fault of a run does.
//
// An excuse is a period in which a shard may lose writes. It ends when sharded.Config.OnMissingData reports the shard, and
// begins at one of these events. A report without one fails the run.
//
//   - The service is a cache, and all replicas of the shard have failed.
//   - Run accepts a loss, as an operator would, for a shard that still waits 30 seconds after the faults. A replica must have
//     been destroyed when all others had failed, because it may then have been the last one in sync. On disk, half of the
//     replicas must have been destroyed.
//   - The Store is in memory, and the last member stops.
//
// All replicas count as failed once faults of one round have hit as many owners as there are replicas, or one owner
// while every other member is hit or stops.
//
// [Summary] reports how many operations and keys were excused.
//
// # Limits
//
// Run does not cover the loss of the quorum, replicas that return after an accepted loss, Forget, an explicit Handover,
// hour-long absences or mixed releases. The service must follow the rules of package sim. Simulated crashes happen only
// while a function is blocked, so they never tear a write to Member.Disk.
package shardedtest

// Files:
//
//	run.go       one simulation: its settings, its rounds and its report
//	member.go    one process of the service
//	load.go      the clients
//	faults.go    accidents and planned changes
//	store.go     slow and failing stores
//	recovery.go  what must happen after a round, and the operator
//	referee.go   decides when a shard may lose writes
//	history.go   records the operations
//	judge.go     checks the history of one key for linearizability; turns.go shortens its search
