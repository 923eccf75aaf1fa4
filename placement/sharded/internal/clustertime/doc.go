// Package clustertime tells the cluster time: the median of the wall clocks of some members. Versions, expiry and the age of
// tombstones use it, so that one wrong clock destroys nothing.
//
// A poll asks some members for their clocks, and yields a correction for this member's wall clock. With an even number of
// clocks, the middle two can disagree. That is a tie, and the cluster time is then only known to lie between them.
package clustertime
