// Package gateway connects the gossip of protoactor-go with the replicated state of hearsay, in both directions.
//
// Each member of hearsay that reads or writes values calls [Open]. One or more nodes without an actor system also call
// [Start]. The actor systems need the provider of package protoactor, and see each gateway as a member without kinds.
//
//	written with                                read with
//	State.Set(key, value) on member m           Gossip.GetState(key)["hearsay/m"], and as a GossipUpdate
//	Gossip.SetState(key, value) on member m     State.Get(key)["m"], and State.Watch
//
// # Trust
//
// An actor system believes everybody who can connect to it, so a gateway requires mutual TLS. Each holder of a
// certificate can forge the values of all actor systems. It cannot change who is a member of hearsay: the keys
// "heartbeat", "topology" and "left" cross the gateway in neither direction. A gateway connects only to addresses that
// members have published in hearsay, and with [Config.Allow] only to those in its networks.
//
// # Limits
//
//   - The gossip of protoactor-go cannot remove a value. Actor systems keep the last one after [State.Remove] and after
//     the end of its member, and pass it on to new systems.
//   - A key has at most 80 bytes, and a value with its key and the name of its type less than 64 KiB.
//   - The values of all actor systems use the StateBudget of each gateway's node. A value that does not fit is missing
//     until it is set again, and the log of the node has a warning.
//   - Actor systems send all that they know to a new member in one message, of which gRPC accepts 4 MiB. Keep the sum of
//     all values below that.
//   - The clock of a member numbers its values. If a member restarts with a clock that is behind its last write, actor
//     systems ignore what it sets for the same keys until the clock has caught up.
package gateway
