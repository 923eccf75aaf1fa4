package sharded_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The services of this file set only what they must.

// cartDisk is a cartStore that counts as durable. No process of these tests restarts.
type cartDisk struct {
	*cartStore
	notes map[string][]byte
}

func (d cartDisk) Notes() (map[string][]byte, error) { return maps.Clone(d.notes), nil }
func (d cartDisk) Keys() ([]string, error)           { return nil, nil }

func (d cartDisk) SetNote(name string, note []byte) error {
	d.notes[name] = slices.Clone(note)
	return nil
}

// plainCluster is a simulation whose first three members vote.
type plainCluster struct {
	*sim.Cluster
	t *testing.T
}

func startPlain(t *testing.T, nodes int, start func(*sim.Node, *quorum.Group) error) plainCluster {
	t.Helper()
	simulation, err := sim.New(sim.Options{
		Nodes: nodes, Seed: testenv.Seed(1), Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} },
		Main: func(n *sim.Node) error {
			var config quorum.Config
			if n.Index() < 3 {
				config.Expect = min(nodes, 3)
			}
			group, err := quorum.Start(n, config)
			if err != nil {
				return err
			}
			return start(n, group)
		},
	})
	c := plainCluster{simulation, t}
	c.check(err)
	t.Cleanup(c.Close)
	c.check(c.Run(20 * time.Second))
	return c
}

