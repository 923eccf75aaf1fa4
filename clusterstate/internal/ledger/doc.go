// Package ledger has the data of cluster state, and the rules by which two members make it equal. It has no lock, clock,
// goroutine or socket, and interprets no value but the parts of counters.
//
// A writer is one process, with a random ID that is never used again. It numbers its writes. For each writer, a [Ledger]
// has the head, which is the greatest number that it has seen, and the live entries. A number up to the head without an
// entry is dead. So each write goes one way, from unknown to live to dead, and a merge takes the later stage. A write
// ends the entries of its key that its writer has, and the removal of a value leaves nothing behind.
//
// A [Delta] says which writes of some ranges are live. It is merged whole or not at all, and then the receiver has all
// that the sender had at one instant. Otherwise the end of a value could spread without its successor.
//
//	entry.go     the bytes of a write
//	ledger.go    the writers, and the merge
//	write.go     the own writes, as deltas; restore.go has those of imports
//	tally.go     how counters are reset; counter.go has their writes
//	snapshot.go  the entries by key, for readers without a lock; tree.go has its data structure
//	delta.go     deltas, and their pages; replay.go reduces those of an imported file
//	debts.go     what a neighbour or a file lacks
//	link.go      the sender: compare, owe, send
//	receiver.go  its other end
//
// The folder spin has models of the removal and of the link. checker_test.go compares the code with a naive model.
package ledger
