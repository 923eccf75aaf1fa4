// Package diskstore keeps a member's share of a sharded service in a directory. Its values need not fit the memory.
//
// A commit appends to a write-ahead log, and syncs once. In the background, checkpoints move the contents of a full log into
// a bbolt database, while a second log takes the commits. Keys, values and notes have checksums. While the disk is full or
// failing, commits return an error, and they resume by themselves.
//
// Copy the directory only while the Store is closed, or from an atomic snapshot of the file system.
package diskstore

// The files of this package:
//
//	store.go       the API, and the writes that are not committed yet
//	engine.go      the committed data: two logs over a tree
//	wal.go         a log, and the encoding of batches
//	checkpoint.go  moving a log into the tree
//	tree.go        the bbolt database
//	index.go       its keys and notes, with their checksums
//	pages.go       the check of bbolt's own structure
//	directory.go   the names of the files, and the version of their format
//	errors.go      causes and remedies
