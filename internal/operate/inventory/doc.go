// Package inventory lists what a cluster runs: its maps, jobs and topics. The web UI shows them, and "hearsay status" the jobs.
//
// Gather asks a Node, which is in this process or behind an admin API (node.go). Some nodes can tell only a part, so the Facts keep
// the reason for each gap. Maps and Jobs make lists of whatever is known, and ask nobody.
package inventory
