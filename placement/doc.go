// Package placement decides which member of a cluster is responsible for a key. Members with the
// same view compute the same owners, and exchange no messages for it. Members have different views
// for a moment after each change, and each side of a split owns all keys. If two members must not act
// for a key at the same time, ask [Shards.Holds]: at most one member of a cluster holds a key.
//
// # Use
//
// The keys are distributed over a fixed number of shards, and the shards over the members:
//
//	shards, err := placement.Start(node, placement.Config{Shards: 4096, Copies: 3})
//	if err != nil {
//		return err
//	}
//	owner := shards.Owner(key)   // the node ID of the first owner
//	owners := shards.Owners(key) // three owners, in different zones if possible
//
// All members that have opened the placement own shards while [hearsay.Member.Available] is
// true. So a suspect keeps its shards, and an unhealthy or leaving member loses them.
//
// [Shards.NearestOwner] selects an owner in the node's zone, for reads that may be stale.
//
// A placement is for up to about 1,000 members. The cluster can have more, which do not open it.
//
// # Epochs
//
// [Shards.Epoch] is a hash of everything that determines the owners. Equal epochs mean equal
// owners, at any member and any time. Send it with a request. If the receiver has another
// epoch, one of the two has an old view, and the sender tries again a moment later.
//
// # One holder for each key
//
// A service that writes to a shared resource, or runs jobs, checks that this member holds the key:
//
//	if !shards.Holds(key) {
//		return errMoved // the client asks the owner, or tries again
//	}
//
// The holder is the first owner of the key. After a change, there is none for a moment, and at most one
// at any time: a member that is paused or cut off stops holding its keys before another one takes them.
//
// The process can still stop between the check and the act, and act minutes later. So a shared resource
// compares fencing tokens. [Shards.Fence] returns a greater one for each new holder:
//
//	fence := shards.Fence(shards.Table().ShardOf(key))
//	if fence == 0 {
//		return errMoved
//	}
//	result, err := db.ExecContext(ctx, `UPDATE accounts SET balance = $1, fence = $2
//		WHERE id = $3 AND fence <= $2`, balance, int64(fence), key) // no row: there is a later holder
//
// Without such a check, a single late write is possible after a pause.
//
// [Shards.Promise] gives the same answer for a service in another process, with the time for which it stays true.
//
// # Data that moves with its shard
//
// Package placement/sharded moves the data and the requests of a service. This is the mechanism below it.
//
// A service that keeps data for its shards follows their owners:
//
//	for change := range shards.Changes(ctx) { // first, the owners of all shards
//		switch {
//		case !slices.Contains(change.To, node.ID()):
//			service.Drop(change.Shard)
//		case !slices.Contains(change.From, node.ID()):
//			service.Load(change.Shard, change.To[0])
//			shards.SetReady(change.Shard)
//		}
//	}
//
// With Config.Handover, the previous owner remains the first owner until the new one has called
// [Shards.SetReady]. The new owner loads the data from change.To[0]. If this is the new owner
// itself, no member has the data. Without Config.Handover, the new owner is the first one at once.
//
// If the service uses Holds, the previous holder calls [Shards.Release] when it has passed on its last
// change, and the new owner [Shards.Take] with the result. If it does not, the new owner holds the shard 3
// seconds later. A new process holds nothing before [hearsay.Node.Contact] reports a majority, about half a
// second after its start, so call SetReady after that.
//
// To stop a member, call hearsay.Node.Drain, in which the other members take over its shards, and then Leave. With
// Config.Handover, Leave also does that by itself, and returns an error if its time does not suffice. If
// members stop one after the other, wait with [Shards.WaitSettled] before each of them.
//
// # Roles and weights
//
// A [Filter] limits the owners to some members, such as those with a role. Config.Weight gives
// a member a larger or smaller share.
//
// A placement with one shard selects a leader:
//
//	leader, err := placement.Start(node, placement.Config{
//		Name: "scheduler", Shards: 1, Filter: placement.Role("scheduler"),
//	})
//	…
//	isLeader := leader.Holds(nil)
//
// # Change the settings
//
// All members need equal settings. A member with others is in the log, or reported to
// Config.OnMismatch. It takes no shard that another member holds. To change
// the number of shards, open a second placement with another name and the new number. Move
// the data while both are open. Close the old placement after all members use the new one.
//
// # Testing
//
// [Start] also accepts a node of package sim. Package placementtest has checks for such tests: they detect
// two owners of a shard in one epoch, two holders, and the loss of an acknowledged write.
package placement
