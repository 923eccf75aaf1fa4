// Package limiter shows how to test a service that uses hearsay. The service
// enforces a limit of requests per second that all members of a cluster share.
//
// Each member publishes its demand as replicated state. Its share of the limit is
// proportional to its part of the total demand. A member computes the share from
// the state that it holds, so it serves a request without asking another member.
//
// The service takes a hearsay.AnyNode, so the same code runs in three environments:
//
//   - In production, on a node of hearsay.Start.
//   - In a simulated cluster (limiter_test.go), everything runs on one goroutine in
//     virtual time. A split, a crash or a pause is one line, and a seed repeats a run
//     exactly.
//   - In a bubble of testing/synctest (bubble_test.go), the service runs on real nodes
//     over a simulated network, and may start goroutines.
//
// The tests check the guarantee that gossip can give. After the members have received
// each other's state, the shares of all connected members add up to the limit. During
// a split into two sides, each side uses the whole limit.
package limiter
