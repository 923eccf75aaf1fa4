package diskstore_test

import (
	"context"
	"log"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Each of three members keeps its share of a map on disk.
func Example() {
	var config hearsay.Config // with seeds, a transport and a data directory
	ctx := context.Background()
	node, err := hearsay.Start(ctx, config)
	if err != nil {
		log.Fatal(err)
	}
	store, err := diskstore.OpenIn(node, "names")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close() // after the node
	defer node.Close()
	group, err := quorum.Start(node, quorum.Config{Expect: 3})
	if err != nil {
		log.Fatal(err)
	}
	mapConfig := sharded.Config{Placement: placement.Config{Name: "names", Quorum: group}}
	names, err := sharded.StartMap[wire.StringValue](node, mapConfig, store)
	if err != nil {
		log.Fatal(err)
	}
	if err := names.Put(ctx, "user-7", &wire.StringValue{Value: "Ada"}, 0); err != nil {
		log.Print(err)
	}
}
