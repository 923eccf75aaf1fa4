// Package placementtest has checks for services that use package placement, on simulated clusters
// (package sim). [OneOwner] and [OneHolder] are rules for sim.Cluster.Always. [Writes] finds lost writes.
//
// Use few shards: each simulated node computes the owners after each change.
package placementtest
