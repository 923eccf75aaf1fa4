// Package checks runs the health checks of an agent, and publishes the health of its member.
//
// That health is the worst of three: the verdict of the checks, what an operator or the service has reported, and
// unhealthy once the node drains. So none of them can undo another.
//
// A check is pending until its first result. Meanwhile it has the verdict that the checks had when it was added:
// unhealthy at the start of the agent. So a reload takes no working member out, and brings no broken one back.
package checks
