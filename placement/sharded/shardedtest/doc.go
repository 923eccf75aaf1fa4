// Package shardedtest checks that a service built on package sharded stays linearizable under faults.
//
// [Run] simulates a cluster. You supply a function that starts a member and returns a client that can read, append,
// put and delete. If your service lacks one of these operations, add it for the test.
//
//	sim.Seeds(t, 100, func(t *testing.T, seed uint64) {
//		if _, err := shardedtest.Run(shardedtest.Options{Seed: seed, Copies: 2, Start: start}); err != nil {
//			t.Fatal(err)
//		}
//	})
//
// The example for Run shows such a function. To test real processes, inject the faults yourself and use a [History].
//
// # What the seed determines
//
//   - 2 to 6 members, 1 to 16 shards, a latency of 1 to 100 ms, sharded.Config.WaitForData, and whether members have
//     state files. One run in four has 2 or 3 zones, with round trips of up to 250 ms.
//   - A few hundred operations in concurrent bursts, sent to random members, including paused and partitioned ones.
//   - Three rounds of overlapping faults: crashes, pauses, suspensions, one-way and two-way isolation, partitions,
//     blocked or degraded links, and slow or failing stores. Most rounds have fewer failures than replicas.
//   - Planned changes: rolling restarts, scaling, new node IDs and full restarts. One run in ten has only these.
//
// # What is checked
//
//   - Each key is linearizable, except while it is excused. A rejected operation has no effect, and one without a
//     response takes effect at most once.
//   - Each shard has at most one leaseholder, with increasing fencing tokens. See placementtest.OneHolder.
//   - Every key is readable within 90 seconds of the last fault, unless a finding gives a valid reason: a
//     permanently lost member prevents a majority, or WaitForData is waiting for a lost Store.
//   - No operation fails in a run with only planned changes.
//
// # Excuses
//
// An excuse is a period in which the guarantees allow a key to lose writes.
//
// A member fails if it crashes, is declared dead by a member with a majority, or exits without a successful Drain. A
// shard becomes exposed when as many owners as it had replicas have failed or rejected a key since it was last fully
// replicated, or when all members stop at once without disks. With disks, an owner counts as failed if it is not
// back when a leaseholder starts serving without WaitForData. A shard is fully replicated again once the majority
// has served it, and has had one settled table and no faults for 2 seconds plus 20 latencies.
//
// A shard's keys are excused only:
//
//   - From its exposure until sharded.Config.OnMissingData reports it, unless WaitForData is set.
//   - After such a report, from the return of a member that kept its data until the shard is fully replicated.
//   - From its exposure until it is fully replicated, if all members restarted without disks.
//   - From the start of a process that forms a majority without reaching a running member, until the clusters merge.
//
// [Summary] reports how many operations and keys were excused.
//
// # Limits
//
// Run does not cover HoldWithoutMajority, Forget, an explicit Handover, hour-long absences or mixed releases. The
// service must follow the rules of package sim. Simulated crashes happen only while a function is blocked, so they
// never tear a write to Member.Disk.
package shardedtest

// Files:
//
//	run.go       one simulation: its settings, its rounds and its report
//	member.go    one process of the service
//	load.go      the clients
//	faults.go    accidents and planned changes
//	store.go     slow and failing stores
//	referee.go   decides when a shard may lose writes
//	history.go   records the operations
//	judge.go     checks the history of one key for linearizability; turns.go shortens its search
