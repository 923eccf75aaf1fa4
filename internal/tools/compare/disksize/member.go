package main

import (
	"context"
	"log/slog"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// member is the only member of a map.
type member struct {
	values *sharded.Map[wire.BytesValue]
	// startTime is what diskstore.Open and sharded.StartMap have taken.
	startTime time.Duration
}

// withMember runs the member of a directory for the time of a function.
func withMember(dir string, use func(member) error) error {
	began := time.Now()
	store, err := diskstore.Open(filepath.Join(dir, "values"))
	if err != nil {
		return err
	}
	defer store.Close()
	openTime := time.Since(began)
	node, err := hearsay.Start(context.Background(), hearsay.Config{
		Logger: slog.New(slog.DiscardHandler),
		NodeID: "n0", Cluster: "disksize", DataDir: dir,
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	})
	if err != nil {
		return err
	}
	defer node.Close()
	group, err := quorum.Start(node, quorum.Config{Expect: 1})
	if err != nil {
		return err
	}
	began = time.Now()
	config := sharded.Config{Placement: placement.Config{Quorum: group, Copies: 1}, Timeout: 20 * time.Second}
	values, err := sharded.StartMap[wire.BytesValue](node, config, store)
	if err != nil {
		return err
	}
	return use(member{values, openTime + time.Since(began)})
}
