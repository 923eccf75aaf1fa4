// Package apptest runs the start function of a service in the simulator, with virtual time and simulated disks.
//
//	c := apptest.Simulate(t, sim.Options{Nodes: 3}, start)
//	c.Do("n0", httptest.NewRequest("PUT", "/l/go?url=https://go.dev", nil))
//	c.Node("n0").Crash()
//	response := c.Do("n1", httptest.NewRequest("GET", "/l/go", nil))
//
// [Cluster.Stream] reads server-sent events, and [Cluster.Rollout] rehearses a deployment.
//
// The service must follow the rules of [hearsay.AnyNode]: it takes time and goroutines from its [app.App], and holds no mutex while it waits.
// [Run] is for a service that does not.
package apptest
