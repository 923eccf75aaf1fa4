// Package clusterstatetest helps to test cluster state in the simulations of package sim. clusterstate.Open works there
// unchanged, and keeps the state on the simulated disk if the node has a hearsay.Config.DataDir.
//
//	cluster, err := sim.New(sim.Options{Nodes: 5, Seed: seed, Main: func(n *sim.Node) error {
//		store, err := clusterstate.Open(n, clusterstate.Config{})
//		…
//	}})
//	…
//	err = cluster.Until(clusterstatetest.Equal(cluster), time.Minute)
package clusterstatetest
