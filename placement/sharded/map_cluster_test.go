package sharded

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

type (
	word    = wire.StringValue
	wordMap = Map[word]
)

// appendWord appends to a value, and returns the result.
var appendWord = NewUpdate("append", func(item *Item[word], suffix *word) (*word, error) {
	if item.Value == nil {
		item.Value = &word{}
	}
	item.Value.Value += suffix.Value
	return item.Value, nil
})

// mapCluster is a deployment of a Map. Its client is a member that stores nothing.
type mapCluster struct {
	*deployment
	ctx  context.Context
	maps map[string]*wordMap
	// words is the map of the client.
	words *wordMap
	// custom is an update that runs onCustom.
	custom   Update[word, word, word]
	onCustom func(*Item[word]) (*word, error)
	// timeout is Config.Timeout for the next starts.
	timeout time.Duration
}

func deployMap(t *testing.T, nodes int, kind storeKind) *mapCluster {
	t.Helper()
	return deployMapOfShards(t, nodes, kind, 8)
}

func deployMapOfShards(t *testing.T, nodes int, kind storeKind, shards int) *mapCluster {
	t.Helper()
	c := &mapCluster{ctx: context.Background(), maps: map[string]*wordMap{}, deployment: newDeployment(t, kind, setup{shards: shards})}
	c.custom = NewUpdate("custom", func(item *Item[word], _ *word) (*word, error) { return c.onCustom(item) })
	var err error
	c.Cluster, err = sim.New(sim.Options{
		Nodes: nodes, SeedNodes: nodes, Seed: testenv.Seed(1), Link: sim.Link{Latency: time.Millisecond}, Main: c.startMap,
		Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	c.hosts, c.client = c.Nodes()[:nodes], c.Add(clientID)
	c.run(5 * time.Second)
	c.settle()
	c.words = c.maps[clientID]
	return c
}

func (c *mapCluster) startMap(n *sim.Node) (err error) {
	config, data := Config{Placement: placement.Config{Shards: c.shards}}, Store(nil)
	config.Timeout = c.timeout
	config.Placement.Filter = placement.Filter{Name: "hosts", Accept: func(m placement.Candidate) bool { return m.ID != clientID }}
	if n.ID() == clientID {
		c.groups[clientID], err = quorum.Start(n, quorum.Config{})
		config.Placement.Quorum = c.groups[clientID]
	} else if _, data, err = c.prepare(n, &config); c.kind == inMemory {
		data = nil
	}
	if err != nil {
		return err
	}
	m, err := StartMap[word](n, config, data, appendWord, c.custom)
	if err == nil {
		c.maps[n.ID()], c.services[n.ID()] = m, m.s
	}
	return err
}

// configFor returns the configuration of one more map on a node.
func (c *mapCluster) configFor(n *sim.Node, name string, shards int) Config {
	return Config{Placement: placement.Config{Name: name, Shards: shards, Quorum: c.groups[n.ID()]}}
}

// addMap starts one more map on all nodes, and returns that of the client.
func (c *mapCluster) addMap(name string, shards int) (m *wordMap) {
	c.t.Helper()
	for _, n := range append(c.running(), c.client) {
		var err error
		m, err = StartMap[word](n, c.configFor(n, name, shards), nil)
		c.check(err)
	}
	c.run(3 * time.Second)
	return m
}

func (c *mapCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("%v: %v", c.Now(), err)
	}
}

// try runs a function on the client.
func (c *mapCluster) try(f func() error) (err error) {
	c.t.Helper()
	c.in(c.client, func() { err = f() })
	return err
}

func (c *mapCluster) put(key, value string, ttl time.Duration) error {
	return c.try(func() error { return c.words.Put(c.ctx, key, &word{Value: value}, ttl) })
}

func (c *mapCluster) remove(key string) error {
	return c.try(func() error { return c.words.Delete(c.ctx, key) })
}

func (c *mapCluster) update(u Update[word, word, word], key string) error {
	return c.try(func() error { _, err := u.Call(c.ctx, c.words, key, &word{Value: "+"}); return err })
}

// absent stands for the value of a key that does not exist.
const absent = "(absent)"

func (c *mapCluster) valueIn(m *wordMap, key string) string {
	c.t.Helper()
	var value *word
	err := c.try(func() (err error) { value, err = m.Get(c.ctx, key); return err })
	if errors.Is(err, ErrNotFound) {
		return absent
	}
	c.check(err)
	return value.Value
}

func (c *mapCluster) want(key, value string) {
	c.t.Helper()
	if got := c.valueIn(c.words, key); got != value {
		c.t.Errorf("%v: %.20q is %.20q, want %.20q", c.Now(), key, got, value)
	}
}
