// Package replica is the runtime of generated replicas: typed views of member state
// (package state), safe for concurrent use.
//
// A schema marks a message as member state, and the generator creates a replica for it:
//
//	services := appv1.NewServiceStateReplica()
//	if _, err := hearsay.Attach(node, services); err != nil { … }
//
//	services.SetVersion("1.4.2")                  // writes one field of this node's state
//	services.SetLabelsEntry("shard", "7")         // writes one entry of a map
//	services.Update(func(s *appv1.ServiceState) { // writes several fields, all or none
//		s.Version, s.Port = "1.5.0", 8080
//	})
//	for id, s := range services.All() {           // reads the state of the live members
//		if s.Labels["shard"] == "7" {
//			return id, s.Port
//		}
//	}
//	for change := range services.Changes(ctx) {   // the current state, then each change
//		fmt.Println(change.Member, change.Field, change.Value)
//	}
//
// # Dead members
//
// A replica follows the view of its node. All yields the live members, with
// suspects. Gone yields the dead and removed members, whose last state stays known
// for hours or days. Of returns the state of both. The state of a member that is not
// in the view is hidden: the member is new, quarantined or forgotten.
//
// When an event reports a new status, All and Gone already have it.
//
// Each member writes its own state and reads the state of all members. A write
// returns when the change is queued for sending. Readers on this node see it at
// once.
//
// # Other schemas
//
// If a field has another type in the schema of the member that publishes it, it reads as unset, and the node has the
// finding schema_differs. Replicas without a node do not compare types.
//
// # Limits of decoding
//
// A value is a field, or an entry of a map. It is dense if it exceeds the default limits
// of package wire, such as a long list of nearly empty messages. All dense values of a
// member in one replica can take 32 MiB of memory, and each can have 10,000 nested
// messages. Setters reject more with ErrInvalid.
//
// [docs/reference/limits.md] has the details.
//
// # Without a node
//
// A replica that is not attached to a node stores this node's state by itself.
// DeltaSince returns its changes, and Apply merges the changes of another
// replica. Use them to test without a cluster, or to transport the state by
// other means. After Open, the node sends everything that was written before.
//
// # Concurrency
//
// All methods of a Replica are safe for concurrent use, even in the body of a
// loop over Changes. A function that is passed to Update or View must not call
// the replica. Returned messages are copies, and the caller may change them.
//
// [docs/reference/limits.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/limits.md
package replica
