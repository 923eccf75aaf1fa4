// Package safefile creates, locks and replaces files, so that neither a crash nor a second process leaves them half written.
// It knows nothing about their contents: package smallfile reads small files, and package logfile has the format of logs.
//
// The locks are part of the compatibility between releases, because an old and a new process can meet in one data directory.
// So they must remain flock(2) on the same file on Unix, and a sharing mode on Windows.
//
//	create.go    new files and folders, and syncing their names
//	replace.go   replacing a whole file, or renaming it out of the way
//	locked.go    a data file that one process keeps open and locked, even while it replaces the file
//	lockfile.go  files that exist only to be locked
//	lock_*.go    the system calls for locks
//	owner_*.go   the owner of a file
package safefile