func (c plainCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// onFirst runs a function on the first member, until it returns.
func (c plainCluster) onFirst(f func()) {
	c.t.Helper()
	isDone := false
	c.Nodes()[0].Go(func() { f(); isDone = true })
	c.check(c.Until(func() bool { return isDone }, 20*time.Minute))
}

// checkCartsOutlast adds to each cart before and during a fault of the last of three members, which lasts for 30 s.
func checkCartsOutlast(t *testing.T, start func(*sim.Node, *quorum.Group, *cartStore) (*sharded.Service, error), fault func(plainCluster)) {
	services := map[int]*sharded.Service{}
	c := startPlain(t, 3, func(n *sim.Node, group *quorum.Group) error {
		store := &cartStore{}
		service, err := start(n, group, store)
		if err != nil {
			return err
		}
		services[n.Index()] = service
		return errors.Join(addItem.Handle(service, store.add), listItems.Handle(service, store.list))
	})
	const carts = 30
	add := func(item string) {
		for i := range carts {
			if _, err := addItem.Call(context.Background(), services[0], fmt.Sprint("user", i), &wire.StringValue{Value: item}); err != nil {
				t.Errorf("adding %s to cart %d: %v", item, i, err)
			}
		}
	}
	c.onFirst(func() { add("tea") })
	fault(c)
	c.check(c.Run(25 * time.Second))
	c.onFirst(func() { add("milk") })
	c.check(c.Run(5 * time.Second))
	c.Heal()
	c.check(c.Run(time.Minute))
	c.onFirst(func() {
		for i := range carts {
			cart, err := listItems.Call(context.Background(), services[0], fmt.Sprint("user", i), &wire.Empty{})
			if err != nil || cart.Value != "tea\nmilk\n" {
				t.Errorf("cart %d: %v, %v", i, cart, err)
			}
		}
	})
}

func TestServiceOnDiskKeepsItsWritesThroughAPauseByDefault(t *testing.T) {
	checkCartsOutlast(t, func(n *sim.Node, _ *quorum.Group, store *cartStore) (*sharded.Service, error) {
		return sharded.Start(n, sharded.Config{Placement: placement.Config{Shards: 8}}, cartDisk{store, map[string][]byte{}})
	}, func(c plainCluster) { c.Nodes()[2].Pause(30 * time.Second) })
}

func TestServiceInMemoryKeepsItsWritesThroughAPartitionByDefault(t *testing.T) {
	checkCartsOutlast(t, func(n *sim.Node, group *quorum.Group, store *cartStore) (*sharded.Service, error) {
		return sharded.Start(n, sharded.Config{Placement: placement.Config{Shards: 8, Quorum: group}}, store)
	}, func(c plainCluster) { c.Split(c.Nodes()[2:]) })
}

func TestMapInMemoryWaitsForReplicasThatAreCutOffByDefault(t *testing.T) {
	var names *sharded.Map[wire.StringValue]
	c := startPlain(t, 6, func(n *sim.Node, group *quorum.Group) error {
		m, err := sharded.StartMap[wire.StringValue](n, sharded.Config{Placement: placement.Config{Shards: 16, Quorum: group}}, nil)
		if n.Index() == 0 {
			names = m
		}
		return err
	})
	// The first member, and most voters, must stay together.
	var key string
	var owners []string
	for i := 0; key == ""; i++ {
		owners = names.Shards().Owners([]byte(fmt.Sprint("name", i)))
		hasTwoVoters := slices.Contains(owners, "n1") && slices.Contains(owners, "n2")
		if !slices.Contains(owners, "n0") && !hasTwoVoters {
			key = fmt.Sprint("name", i)
		} else if i > 1000 {
			t.Fatal("no key has such owners")
		}
	}
	ctx := context.Background()
	c.onFirst(func() {
		if isNew, err := names.Create(ctx, key, &wire.StringValue{Value: "first"}, 0); !isNew {
			t.Errorf("the first Create fails with %v", err)
		}
	})
	c.Split([]*sim.Node{c.Node(owners[0]), c.Node(owners[1]), c.Node(owners[2])})
	c.check(c.Run(30 * time.Second))
	c.onFirst(func() {
		if isNew, err := names.Create(ctx, key, &wire.StringValue{Value: "second"}, 0); isNew || !errors.Is(err, hearsay.ErrNotCalled) {
			t.Errorf("the second Create returns %t, %v", isNew, err)
		}
	})
	c.Heal()
	c.check(c.Run(time.Minute))
	c.onFirst(func() {
		if name, err := names.Get(ctx, key); err != nil || name.Value != "first" {
			t.Errorf("after the partition: %v, %v", name, err)
		}
	})
}

func TestClusterOfOneServesFromItsDiskByDefault(t *testing.T) {
	var service *sharded.Service
	c := startPlain(t, 1, func(n *sim.Node, _ *quorum.Group) (err error) {
		store := &cartStore{}
		service, err = sharded.Start(n, sharded.Config{Placement: placement.Config{Shards: 4}}, cartDisk{store, map[string][]byte{}})
		if err != nil {
			return err
		}
		return addItem.Handle(service, store.add)
	})
	c.onFirst(func() {
		if err := addToCart(context.Background(), service, "user", "tea"); err != nil {
			t.Error(err)
		}
	})
}

func TestClusterOfOneInMemoryWaitsAfterACrashButNotAfterAStop(t *testing.T) {
	var names *sharded.Map[wire.StringValue]
	c := startPlain(t, 1, func(n *sim.Node, _ *quorum.Group) (err error) {
		names, err = sharded.StartMap[wire.StringValue](n, sharded.Config{Placement: placement.Config{Shards: 4}}, nil)
		return err
	})
	n := c.Nodes()[0]
	create := func() (isNew bool, err error) {
		c.check(c.Run(10 * time.Second))
		c.onFirst(func() { isNew, err = names.Create(context.Background(), "name", &wire.StringValue{}, 0) })
		return isNew, err
	}
	for range 3 {
		if isNew, err := create(); !isNew {
			t.Fatalf("after a start, Create fails with %v", err)
		}
		n.Go(func() { _ = n.LeaveAndWait(n.Context(time.Minute)) })
		c.check(c.Until(func() bool { return !n.Running() }, time.Minute))
		n.Start()
	}
	_, err := create()
	c.check(err)
	n.Restart()
	if _, err := create(); !errors.Is(err, hearsay.ErrNotCalled) || !strings.Contains(err.Error(), "Config.Cache") {
		t.Errorf("after a crash, Create fails with %v", err)
	}
}

func TestCacheRefusesADurableStore(t *testing.T) {
	startPlain(t, 1, func(n *sim.Node, _ *quorum.Group) error {
		_, err := sharded.Start(n, sharded.Config{Placement: placement.Config{Shards: 4}, Cache: true}, cartDisk{})
		if err == nil || !strings.Contains(err.Error(), "leave Cache unset") {
			t.Errorf("Start returns %v", err)
		}
		return nil
	})
}
