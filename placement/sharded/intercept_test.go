package sharded_test

import (
	"context"
	"errors"
	"fmt"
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

type emptyStore struct{}

func (emptyStore) Save(string) ([]byte, error) { return nil, nil }
func (emptyStore) Load(string, []byte) error   { return nil }

func TestSimulatedKeyedCallIsAlikeWhereverTheKeyIs(t *testing.T) {
	type localValue struct{}
	who := sharded.ByKey(hearsay.NewMethod[wire.Empty, wire.Empty]("who")).ReadOnly()
	services, holders := map[string]*sharded.Service{}, map[string]bool{}
	var seen []hearsay.CallInfo
	c, err := sim.New(sim.Options{Nodes: 3, Seed: testenv.Seed(1), Main: func(n *sim.Node) (err error) {
		group, err := quorum.Start(n, quorum.Config{Expect: 3})
		if err != nil {
			return err
		}
		config := sharded.Config{Placement: placement.Config{Shards: 16, Copies: 1, Quorum: group}}
		if services[n.ID()], err = sharded.Start(n, config, emptyStore{}); err != nil {
			return err
		}
		err = hearsay.Intercept(n, func(ctx context.Context, call hearsay.CallInfo, next func(context.Context) error) error {
			seen = append(seen, call)
			return next(ctx)
		})
		return errors.Join(err, who.Handle(services[n.ID()], func(ctx context.Context, _ string, _ *wire.Empty) (*wire.Empty, error) {
			holders[n.ID()] = true
			return nil, hearsay.WithCode(fmt.Errorf("%s %d %v", hearsay.CallerID(ctx), len(hearsay.Header(ctx, "tenant")), ctx.Value(localValue{})), 404)
		}))
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	err = c.Run(30 * time.Second)
	c.Cut(c.Node("n0"), c.Node("n2")) // so the reads for n2 are relayed
	c.Node("n0").Go(func() {
		ctx := hearsay.WithHeader(context.WithValue(context.Background(), localValue{}, 1), "tenant", strings.Repeat("t", 8000))
		for i := range 30 {
			key := fmt.Sprint(i)
			seen = nil
			_, err := who.Call(ctx, services["n0"], key, nil)
			want := []hearsay.CallInfo{{Method: "who", Key: key}, {Method: "who", Key: key, Incoming: true}}
			if hearsay.CodeOf(err) != 404 || err.Error() != "n0 8000 <nil>" || !slices.Equal(seen, want) {
				t.Errorf("key %s: the error is %v, and the interceptors saw %v", key, err, seen)
			}
		}
	})
	if err := errors.Join(err, c.Run(time.Minute)); err != nil || len(holders) != 3 {
		t.Errorf("the handlers ran on %v, with the error %v", holders, err)
	}
}

func TestSimulatedInterceptorFailsOnlyTheWritesThatItPrevents(t *testing.T) {
	withDisk := func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} }
	var values *sharded.Map[wire.Empty]
	c, err := sim.New(sim.Options{Nodes: 1, Config: withDisk, Seed: testenv.Seed(1), Main: func(n *sim.Node) (err error) {
		group, err := quorum.Start(n, quorum.Config{Expect: 1})
		if err != nil {
			return err
		}
		if values, err = sharded.StartMap[wire.Empty](n, sharded.Config{Placement: placement.Config{Shards: 4, Copies: 1, Quorum: group}}, nil); err != nil {
			return err
		}
		return hearsay.Intercept(n, func(ctx context.Context, call hearsay.CallInfo, next func(context.Context) error) error {
			if !call.Incoming || call.Method != "map/put" {
				return next(ctx)
			}
			if call.Key == "after" {
				_ = next(ctx)
			}
			return errors.New("refused")
		})
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	err = c.Run(30 * time.Second)
	var succeeded []bool
	c.Node("n0").Go(func() {
		for _, key := range []string{"before", "after"} {
			putErr := values.Put(context.Background(), key, &wire.Empty{}, 0)
			_, getErr := values.Get(context.Background(), key)
			succeeded = append(succeeded, putErr == nil, getErr == nil)
		}
	})
	if err := errors.Join(err, c.Run(time.Minute)); err != nil || !slices.Equal(succeeded, []bool{false, false, true, true}) {
		t.Errorf("the puts and gets have succeeded: %v, with the error %v", succeeded, err)
	}
}
