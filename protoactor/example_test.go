package protoactor_test

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"net/netip"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/remote"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/protoactor"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// This member hosts actors and stays subscribed to a topic until it is told to stop.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	props := actor.PropsFromFunc(func(actor.Context) {})

	node, err := hearsay.Start(ctx, hearsay.Config{
		NodeID:    "shop-1",
		Cluster:   "shop",
		Transport: udp.Config{Listen: netip.MustParseAddrPort("[::]:7946"), KeyFile: "keys"},
		Seeds:     []string{"shop.example.com:7946"},
		DataDir:   "/var/lib/shop",
		Logger:    slog.Default(),
	})
	if err != nil {
		log.Fatal(err)
	}
	c := cluster.New(actor.NewActorSystem(), cluster.Configure("shop", protoactor.New(node),
		disthash.New(), remote.Configure("10.0.0.7", 8080), cluster.WithKinds(cluster.NewKind("cart", props))))
	c.StartMember()

	pid := c.ActorSystem.Root.Spawn(props)
	for ; ctx.Err() == nil; time.Sleep(5 * time.Second) {
		if _, err := c.SubscribeByPid("orders", pid); err != nil {
			slog.Warn("not subscribed, retrying", "error", err)
		}
	}

	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := errors.Join(node.Drain(ctx), node.Leave(ctx)); err != nil {
		log.Print(err)
	}
	c.Shutdown(true)
}
