package compat

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// noQuorumFile has the stores of four members whose service had no quorum. The last one has crashed before all keys were
// changed or deleted.
const noQuorumFile = "testdata/42c61fe9/stores-without-quorum.json"

// The service of noQuorumFile.
const (
	noQuorumShards = 8
	noQuorumKeys   = 40
)

type noQuorumRecord struct {
	Stores []recordedStore
	// Values has the last value of each key that was not deleted.
	Values map[string]string
}

// TestReleasedStoresWithoutQuorum starts a service with a quorum on these stores, after a stop of all members. A key may wait
// while a member is missing, but never has another value.
func TestReleasedStoresWithoutQuorum(t *testing.T) {
	testenv.Slow(t)
	for name, plan := range map[string]startPlan{
		"all return":                   {shards: noQuorumShards, expect: 3, clock: time.Hour},
		"the clocks are behind":        {shards: noQuorumShards, expect: 3, clock: -time.Hour},
		"twice the shards":             {shards: 2 * noQuorumShards, expect: 3, clock: time.Hour},
		"the outdated member is late":  {shards: noQuorumShards, expect: 3, clock: time.Hour, late: map[int]bool{3: true}},
		"two current members are late": {shards: noQuorumShards, expect: 2, clock: time.Hour, late: map[int]bool{1: true, 2: true}},
	} {
		t.Run(name, func(t *testing.T) {
			var recorded noQuorumRecord
			readJSON(t, noQuorumFile, &recorded)
			c := plan.start(t, recorded.Stores)
			if len(plan.late) > 0 {
				must(t, c.Run(lateness-time.Minute))
				c.checkValues(recorded.Values)
			}
			must(t, c.Run(3*time.Minute))
			if served := c.checkValues(recorded.Values); served != noQuorumKeys {
				t.Errorf("%d of %d keys are served", served, noQuorumKeys)
			}
			c.forEachKey(func(store recordedStore, key string) { store.Data[key], recorded.Values[key] = "newest", "newest" })
			c.Nodes()[0].Crash()
			must(t, c.Run(time.Minute))
			c.checkValues(recorded.Values)
		})
	}
}

// New members cannot know of the stores, and begin empty. The stores must then stay as they are.
func TestReleasedStoresOutlastAnEmptyQuorum(t *testing.T) {
	testenv.Slow(t)
	var recorded, before noQuorumRecord
	readJSON(t, noQuorumFile, &recorded)
	readJSON(t, noQuorumFile, &before)
	plan := startPlan{shards: noQuorumShards, expect: 3, clock: time.Hour, late: map[int]bool{0: true, 1: true, 2: true, 3: true}}
	c := plan.start(t, append(recorded.Stores, emptyStore(), emptyStore(), emptyStore()))
	must(t, c.Run(lateness+2*time.Minute))
	for i, store := range before.Stores {
		if !maps.Equal(store.Data, recorded.Stores[i].Data) {
			t.Errorf("the store of n%d has %v, and had %v", i, recorded.Stores[i].Data, store.Data)
		}
	}
}

func emptyStore() recordedStore { return recordedStore{map[string]string{}, map[string][]byte{}} }

// lateness is the time after which the late members start their service.
const lateness = 5 * time.Minute

// startPlan says how members start on their stores.
type startPlan struct {
	shards int
	// expect is that of the quorum.
	expect int
	// clock is the distance of all clocks from those of the recording.
	clock time.Duration
	// late has the indexes of the members that start their quorum and service after lateness.
	late map[int]bool
}

// storeCluster is a simulated cluster with a member for each store.
type storeCluster struct {
	*sim.Cluster
	t        *testing.T
	stores   []recordedStore
	services []*sharded.Service
}

func (s startPlan) start(t *testing.T, stores []recordedStore) *storeCluster {
	c := &storeCluster{t: t, stores: stores, services: make([]*sharded.Service, len(stores))}
	serve := func(n *sim.Node) {
		group, err := quorum.Start(n, quorum.Config{Expect: s.expect})
		must(t, err)
		config := placement.Config{Shards: s.shards, Copies: 2, Quorum: group}
		c.services[n.Index()], err = sharded.Start(n, sharded.Config{Placement: config}, stores[n.Index()])
		must(t, err)
	}
	var err error
	c.Cluster, err = sim.New(sim.Options{
		Nodes:  len(stores),
		Seed:   testenv.Seed(1),
		Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} },
		Main: func(n *sim.Node) error {
			n.ShiftClock(s.clock)
			if s.late[n.Index()] {
				n.After(lateness, func() { n.Go(func() { serve(n) }) })
			} else {
				serve(n)
			}
			return nil
		},
	})
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

// forEachKey calls do for each key on its leaseholder, and returns the number of keys that have one.
func (c *storeCluster) forEachKey(do func(store recordedStore, key string)) (served int) {
	const timeout = 2 * time.Second
	for i, n := range c.Nodes() {
		if !n.Running() || c.services[i] == nil {
			continue
		}
		for number := range noQuorumKeys {
			n.Go(func() {
				ctx, cancel := n.WithTimeout(context.Background(), timeout)
				defer cancel()
				key := fmt.Sprint("key", number)
				if c.services[i].Do(ctx, key, func(uint64) { do(c.stores[i], key) }) == nil {
					served++
				}
			})
		}
	}
	must(c.t, c.Run(timeout+time.Second))
	return served
}

// checkValues fails if a leaseholder has another value, and returns the number of keys that have a leaseholder.
func (c *storeCluster) checkValues(want map[string]string) (served int) {
	return c.forEachKey(func(store recordedStore, key string) {
		if store.Data[key] != want[key] {
			c.t.Errorf("the key %s has %q, want %q", key, store.Data[key], want[key])
		}
	})
}
