package sharded_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The methods of a service that counts failed logins.
var (
	addFailure  = sharded.ByKey(hearsay.NewMethod[wire.Empty, wire.Int64Value]("logins/fail"))
	getFailures = sharded.ByKey(hearsay.NewMethod[wire.Empty, wire.Int64Value]("logins/get")).ReadOnly()
)

// failedLogins has a number for each user. It implements sharded.Store.
type failedLogins struct{ counts sync.Map }

// Save returns a number for another member.
func (f *failedLogins) Save(user string) ([]byte, error) {
	if count := f.count(user); count > 0 {
		return strconv.AppendInt(nil, count, 10), nil
	}
	return nil, nil
}

// Load sets a number of another member. The service also calls it to remove one that has expired.
func (f *failedLogins) Load(user string, saved []byte) error {
	if saved == nil {
		f.counts.Delete(user)
		return nil
	}
	count, err := strconv.ParseInt(string(saved), 10, 64)
	if err == nil {
		f.counts.Store(user, count)
	}
	return err
}

func (f *failedLogins) count(user string) int64 {
	stored, _ := f.counts.Load(user)
	count, _ := stored.(int64)
	return count
}

// add runs on the member that holds the user, and never twice at the same time for one user.
func (f *failedLogins) add(ctx context.Context, user string, _ *wire.Empty) (*wire.Int64Value, error) {
	f.counts.Store(user, f.count(user)+1)
	return f.get(ctx, user, nil)
}

func (f *failedLogins) get(_ context.Context, user string, _ *wire.Empty) (*wire.Int64Value, error) {
	return &wire.Int64Value{Value: f.count(user)}, nil
}

// startLogins starts the service on a real or simulated node.
func startLogins(node hearsay.AnyNode) (*sharded.Service, error) {
	if _, err := quorum.Start(node, quorum.Config{Expect: 3}); err != nil {
		return nil, err
	}
	store := &failedLogins{}
	service, err := sharded.Start(node, sharded.Config{
		Placement: placement.Config{Shards: 64},
		Lifetime:  func(string, []byte) time.Duration { return time.Minute },
	}, store)
	if err != nil {
		return nil, err
	}
	return service, errors.Join(addFailure.Handle(service, store.add), getFailures.Handle(service, store.get))
}

// Three members count the failed logins of each user, and forget them a minute after the last one. They need no HTTP server.
// The cluster is simulated, so the example does not wait.
func ExampleByKey() {
	services := map[string]*sharded.Service{}
	cluster, err := sim.New(sim.Options{Nodes: 3, Seed: 1, Main: func(n *sim.Node) (err error) {
		services[n.ID()], err = startLogins(n)
		return err
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	run := func(d time.Duration) {
		if err := cluster.Run(d); err != nil {
			log.Fatal(err)
		}
	}
	call := func(method sharded.Method[wire.Empty, wire.Int64Value], id string) {
		cluster.Node(id).Go(func() {
			count, err := method.Call(context.Background(), services[id], "ada", &wire.Empty{})
			if err != nil {
				log.Fatal(err)
			}
			fmt.Println(id, "counts", count.Value)
		})
		run(time.Second)
	}
	run(30 * time.Second)
	call(addFailure, "n0")
	call(addFailure, "n1")
	call(getFailures, "n2")
	run(time.Minute)
	call(getFailures, "n2")
	// Output:
	// n0 counts 1
	// n1 counts 2
	// n2 counts 2
	// n2 counts 0
}
