// Package clusterstate keeps values that any member writes, and that outlive their writer: feature flags, bans, a registry,
// counters. Each member that opens a [Store] has all of them in memory, and reads without a lock or a message.
//
// A schema marks a message as cluster state, and the generator emits a handle for each field:
//
//	store, err := clusterstate.Open(node, clusterstate.Config{}) // with a file in the node's DataDir
//	…
//	defer store.Close(context.Background())
//	control := appv1.NewControlState(store)
//	err = store.WaitLoaded(ctx)
//
//	err = control.Flags.Set("checkout", true)
//	err = store.Wait(ctx, 3) // until three members have it
//	isOn, _ := control.Flags.Get("checkout")
//
// The node's Leave hands the last writes to another member, and returns an error if it cannot.
//
// A write ends the earlier writes of its key that its member has seen. Among concurrent writes, the rule of the field chooses
// when a program reads. There are no locks and no compare-and-set.
//
// docs/cluster-state.md has the guarantees with their assumptions, and the limits. Package clusterstatetest is for
// simulations.
package clusterstate
