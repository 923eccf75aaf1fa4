// Package locks is what package quorum offers to hearsay's other packages. They depend on these interfaces, so a program
// links Raft only if it imports quorum itself.
package locks
