// Package diskstore keeps a member's share of a sharded service in a directory. Its values need not fit the memory.
// [OpenIn] opens a store in the data directory of a real or simulated node, and [Open] in any real directory.
//
// A commit appends to a write-ahead log, and syncs once. In the background, checkpoints move the contents of a full log into
// a bbolt database, while a second log takes the commits. Keys, values and notes have checksums. While the disk is full or
// failing, commits return an error, and they resume by themselves. The space of deleted values returns to the file system.
//
// Copy the directory only while the Store is closed, or from an atomic snapshot of the file system.
//
// Three kinds of damage are not caught at once. A log that is cut short looks like a commit that never finished, and the other replicas
// make up for it. If a page loses whole records while the store is open, their keys can read as missing until the next start. A damaged
// length in a leaf page of the database can make the process run out of memory.
package diskstore

// The store has two namespaces: the application's keys with their values, and notes. A note is a small named record in which
// package sharded keeps metadata, such as the version of a key. In both, a nil slice stands for a deletion or for absence,
// and differs from an empty slice.
//
// The files of this package, from the API down to the disk:
//
//	store.go          the API, and the writes that are not committed yet
//	datadir.go        the place of a store in its node's data directory
//	engine.go         the committed data: two write-ahead logs over a database
//	wal.go            one write-ahead log, and the encoding of batches
//	changes.go        the contents of a log in memory
//	checkpoint.go     copying a full log into the database
//	idle.go           checkpoints of a store that gets few commits
//	compaction.go     rewriting a database that is mostly empty
//	migration.go      converting a database of format 1
//	database.go       the bbolt database, and reopening or replacing its file
//	usage.go          how much of the database can take new data
//	writing.go        the size of a transaction, and how full its pages get
//	layout*.go        the buckets and records of format 2, and reading those of format 1
//	handle.go         one opening of the file, and the failures from which bbolt does not recover
//	preload_*.go      reading ahead of a scan
//	system_*.go       free space and locks
//	pagecheck.go      the check of bbolt's own structure, before the database is opened
//	directory.go      the names of the files, and the version of their format
//	errors.go         causes and remedies
//	sim_disk.go       what replaces the engine on a simulated disk
//	sim_realfiles.go  releasing real files after a simulated crash
