// Package shardedtest checks that a service of package sharded keeps its promises under faults. It is for tests.
//
// [Run] simulates a cluster. The service supplies two things: how a member starts, and how a client reads, appends,
// puts and deletes. A service that lacks one of these operations can add it for the test.
//
//	sim.Seeds(t, 100, func(t *testing.T, seed uint64) {
//		if _, err := shardedtest.Run(shardedtest.Options{Seed: seed, Copies: 2, Start: start}); err != nil {
//			t.Fatal(err)
//		}
//	})
//
// The example of Run has such a function start. A run takes about 0.15 seconds of CPU. With real processes, cause the faults
// yourself, and let a [History] record and judge the operations.
//
// # What a seed draws
//
//   - 2 to 6 members, 1 to 16 shards, a latency of 1 to 100 ms, sharded.Config.WaitForData, and state files or none.
//     One run in four has 2 or 3 zones instead of one latency, with a round trip of up to 250 ms between them.
//   - Some hundred operations in concurrent bursts, each at a random member, also at one that is paused or cut off.
//   - Three rounds of faults that overlap: crashes, pauses, suspensions, cuts in one or both directions, splits, single
//     missing links, bad links, and stores that are slow or fail. Most rounds have fewer failures than copies.
//   - Planned changes among them: rolling restarts, more or fewer members, new names, and a restart of all. One run in
//     ten has no other faults.
//
// # What must hold
//
//   - The operations of each key are linearizable, except during an excuse. An operation that was refused has no effect. One
//     without an answer has its effect at most once, at any later time.
//   - Each shard has at most one holder, and its fencing tokens rise. See placementtest.OneHolder.
//   - After the faults have ended, each key can be read within 90 seconds, or a finding says why not: the majority is
//     missing, after a member has gone for good, or the data, with WaitForData, after a failure and the end of a Store.
//   - No operation fails in a run in which members only start and stop as planned.
//
// # Excuses
//
// A member fails if it crashes, if a member with a majority shows it as dead, or if it ends without a Drain that returned
// nil. For each shard, Run counts the owners that have failed or refused a key since its copies were restored. The shard is
// exposed when they are as many as it had copies, or when all members stop at once without a disk. If they have disks, the
// owners count that are not back when a holder begins without WaitForData.
// The copies count as restored when the members with a majority have had one
// settled table and no fault for 2 seconds and 20 latencies, and have served the shard.
//
// The keys of a shard are excused at these times only:
//
//   - From its exposure until sharded.Config.OnMissingData names it. This does not apply with WaitForData.
//   - After such a report, from the return of a member that has kept its data until the copies are restored.
//   - From its exposure until the copies are restored, if all members have restarted and none has its disk.
//   - From the start of a process that has reached no running member, but has found a majority, until all are one cluster.
//
// [Summary] tells how many operations and keys that has concerned.
//
// # Limits
//
// Run does not try HoldWithoutMajority, Forget, an explicit Handover, absences of an hour, or members of other versions.
// The service must follow the rules of package sim. A simulated crash happens only while a function waits, so it does not tear
// a write to Member.Disk.
package shardedtest
