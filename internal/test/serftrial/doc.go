// Package serftrial runs clusters of serf processes on memberlist and on the bridge
// hearsaymemberlist. Its tests move such a cluster to hearsay and back, and rotate its keys. The
// program in the folder compare measures both.
//
//	make memberlist-trial
//	make compare NAME=serf
//
// All processes are the program in the folder member. It is built twice: with go.mod on
// memberlist, and with bridge.mod, whose replace lines put the bridge in its place. After a change
// of the dependencies, run both "go mod tidy" and "go mod tidy -modfile=bridge.mod".
//
// memberlist's gossip misses a member now and then, with or without the bridge. If a plain member
// misses the refutation of one that has returned from a kill, it logs "suspect timeout reached" a few
// seconds after the return, and the trial fails with one false report. Among 16 members in virtual
// time, that happens to about one in 8,000 plain members that see a suspect return. A trial has up to
// 600 such cases. It does not excuse the report, because a bridge that held up refutations would
// cause the same.
//
// The package needs Linux, because each member has an address of its own in 127.0.0.0/8.
package serftrial
