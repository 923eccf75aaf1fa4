// Package checks runs an agent's health checks and publishes the member's health.
//
// The published health is the worst of three sources, so none can override another: the result of the checks, the
// health that an operator or the service reported, and unhealthy once the node is draining.
//
// A check is pending until its first result. Until then it inherits the overall result from the time it was added,
// which is unhealthy at startup. A reload therefore neither removes a working member nor restores a broken one.
package checks
