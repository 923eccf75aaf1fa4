// Package ledger is the data structure behind cluster state, an observed-remove map that is replicated as a delta CRDT, and
// the anti-entropy protocol by which two replicas find and repair their differences. It has no lock, clock, goroutine or
// socket: clusterstate.Store supplies them. It interprets no values except the subtotals of counters.
//
// A writer is one process, with a random ID that is never used again. It gives its writes sequence numbers, from 1. A writer
// ID and a sequence number form a dot, which identifies a write. The content of a write is an [Entry].
//
// A [Ledger] is one replica. For each writer it has the head, the highest sequence number that it has seen; it has then seen
// all lower numbers too. The heads together are its causal context: the set of all dots seen. A dot in that set is live if the
// ledger has its entry, and deleted otherwise. So a deleted value needs no tombstone, no marker that stays in its place. Each
// dot goes one way, from unseen to live to deleted, and a merge takes the later stage.
//
// A write deletes the entries of its key that its own ledger has. Concurrent writes all stay live, and readers choose.
//
// A [Delta] says which dots of some ranges are live. It is merged whole or not at all, and the receiver then has all that the
// sender had at one instant. Otherwise the deletion of an overwritten value could spread without the new value.
//
//	ledger.go          the replica, and the merge
//	entry.go           the encoding of a write
//	writer.go          the entries by dot, for replication
//	snapshot.go        the entries by key, for readers without a lock
//	snapshot_tree.go   the hash trie of a snapshot
//	snapshot_order.go  the sorted keys of a snapshot
//	write.go           local writes
//	counter.go         local writes to counters
//	counter_tally.go   how a counter is removed while others add to it
//	import.go          support for importing backups
//	delta.go           deltas, and their encoding in pages
//	backlog.go         what a peer or a file still lacks
//	link.go            anti-entropy: the sender
//	receiver.go        anti-entropy: the receiver
//
// The folder spin has models of the removal and of the link for the Spin model checker. checker_test.go compares the code with
// a naive model.
package ledger
