// Package clusterstate replicates data that any member can write and that outlives its writer, such as feature flags,
// bans and counters. Every member that opens a [Store] keeps a full replica in memory, so reads take no lock and never
// use the network.
//
// Mark a protobuf message with STATE_SCOPE_CLUSTER, and hearsay-gen generates a struct with a typed handle for each
// field. Each handle is a conflict-free replicated data type (CRDT):
//
//   - [Value] is a multi-value register, read as last-writer-wins, maximum or minimum.
//   - [Map] is an observed-remove map of such registers.
//   - [Counter] is a PN-counter, and [Counters] is a map of them.
//
// Reads are causally consistent. A write overwrites the values that its member has seen, and the field's merge rule
// chooses among concurrent writes. There are no locks and no compare-and-set.
//
// Writes replicate in the background. [Store.Wait] waits until they are durable, and the node's Leave hands the last
// ones over to another member.
//
// docs/guides/cluster-state.md is the guide, and docs/reference/cluster-state-guarantees.md states the guarantees and
// their assumptions. Package clusterstatetest supports simulations.
package clusterstate
