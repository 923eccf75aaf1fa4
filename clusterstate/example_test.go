package clusterstate_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/clusterstatetest"
	appv1 "github.com/hearsay-gossip/hearsay/clusterstate/internal/testschema/gen/after"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This example sets and reads a feature flag. Package appv1 is generated from a schema with this message:
//
//	message Control {
//	  option (hearsay.v1.message).state = STATE_SCOPE_CLUSTER;
//
//	  map<string, bool> flags = 1;
//	  map<string, Ban> bans = 2 [(hearsay.v1.field) = {merge: MERGE_MAX, by: "until", expires: "until"}];
//	  int64 signups = 3 [(hearsay.v1.field).merge = MERGE_SUM];
//	}
func Example() {
	ctx := context.Background()
	node, err := hearsay.Start(ctx, hearsay.Config{
		NodeID:    "node-1",
		Cluster:   "example",
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	})
	check(err)
	defer node.Leave(ctx) // also closes the store

	store, err := clusterstate.Open(node, clusterstate.Config{})
	check(err)
	check(store.WaitLoaded(ctx))
	control := appv1.NewControlState(store)

	check(control.Flags.Set("checkout", true))
	enabled, found := control.Flags.Get("checkout")
	fmt.Println(enabled, found)
	// Output: true true
}

// Update renames a flag atomically: no member sees both names, or neither.
func Example_update() {
	node, store := startMember("")
	defer node.Close()
	control := appv1.NewControlState(store)
	check(control.Flags.Set("checkout", true))

	err := control.Update(func(tx *appv1.ControlState) error {
		return errors.Join(tx.Flags.Set("new-checkout", true), tx.Flags.Remove("checkout"))
	})
	check(err)
	for name, enabled := range control.Flags.All() {
		fmt.Println(name, enabled)
	}
	// Output: new-checkout true
}

// A ban disappears at the time in its until field.
func Example_expiry() {
	cluster, controls := simulateMembers()
	defer cluster.Close()
	node, control := cluster.Node("n0"), controls["n0"]

	until := wire.NewTimestamp(node.Now().Add(time.Minute))
	check(control.Bans.Set("mallory", &appv1.Ban{Until: until}))

	for range 2 {
		check(cluster.Run(40 * time.Second))
		_, banned := controls["n1"].Bans.Get("mallory")
		fmt.Println("banned:", banned)
	}
	// Output:
	// banned: true
	// banned: false
}

func ExampleMap_Changes() {
	node, store := startMember("")
	defer node.Close()
	control := appv1.NewControlState(store)
	check(control.Flags.Set("checkout", true))

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	// apply deletes the flag to cause a second change, and stops the loop when that arrives.
	apply := func(name string, enabled, removed bool) {
		fmt.Printf("%s: enabled=%t removed=%t\n", name, enabled, removed)
		if removed {
			cancel()
		} else {
			check(control.Flags.Remove(name))
		}
	}
	for change := range control.Flags.Changes(ctx) {
		apply(change.Key, change.Value, change.Removed)
	}
	// Output:
	// checkout: enabled=true removed=false
	// checkout: enabled=false removed=true
}

// Both sides of a partition write the same key. The last writer wins, and Conflicts shows both values.
func ExampleMap_Conflicts() {
	cluster, controls := simulateMembers()
	defer cluster.Close()

	cluster.Split(cluster.Nodes()[:1], cluster.Nodes()[1:])
	check(controls["n0"].Flags.Set("checkout", true))
	check(cluster.Run(time.Second))
	check(controls["n1"].Flags.Set("checkout", false))
	cluster.Heal()
	check(cluster.Until(clusterstatetest.Equal(cluster), time.Minute))

	enabled, _ := controls["n0"].Flags.Get("checkout")
	fmt.Println(enabled, controls["n0"].Flags.Conflicts("checkout"))
	// Output: false [false true]
}

// A counter includes the additions from both sides of a partition.
func ExampleCounter() {
	cluster, controls := simulateMembers()
	defer cluster.Close()

	cluster.Split(cluster.Nodes()[:1], cluster.Nodes()[1:])
	check(controls["n0"].Signups.Add(2))
	check(controls["n1"].Signups.Add(3))
	cluster.Heal()
	check(cluster.Until(clusterstatetest.Equal(cluster), time.Minute))
	fmt.Println(controls["n2"].Signups.Get())
	// Output: 5
}

// With a data directory, a confirmed write survives a restart of the whole cluster.
func ExampleStore_Wait() {
	ctx := context.Background()
	dataDir, err := os.MkdirTemp("", "hearsay")
	check(err)
	defer os.RemoveAll(dataDir)
	node, store := startMember(dataDir)
	control := appv1.NewControlState(store)

	check(control.Flags.Set("checkout", true))
	check(store.Wait(ctx, clusterstate.All))
	check(node.Leave(ctx))

	node, store = startMember(dataDir)
	defer node.Leave(ctx)
	fmt.Println(appv1.NewControlState(store).Flags.Get("checkout"))
	// Output: true true
}

// startMember starts a single-node cluster and loads its store. dataDir may be empty.
func startMember(dataDir string) (*hearsay.Node, *clusterstate.Store) {
	ctx := context.Background()
	node, err := hearsay.Start(ctx, hearsay.Config{
		NodeID:    "node-1",
		Cluster:   "example",
		DataDir:   dataDir,
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	})
	check(err)
	store, err := clusterstate.Open(node, clusterstate.Config{})
	check(err)
	check(store.WaitLoaded(ctx))
	return node, store
}

// simulateMembers returns a simulated cluster of three loaded members, and their handles by node ID.
func simulateMembers() (*sim.Cluster, map[string]*appv1.ControlState) {
	controls := map[string]*appv1.ControlState{}
	withDisk := func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} }
	cluster, err := sim.New(sim.Options{Nodes: 3, Config: withDisk, Main: func(n *sim.Node) error {
		store, err := clusterstate.Open(n, clusterstate.Config{})
		if err != nil {
			return err
		}
		controls[n.ID()] = appv1.NewControlState(store)
		return nil
	}})
	check(err)
	check(cluster.Until(clusterstatetest.Equal(cluster), time.Minute))
	return cluster, controls
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
