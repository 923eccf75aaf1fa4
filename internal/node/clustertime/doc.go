// Package clustertime tells the cluster time: the median of the wall clocks of some members. AnyNode.Now returns it, and maps,
// cluster state and jobs go by it, so that one wrong clock destroys nothing.
//
// A poll asks some members for their clocks, and yields a correction for this member's wall clock. With an even number of
// clocks, the middle two can disagree. That is a tie, and the cluster time is then only known to lie between them.
//
// Each process has one Clock. It always responds to the polls of others, but polls only once a library has asked for it with
// nodeapi.Host.Clock. clock.go reads the time and decides when to poll, and poll.go compares the clocks.
package clustertime
