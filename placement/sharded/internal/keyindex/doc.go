// Package keyindex has what replication needs to know about the keys of one replica of a shard, without their data.
//
//   - Index has the version of each key, a log of the changes, and digests for comparing replicas.
//   - Scope is the set of keys in which two replicas differ.
//   - Requests has the IDs of recent writes, to recognise retries.
//
// The package does no I/O and reads no clock. Nothing in it is safe for concurrent use: package sharded holds the shard's
// mutex.
package keyindex
