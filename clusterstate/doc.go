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
// Under MERGE_MAX and MERGE_MIN, a message loses if the field named in "by" is unset. If "expires" names the same field, unset means
// "never", and counts as the latest time.
//
// Writes replicate in the background. [Store.Wait] waits until they are durable, and the node's Leave hands the last
// ones over to another member.
//
// [docs/guides/cluster-state.md] is the guide, with the guarantees and their assumptions. A store runs unchanged on the nodes
// of package sim; package clusterstatetest waits until they agree.
//
// [docs/guides/cluster-state.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/guides/cluster-state.md
package clusterstate

// The CRDT and its anti-entropy protocol are in internal/ledger, whose package comment defines the data model. This package
// adds types, locks, timers, calls and the file. docs/internals/gossip.md has the design.
//
// Peers compare fingerprints of ranges. Version vectors would list every writer in each exchange, and invertible Bloom filters cannot
// tell a deleted write from an unknown one.
//
//	store.go           the Store, its locks, and the path of every write
//	store_open.go      Open, the handlers of calls, and the timers
//	store_loading.go   when a store counts as having the cluster's state
//	store_wait.go      Wait
//	store_close.go     Close and Leave: the handover to another member
//	store_loss.go      whether writes are lost when a store without a file stops
//	store_volume.go    whether the file is still needed after a stop
//	store_clock.go     the cluster time, and noticing a restored memory snapshot
//	store_gc.go        deleting expired entries and old metadata
//	store_report.go    metrics and findings
//	store_private.go   access for other packages of this module
//	handle*.go         the typed accessors: bindings, encodings, merge rules, updates and watches
//	sync_*.go          who takes part, to whom changes are sent, and the calls that send them
//	file*.go           saving, compacting and replacing the file
//	history*.go        keeping the states of different clusters apart
//	schema_*.go        members with different schemas
//	admin_*.go         reads and writes without generated code, for the admin API
//	export.go          writing backups
//	import*.go         restoring backups
