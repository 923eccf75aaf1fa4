// Package raftlog keeps the log of one Raft replica in memory, and in a file. docs/internals/formats.md has the format.
package raftlog
