// Package clusterstatetest runs cluster state in the simulations of package sim.
//
//	cluster, err := sim.New(sim.Options{Nodes: 5, Seed: seed, Main: func(n *sim.Node) error {
//		store, err := clusterstatetest.Open(n, clusterstate.Config{File: "control.db"})
//		…
//	}})
//	…
//	err = cluster.Until(clusterstatetest.Equal(cluster), time.Minute)
package clusterstatetest
