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
// The package needs Linux, because each member has an address of its own in 127.0.0.0/8.
package serftrial
