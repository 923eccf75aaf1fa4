// Package claims has the rules by which the gossip lease gives each shard at most one leaseholder. It has no clock and no
// I/O: placement/gossip_review.go supplies the inputs and runs the timers. [State] has the argument for safety.
package claims
