package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// durableKeyCount is large enough that most changes reach the database, instead of replacing each other in its log.
const durableKeyCount = 100_000

// withDurableRows is withRows for changes that two replicas sync before the answer.
func withDurableRows(ctx context.Context, use func(rows []row, redisVersion string) error) error {
	folder, err := os.MkdirTemp("", "compare")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	redis, c := &redisPair{options: []string{"--appendonly", "yes", "--appendfsync", "always"}}, &diskCluster{}
	defer redis.close()
	defer c.close()
	starting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := redis.start(starting, folder); err != nil {
		return err
	}
	if err := c.start(starting, folder); err != nil {
		return err
	}
	own := c.rows()
	return use(slices.Concat(redis.durableRows(ctx, own[0].keys), own), redis.version)
}

// diskCluster is a map with two replicas on disk, over encrypted UDP.
type diskCluster struct {
	nodes  []*hearsay.Node
	stores []*diskstore.Store
	maps   []*sharded.Map[wire.BytesValue]
}

func (c *diskCluster) start(ctx context.Context, folder string) error {
	keys, err := udp.NewKeyring(udp.NewKey())
	if err != nil {
		return err
	}
	for i := range memberCount {
		id := fmt.Sprint("n", i)
		cfg := hearsay.Config{NodeID: id, Cluster: clusterName, DataDir: filepath.Join(folder, id), Transport: udp.Config{Listen: loopback, Keys: keys}}
		if i > 0 {
			cfg.Seeds = []string{c.nodes[0].LocalAddr().String()}
		}
		if err := c.add(ctx, cfg); err != nil {
			return err
		}
	}
	isMoving := func(m *sharded.Map[wire.BytesValue]) bool {
		table := m.Shards().Table()
		return len(table.Members()) < memberCount || !table.Settled()
	}
	if err := await(ctx, func() bool { return !slices.ContainsFunc(c.maps, isMoving) }); err != nil {
		return errors.Join(errors.New("the shards have not settled"), err)
	}
	return nil
}

func (c *diskCluster) add(ctx context.Context, cfg hearsay.Config) error {
	store, err := diskstore.Open(filepath.Join(cfg.DataDir, "values"))
	if err != nil {
		return err
	}
	c.stores = append(c.stores, store)
	node, err := hearsay.Start(ctx, cfg)
	if err != nil {
		return err
	}
	c.nodes = append(c.nodes, node)
	group, err := quorum.Start(node, quorum.Config{Expect: memberCount})
	if err != nil {
		return err
	}
	m, err := sharded.StartMap[wire.BytesValue](node, sharded.Config{Placement: placement.Config{Quorum: group, Copies: 2}}, store)
	c.maps = append(c.maps, m)
	return err
}

func (c *diskCluster) close() {
	for _, node := range c.nodes {
		_ = node.Close()
	}
	for _, store := range c.stores {
		_ = store.Close()
	}
}

func (c *diskCluster) rows() []row {
	var held, all []string
	for i := 0; len(held) < durableKeyCount; i++ {
		key := fmt.Sprint("key-", i)
		all = append(all, key)
		if c.maps[0].Shards().Owner([]byte(key)) == c.nodes[0].ID() {
			held = append(held, key)
		}
	}
	return []row{
		{name: "map", label: "Map.Put, at the holder", change: putAt(c.maps[:1]), keys: held},
		{name: "map-any", label: "Map.Put, any key at any member", change: putAt(c.maps), keys: all[:durableKeyCount]},
	}
}

// putAt returns a change whose clients are spread over some members.
func putAt(maps []*sharded.Map[wire.BytesValue]) func(context.Context, int, string, []byte) error {
	return func(ctx context.Context, client int, key string, value []byte) error {
		return maps[client%len(maps)].Put(ctx, key, &wire.BytesValue{Value: value}, 0)
	}
}
