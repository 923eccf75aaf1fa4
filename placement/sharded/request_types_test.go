package sharded_test

import (
	"context"
	"errors"
	"fmt"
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

// runCaller lets a cluster settle, and then runs a function on n0 to its end.
func runCaller(t *testing.T, options sim.Options, call func(*sim.Cluster)) {
	c, err := sim.New(options)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	settled, hasReturned := c.Run(30*time.Second), false
	c.Node("n0").Go(func() {
		call(c)
		hasReturned = true
	})
	err = errors.Join(settled, c.Until(func() bool { return hasReturned }, 5*time.Minute))
	if err != nil {
		t.Error(err)
	}
}

func TestSimulatedKeyedCallChecksTypesWhereverTheKeyIs(t *testing.T) {
	handled := sharded.ByKey(hearsay.NewMethod[wire.BoolValue, wire.BoolValue]("m")).ReadOnly()
	called := sharded.ByKey(hearsay.NewMethod[wire.Int32Value, wire.Int32Value]("m")).ReadOnly()
	services := map[string]*sharded.Service{}
	main := func(n *sim.Node) (err error) {
		group, err := quorum.Start(n, quorum.Config{Expect: 3})
		if err != nil {
			return err
		}
		services[n.ID()], err = sharded.Start(n, sharded.Config{Placement: placement.Config{Shards: 16, Copies: 1, Quorum: group}}, emptyStore{})
		if err != nil {
			return err
		}
		return handled.Handle(services[n.ID()], func(context.Context, string, *wire.BoolValue) (*wire.BoolValue, error) {
			return &wire.BoolValue{Value: true}, nil
		})
	}
	runCaller(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Main: main}, func(c *sim.Cluster) {
		c.Cut(c.Node("n0"), c.Node("n2")) // so the reads for n2 are relayed
		for key := range 30 {
			for value, want := range []string{"response has field 1 as bool", "has sent field 1 as int32"} {
				_, err := called.Call(context.Background(), services["n0"], fmt.Sprint(key), &wire.Int32Value{Value: int32(value)})
				if !strings.Contains(fmt.Sprint(err), want) {
					t.Errorf("key %d: got %v, want %q", key, err, want)
				}
			}
		}
	})
}

func TestSimulatedUpdateWithOtherTypesChangesNothing(t *testing.T) {
	handled := sharded.NewUpdate("u", func(item *sharded.Item[wire.Empty], _ *wire.BoolValue) (*wire.BoolValue, error) {
		item.Value = &wire.Empty{}
		return &wire.BoolValue{Value: true}, nil
	})
	called := sharded.NewUpdate("u", func(*sharded.Item[wire.Empty], *wire.Int32Value) (*wire.Int32Value, error) { return nil, nil })
	var values *sharded.Map[wire.Empty]
	main := func(n *sim.Node) error {
		group, err := quorum.Start(n, quorum.Config{Expect: 1})
		if err != nil {
			return err
		}
		config := sharded.Config{Placement: placement.Config{Shards: 4, Copies: 1, Quorum: group}}
		values, err = sharded.StartMap[wire.Empty](n, config, nil, handled)
		return err
	}
	withDisk := func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} }
	runCaller(t, sim.Options{Nodes: 1, Config: withDisk, Seed: testenv.Seed(1), Main: main}, func(*sim.Cluster) {
		for value, want := range []string{"response has field 1 as bool", "has sent field 1 as int32"} {
			_, err := called.Call(context.Background(), values, "key", &wire.Int32Value{Value: int32(value)})
			_, getErr := values.Get(context.Background(), "key")
			if !strings.Contains(fmt.Sprint(err), want) || !errors.Is(getErr, sharded.ErrNotFound) {
				t.Errorf("got %v, want %q; Get has the error %v", err, want, getErr)
			}
		}
	})
}
