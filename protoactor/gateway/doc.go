// Package gateway bridges protoactor-go's gossip and hearsay's member state, in both directions.
//
// Call [Open] on every member that reads or writes values, and [Start] on one or more nodes without an actor system.
// The actor systems must use package protoactor's provider, and see each gateway as a member without kinds.
//
//	Written with                                Read with
//	State.Set(key, value) on member m           Gossip.GetState(key)["hearsay/m"], and as a GossipUpdate
//	Gossip.SetState(key, value) on member m     State.Get(key)["m"], and State.Watch
//
// # Trust
//
// An actor system trusts anyone who can connect to it, so a gateway requires mutual TLS. Anyone with a certificate
// can forge the values of any actor system, but cannot change hearsay's membership: the keys "heartbeat", "topology"
// and "left" never cross the gateway. A gateway connects only to addresses that members publish, which
// [Config.Allow] restricts further.
//
// # Limits
//
//   - protoactor-go's gossip cannot delete values. Actor systems keep and spread the last value after
//     [State.Remove], and after its member has stopped.
//   - A key is limited to 80 bytes. A value with its key and type name must be smaller than 64 KiB.
//   - The values of all actor systems count against each gateway node's StateBudget. A value that does not fit is
//     logged, and is missing until it is set again.
//   - Actor systems send a new member all values in one gRPC message, so keep the total below 4 MiB.
//   - Values are versioned by the writer's clock. If a member restarts with its clock behind its last write, actor
//     systems ignore its updates to those keys until the clock catches up.
//   - After a broken connection, a gateway takes a new ID, so that actor systems send everything again. They see that as a
//     change of the topology.
package gateway
