// Package logfile keeps the deltas of cluster state, the quorum or a disk store in a file, or in memory for simulations.
// docs/internals/formats.md has the format.
//
// A log only grows at its end, until [Log.Replace] renames a new file over it. So each prefix is an earlier state, and so
// is a copy that was read from the beginning to the end. The exception is a copy that has read a part of an incomplete
// delta just before another delta took its place: it counts as damaged.
//
// A crash leaves a last delta that ends early, is zero from some byte on, or lacks sectors. It is dropped, except that the
// quorum accepts no missing sectors. All other damage is an error, also in the last delta, which may have been confirmed.
//
//	log.go     appending and replacing, on any storage
//	format.go  the bytes, and how they are written
//	scan.go    reading, and the difference between a crash and damage
//	holes.go   missing sectors in the last delta
//	rewrite.go a last delta that may only be in the system's cache
//	file.go    a real file, which package safefile locks and replaces
//	reserve.go space for the time when the disk is full
//	remedy.go  the texts of its errors
//	memory.go  bytes in memory
package logfile
