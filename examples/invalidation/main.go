// Command invalidation runs three members that cache the profiles of a database, and keep their caches fresh with a
// topic.
//
// The code to copy is in cache.go, and the topic is declared in schema/users/v1/users.proto. After changing the
// schema, run:
//
//	go tool hearsay-gen -schema schema -out gen
package main

import (
	"context"
	"fmt"
	"log"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/examples/internal/demo"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func main() {
	if err := demo.UntilSignal(run); err != nil {
		log.Fatal(err)
	}
}

// run starts all members in this process. A real process starts one.
func run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	keys, err := udp.NewKeyring(udp.NewKey())
	if err != nil {
		return err
	}
	config := hearsay.Config{Cluster: "users", Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Keys: keys}}
	db := new(memoryDatabase)
	var caches []*cache
	for _, config.NodeID = range []string{"n1", "n2", "n3"} {
		node, err := hearsay.Start(ctx, config)
		if err != nil {
			return err
		}
		defer demo.Stop(node)
		c, err := startCache(node, db)
		if err != nil {
			return err
		}
		if err := demo.WaitJoined(ctx, node); err != nil {
			return err
		}
		config.Seeds, caches = []string{node.LocalAddr().String()}, append(caches, c)
	}
	for i, profile := range []string{"Ada Byron", "Ada Lovelace"} {
		if err := caches[i].set(ctx, "ada", profile); err != nil {
			return err
		}
		for _, c := range caches {
			if err := waitFor(ctx, c, profile); err != nil {
				return err
			}
		}
		fmt.Println("all members read", profile)
	}
	return nil
}

// waitFor reads until a cache has a profile, because an invalidation takes a moment.
func waitFor(ctx context.Context, c *cache, want string) error {
	for ctx.Err() == nil {
		if got, err := c.get(ctx, "ada"); err != nil || got == want {
			return err
		}
		time.Sleep(time.Millisecond)
	}
	return context.Cause(ctx)
}
