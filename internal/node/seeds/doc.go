// Package seeds gives a real node the addresses at which it looks for its cluster.
//
//	watch.go      resolves the seeds for as long as the node runs, and logs problems
//	reachable.go  selects the addresses to which the node can send
package seeds
