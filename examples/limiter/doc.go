// Package limiter shows how to test a service that uses hearsay. The service enforces a cluster-wide rate limit.
//
// Each member publishes its demand as member state, and gets a share of the limit in proportion to that demand. It
// computes the share locally, so serving a request involves no other member.
//
// The service takes a hearsay.AnyNode, so the same code runs in three environments:
//
//   - In production, on a node returned by hearsay.Start.
//   - In a simulated cluster (limiter_test.go), in virtual time. Injecting a partition, crash or pause takes one
//     line, and a seed reproduces a run exactly.
//   - In a testing/synctest bubble (bubble_test.go), on real nodes over a simulated network, where the service may
//     start goroutines.
//
// The tests check what gossip can guarantee: once connected members have each other's state, their shares add up to
// the limit. During a partition, each side uses the whole limit.
package limiter
